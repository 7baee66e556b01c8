//! Test vectors of `docs/vectors/events.json`: routing key and body of four events of an order.

use broker::{Event, OutgoingMessage};
use order::{Deadline, EventKind, OrderId};
use serde_json::value::to_raw_value;
use serde_json::{Value, json};

use crate::group::{Group, Test};

pub(crate) fn groups() -> Vec<Group> {
    let items = json!([{ "sku": "tea", "quantity": 2 }]);
    let now = "2026-11-22T08:30:00Z";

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

    let tests = vec![
        test(EventKind::OrderClosed, closed),
        test(EventKind::OrderPaid, paid),
        test(EventKind::OrderExpiring, expiring),
        test(EventKind::PaymentLate, late),
    ];
    vec![Group { kind: "Event", tests }]
}

/// Encodes an event as the relay does.
fn test(kind: EventKind, mut data: Value) -> Test {
    data["amount_minor"] = json!(1999);
    data["currency"] = json!("CNY");

    let event = Event {
        id: &format!("{}:842317", kind.as_str()),
        source: "/overdue",
        kind: kind.as_str(),
        subject: &OrderId::new("订单/842317").unwrap(),
        time: "2026-11-22T08:30:00.5Z".parse::<Deadline>().unwrap(),
        data: &to_raw_value(&data).unwrap(),
        traceparent: None,
    };
    let message = OutgoingMessage::from(event);

    let body: Value = serde_json::from_slice(message.body()).unwrap();
    let fields = json!({ "routing_key": message.routing_key(), "body": body });
    Test::valid("deduplicate by `id`; ignore fields that you do not know", fields)
}
