use broker::{Event, OutgoingMessage};
use order::{Deadline, EventKind, OrderId};
use serde_json::value::RawValue;
use serde_json::{Value, json};

use super::group::Group;

pub(super) fn groups() -> Vec<Group> {
    let data = [
        (
            EventKind::OrderClosed,
            r#"{"amount_minor":1999,"currency":"CNY","closed_at":"2026-11-22T08:30:00Z","payment_deadline":"2026-11-22T08:30:00Z","reason":"payment timeout","actor":"worker","items":[{"sku":"tea","quantity":2}]}"#,
        ),
        (
            EventKind::OrderPaid,
            r#"{"amount_minor":1999,"currency":"CNY","paid_at":"2026-11-22T08:29:59Z","transaction_id":"4200","gateway":"wechat","actor":"worker","items":[{"sku":"tea","quantity":2}],"revived":false}"#,
        ),
        (
            EventKind::OrderExpiring,
            r#"{"amount_minor":1999,"currency":"CNY","payment_deadline":"2026-11-22T08:40:00Z","remind_before_s":600,"items":[{"sku":"tea","quantity":2}]}"#,
        ),
        (
            EventKind::PaymentLate,
            r#"{"amount_minor":1999,"currency":"CNY","transaction_id":"4200","gateway":"wechat","refund_no":"overdue-842317","reason":"the order was closed before the payment arrived"}"#,
        ),
    ];
    let tests = data.into_iter().filter_map(|(kind, data)| {
        let (subject, time) = (OrderId::new("订单/842317").ok()?, "2026-11-22T08:30:00.5Z".parse::<Deadline>().ok()?);
        let data: Box<RawValue> = serde_json::from_str(data).ok()?;
        let id = format!("{}:842317", kind.as_str());
        let event = Event {
            id: &id,
            source: "/overdue",
            kind: kind.as_str(),
            subject: &subject,
            time,
            data: &data,
            traceparent: None,
        };
        let message = OutgoingMessage::from(event);
        let body: Value = serde_json::from_slice(message.body()).ok()?;
        let fields = json!({ "routing_key": message.routing_key(), "body": body });
        Some(("deduplicate by `id`; ignore fields that you do not know".to_owned(), true, fields))
    });
    vec![Group { kind: "Event", tests: tests.collect() }]
}
