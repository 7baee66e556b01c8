//! Bodies of requests to the shop's service. An item is the JSON for one order, and `split_batch` divides many items
//! into parts that each fit into one request.

use order::OrderId;
use serde_json::{Map, Value, json};
use store::orders::{Actor, CloseRequest, Payment};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use crate::service::responses::Guard;

/// Item of a request.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Item {
    /// ID of the order.
    pub(crate) id: OrderId,
    /// JSON of the item.
    pub(crate) json: Value,
}

/// Returns the item that closes an order, unless the order has changed since it was loaded.
pub(crate) fn close_item(request: &CloseRequest, by: &Actor) -> Item {
    // The revision is the `Guard` that `responses.rs` stored when the order was loaded. It has the deadline exactly as
    // the service wrote it, which may be more precise than `request.deadline`.
    let guard = request
        .revision
        .as_ref()
        .and_then(|revision| serde_json::from_str::<Guard>(&revision.0).ok());
    let payment_deadline = guard
        .as_ref()
        .map_or_else(|| request.deadline.to_string(), |guard| guard.payment_deadline.clone());

    let mut json = json!({
        "id": request.id.as_str(),
        "do": "close",
        "if": { "status": "pending", "payment_deadline": payment_deadline },
        "key": request.idempotency_key(),
    });
    if let Some(revision) = guard.and_then(|guard| guard.revision) {
        json["if"]["revision"] = json!(revision);
    }
    add_actor(&mut json, by);

    Item {
        id: request.id.clone(),
        json,
    }
}

/// Returns the item that records a payment, if the order is still pending.
pub(crate) fn pay_item(payment: &Payment, by: &Actor) -> Item {
    let receipt = &payment.receipt;
    let mut json = json!({
        "id": payment.id.as_str(),
        "do": "pay",
        "if": { "status": "pending" },
        "key": payment.idempotency_key(),
        "receipt": {
            "gateway": payment.gateway,
            "trade_no": payment.trade_no,
            "transaction_id": receipt.transaction_id,
            "paid_at": receipt.paid_at.map(rfc3339),
            "amount_minor": receipt.amount.minor,
            "currency": receipt.amount.currency,
            "combined": receipt.combined,
        },
    });

    add_actor(&mut json, by);
    // The actor's own reason, such as `payment timeout`, describes a close, so it is replaced.
    json["reason"] = json!("paid at the gateway");

    Item {
        id: payment.id.clone(),
        json,
    }
}

fn add_actor(json: &mut Value, by: &Actor) {
    json["reason"] = json!(by.reason);
    json["actor"] = json!(by.name);
    if let Some(operator) = &by.operator {
        json["operator"] = json!({ "type": operator.kind, "name": operator.name });
    }
}

/// Formats a time as RFC 3339. The text is empty for a time that the format cannot express, such as a negative year.
pub(crate) fn rfc3339(instant: OffsetDateTime) -> String {
    instant.format(&Rfc3339).unwrap_or_default()
}

/// Divides items into parts with a maximum number of items and bytes. An oversized item gets a separate part.
pub(crate) fn split_batch(items: Vec<Item>, items_max: usize, bytes_max: usize) -> Vec<Vec<Item>> {
    let mut parts: Vec<Vec<Item>> = Vec::new();
    let mut part_bytes = 0;

    for item in items {
        // The comma after the item counts as well.
        let item_bytes = item.json.to_string().len() + 1;
        match parts.last_mut() {
            Some(part) if part.len() < items_max && part_bytes + item_bytes <= bytes_max => {
                part_bytes += item_bytes;
                part.push(item);
            }
            _ => {
                part_bytes = item_bytes;
                parts.push(vec![item]);
            }
        }
    }

    parts
}

/// Returns the body of a request with these items.
pub(crate) fn body(field: &str, items: Vec<Value>) -> Value {
    Value::Object(Map::from_iter([(field.to_owned(), Value::Array(items))]))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Splits items that are strings of these lengths, and returns the number of items per part.
    fn part_sizes(lengths: &[usize], items_max: usize, bytes_max: usize) -> Vec<usize> {
        let item = |length: &usize| Item {
            id: OrderId::new("a").unwrap(),
            json: json!("9".repeat(*length)),
        };

        let parts = split_batch(lengths.iter().map(item).collect(), items_max, bytes_max);
        parts.iter().map(Vec::len).collect()
    }

    #[test]
    fn no_part_has_too_many_items_or_bytes() {
        assert_eq!(part_sizes(&[1; 5], 2, 100), [2, 2, 1]);
        // Each item has two quotation marks and a comma.
        assert_eq!(part_sizes(&[7, 7, 7], 9, 20), [2, 1]);
        assert_eq!(
            part_sizes(&[50, 1], 9, 20),
            [1, 1],
            "an oversized item gets a separate part"
        );
        assert_eq!(part_sizes(&[], 9, 20), [0; 0]);
    }
}
