//! Test vectors of `docs/vectors/events.json`: routing key and body of four events of an order.

use broker::{Event, OutgoingMessage};
use order::EventKind::{OrderClosed, OrderExpiring, OrderPaid, PaymentLate};
use order::{Deadline, OrderId};
use serde_json::value::to_raw_value;
use serde_json::{Value, json};

use crate::group::Group;

pub(crate) fn groups() -> Vec<Group> {
    let (items, now) = (json!([{ "sku": "tea", "quantity": 2 }]), "2026-11-22T08:30:00Z");
    let closed = json!({
        "closed_at": now, "payment_deadline": now, "reason": "payment timeout", "actor": "worker", "items": items,
    });
    let paid = json!({
        "paid_at": "2026-11-22T08:29:59Z", "transaction_id": "4200", "gateway": "wechat", "actor": "worker",
        "items": items, "revived": false,
    });
    let expiring = json!({ "payment_deadline": "2026-11-22T08:40:00Z", "remind_before_s": 600, "items": items });
    let late = json!({
        "transaction_id": "4200", "gateway": "wechat", "refund_no": "overdue-842317",
        "reason": "the order was closed before the payment arrived",
    });
    let data = [
        (OrderClosed, closed),
        (OrderPaid, paid),
        (OrderExpiring, expiring),
        (PaymentLate, late),
    ];
    // All inputs are valid constants, so no `?` below drops a test.
    let tests = data.into_iter().filter_map(|(kind, mut data)| {
        (data["amount_minor"], data["currency"]) = (json!(1999), json!("CNY"));
        let (subject, time) = (
            OrderId::new("订单/842317").ok()?,
            "2026-11-22T08:30:00.5Z".parse::<Deadline>().ok()?,
        );
        let data = to_raw_value(&data).ok()?;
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
        Some((
            "deduplicate by `id`; ignore fields that you do not know".to_owned(),
            true,
            fields,
        ))
    });
    vec![Group {
        kind: "Event",
        tests: tests.collect(),
    }]
}
