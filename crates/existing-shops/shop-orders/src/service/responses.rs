//! Converts the items in a response of the shop's service into one result per order. `results_by_id` divides the
//! response, and calls `parse_loaded`, `parse_closed` or `parse_paid` for each item.

use std::collections::{HashMap, HashSet};

use connector::{CloseResult, Closed, Lookup, OrderError, PayResult};
use order::{Money, OrderId, OrderStatus, Prepay, is_currency};
use serde::de::DeserializeOwned;
use serde_json::Value;
use shop_types::{PaymentAttempt, ShopOrder, ShopRecord, ShopStatus, ShopView, Trade};
use support::plural::counted;

use crate::service::contract::{LoadedItem, LoadedPayment, Revision, SettledItem};

/// Result per order of a response.
pub(super) type Results<T> = HashMap<OrderId, Result<T, OrderError>>;

/// Values by which the service detects that an order has changed since it was loaded. They are kept as JSON in the
/// order's `shop_types::Revision`, and `close_item` in `requests.rs` sends them back unchanged.
#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize, serde::Serialize)]
pub(crate) struct Guard {
    pub(crate) payment_deadline: String,
    pub(crate) revision: Option<Revision>,
}

/// Converts each item of a response separately with `read`, so that an invalid or duplicate item affects no other.
/// Items about orders that were not requested are ignored.
pub(crate) fn results_by_id<T>(
    requested: &[OrderId],
    items: Vec<Value>,
    read: fn(Value) -> Result<T, OrderError>,
) -> Results<T> {
    let mut results: Results<T> = HashMap::with_capacity(items.len());
    let requested: HashSet<&OrderId> = requested.iter().collect();

    for item in items {
        let Some(id) = id_of(&item).filter(|id| requested.contains(id)) else {
            continue;
        };

        let is_duplicate = results.contains_key(&id);
        let result = if is_duplicate {
            Err(OrderError::Malformed(
                "the response contains the order twice".to_owned(),
            ))
        } else {
            read(item)
        };
        results.insert(id, result);
    }

    results
}

/// Returns the order ID of an item, or `None` if the ID is invalid, because Overdue cannot settle such an order.
pub(super) fn id_of(item: &Value) -> Option<OrderId> {
    OrderId::new(item["id"].as_str()?).ok()
}

fn parse<T: DeserializeOwned>(item: Value) -> Result<T, OrderError> {
    serde_json::from_value(item).map_err(|error| {
        let problem = format!("the response about the order does not follow the contract: {error}");
        OrderError::Malformed(problem)
    })
}

/// Reads an item of `/orders/load`. A well-formed item with a missing or invalid value is `Invalid` instead of
/// `Malformed`, because an operator must correct the order.
pub(crate) fn parse_loaded(item: Value) -> Lookup {
    let id = id_of(&item);
    let item: LoadedItem = parse(item)?;
    let status = match item.status.as_str() {
        "unknown" => return Err(OrderError::NotFound),
        "error" => return Err(OrderError::Later(item.detail.unwrap_or_default())),
        other => other
            .parse::<OrderStatus>()
            .map_err(|_| OrderError::Malformed(format!("the contract has no status {other:?}")))?,
    };

    let id = id.ok_or_else(|| OrderError::Malformed("the order has no valid id".to_owned()))?;
    parse_order(id, status, item).map_err(OrderError::Invalid)
}

/// Maximum length of an order's list `payments`. The single `payment` is not counted.
const PAYMENTS_MAX: usize = 32;

/// Reads an order. The error describes a mistake in the service's record of it.
fn parse_order(id: OrderId, status: OrderStatus, item: LoadedItem) -> Result<ShopOrder, String> {
    let payment_deadline = item.payment_deadline.ok_or("the order has no payment_deadline")?;
    let deadline = payment_deadline
        .parse()
        .map_err(|error: order::BadDeadline| error.to_string())?;

    let minor = item
        .amount_minor
        .filter(|amount| *amount >= 0)
        .ok_or("the order has no amount_minor, or a negative one")?;
    let currency = item
        .currency
        .filter(|currency| is_currency(currency))
        .ok_or("the order's currency is not three capital letters (ISO 4217)")?;

    let others = item.payments.unwrap_or_default();
    if others.len() > PAYMENTS_MAX {
        return Err(format!(
            "the order has {}; the maximum is {PAYMENTS_MAX}",
            counted(others.len(), "payment")
        ));
    }
    // A service may report one payment in `payment`, several in `payments`, or both.
    let attempts = item
        .payment
        .into_iter()
        .chain(others)
        .map(|payment| parse_attempt(&id, payment))
        .collect::<Result<_, _>>()?;

    let guard = Guard {
        payment_deadline,
        revision: item.revision,
    };
    // Serialising cannot fail, because a guard has only strings and integers.
    let revision = shop_types::Revision(serde_json::to_string(&guard).unwrap_or_default());

    Ok(ShopOrder {
        status: status.into(),
        created_at: item.created_at,
        attempts,
        revision,
        ..ShopOrder::pending(id, deadline, Money { minor, currency })
    })
}

fn parse_attempt(id: &OrderId, payment: LoadedPayment) -> Result<PaymentAttempt, String> {
    let prepay = match payment.prepay.as_deref() {
        Some("none") => Prepay::None,
        Some("created") => Prepay::Created,
        // Without a value, the shop may have called the gateway, so the gateway must be queried.
        Some("attempted") | None => Prepay::Attempted,
        Some(other) => {
            return Err(format!(
                "a payment's prepay is {other:?} instead of none, attempted or created"
            ));
        }
    };

    if payment.gateway.is_empty() || payment.trade_no.as_deref() == Some("") {
        return Err("a payment has an empty gateway or trade_no".to_owned());
    }

    Ok(PaymentAttempt {
        trade: Trade {
            gateway: payment.gateway,
            trade_no: payment.trade_no.unwrap_or_else(|| id.to_string()),
        },
        prepay,
        begun_at: payment.created_at,
    })
}

/// Reads the item of `/orders/settle` for a close.
pub(crate) fn parse_closed(item: Value) -> CloseResult {
    let item: SettledItem = parse(item)?;

    match item.outcome.as_str() {
        "done" => Ok(Closed { at: item.at }),
        "late" | "twice" => Err(OrderError::Malformed(
            "the shop returned the result of a payment for a close".to_owned(),
        )),
        _ => Err(settle_error(item)),
    }
}

/// Reads the item of `/orders/settle` for a payment.
pub(crate) fn parse_paid(item: Value) -> PayResult {
    let item: SettledItem = parse(item)?;

    let (status, record) = match item.outcome.as_str() {
        "done" => (ShopStatus::Paid, ShopRecord::Accepted),
        "late" => (ShopStatus::Cancelled, ShopRecord::None),
        "twice" => (ShopStatus::Paid, ShopRecord::Other(None)),
        _ => return Err(settle_error(item)),
    };
    Ok(ShopView { status, record })
}

/// Reads the outcomes that closes and payments have in common.
fn settle_error(item: SettledItem) -> OrderError {
    let detail = item.detail.unwrap_or_default();

    match item.outcome.as_str() {
        "changed" => OrderError::Changed,
        "locked" => OrderError::Blocked(detail),
        "refused" => OrderError::Rejected(detail),
        "unknown" => OrderError::NotFound,
        "later" => OrderError::Later(detail),
        other => OrderError::Malformed(format!("the contract has no outcome {other:?}")),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn ids(texts: &[&str]) -> Vec<OrderId> {
        texts.iter().map(|text| OrderId::new(text).unwrap()).collect()
    }

    #[test]
    fn missing_duplicate_and_invalid_items_are_no_closes() {
        let requested = ids(&["a", "b", "c", "d", "e"]);
        let items = vec![
            json!({ "id": "a", "outcome": "done", "at": "2026-11-22T08:30:00Z", "more": 1 }),
            json!({ "id": "b", "outcome": "done" }),
            json!({ "id": "b", "outcome": "done" }),
            json!({ "id": "c", "outcome": "closed" }),
            json!({ "id": "d" }),
            json!({ "id": "stranger", "outcome": "done" }),
            json!({ "id": 7, "outcome": "done" }),
            json!("done"),
        ];

        let results = results_by_id(&requested, items, parse_closed);

        assert!(matches!(results[&requested[0]], Ok(Closed { at: Some(_) })));
        for id in &requested[1..4] {
            assert!(matches!(results[id], Err(OrderError::Malformed(_))), "{id}");
        }
        assert!(!results.contains_key(&requested[4]));
        assert_eq!(results.len(), 4);
    }

    #[test]
    fn the_outcomes_of_payments_are_malformed_for_a_close() {
        for (outcome, status) in [("late", ShopStatus::Cancelled), ("twice", ShopStatus::Paid)] {
            let item = json!({ "id": "a", "outcome": outcome });

            assert!(matches!(parse_closed(item.clone()), Err(OrderError::Malformed(_))));
            assert_eq!(parse_paid(item).unwrap().status, status);
        }
    }

    fn valid_item() -> Value {
        json!({
            "id": "a", "status": "pending", "payment_deadline": "2026-11-22T16:30:00.123456789+08:00", "revision": 7,
            "amount_minor": 1999, "currency": "CNY", "payment": { "gateway": "wechat" },
        })
    }

    /// Parses a valid item in which one field is replaced.
    fn parse_with(field: &str, value: Value) -> Lookup {
        let mut item = valid_item();
        item[field] = value;
        parse_loaded(item)
    }

    #[test]
    fn valid_order_is_parsed() {
        let Ok(reported) = parse_loaded(valid_item()) else {
            panic!("expected an order")
        };

        assert_eq!(reported.deadline.to_string(), "2026-11-22T08:30:00.123456Z");
        let guard: Guard = serde_json::from_str(&reported.revision.0).unwrap();
        assert_eq!(
            guard.payment_deadline, "2026-11-22T16:30:00.123456789+08:00",
            "the guard keeps the service's exact format"
        );
        assert_eq!(reported.attempts[0].prepay, Prepay::Attempted);
        assert_eq!(reported.attempts[0].trade.trade_no, "a");
    }

    #[test]
    fn invalid_value_makes_the_order_unusable() {
        for (field, value) in [
            ("payment_deadline", Value::Null),
            ("payment_deadline", json!("2026-11-22 08:30:00")),
            ("amount_minor", json!(-1)),
            ("currency", json!("yuan")),
            ("payment", json!({ "gateway": "" })),
            ("payment", json!({ "gateway": "wechat", "prepay": "maybe" })),
        ] {
            assert!(
                matches!(parse_with(field, value.clone()), Err(OrderError::Invalid(_))),
                "{field} {value}"
            );
        }
    }

    #[test]
    fn unknown_and_error_are_valid_statuses() {
        assert_eq!(parse_with("status", json!("unknown")), Err(OrderError::NotFound));
        assert_eq!(
            parse_with("status", json!("error")),
            Err(OrderError::Later(String::new()))
        );
    }

    #[test]
    fn item_that_violates_the_contract_is_an_error() {
        for (field, value) in [
            ("status", json!("PENDING")),
            ("status", json!(1)),
            ("amount_minor", json!("1999")),
        ] {
            assert!(
                matches!(parse_with(field, value.clone()), Err(OrderError::Malformed(_))),
                "{field} {value}"
            );
        }
    }
}
