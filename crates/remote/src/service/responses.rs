//! Converts the items in a response of the shop's service into one result per order. `verdicts_by_id` divides the
//! response, and calls `parse_loaded` for an item of `/orders/load` or `parse_settled` for an item of `/orders/settle`.

use std::collections::HashMap;

use connector::{NoVerdict, Outcome, Verdicts};
use order::{Money, OrderId, OrderStatus, Prepay, is_currency};
use serde::de::DeserializeOwned;
use serde_json::Value;
use store::RemotePayment;

use crate::backend::{LoadResult, ReportedOrder};
use crate::service::contract::{LoadedItem, LoadedPayment, Revision, SettledItem};

/// Values by which the service detects that an order has changed since it was loaded. They are kept as JSON in the
/// order's `store::Revision`, and `close_item` in `requests.rs` sends them back unchanged.
#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize, serde::Serialize)]
pub(crate) struct Guard {
    pub(crate) payment_deadline: String,
    pub(crate) revision: Option<Revision>,
}

/// Converts each item of a response separately with `read`, so that an invalid or duplicate item affects no other.
/// Items about orders that were not requested are ignored.
pub(crate) fn verdicts_by_id<T>(
    requested: &[OrderId],
    items: Vec<Value>,
    read: fn(Value) -> Result<T, String>,
) -> Verdicts<T> {
    let mut verdicts: Verdicts<T> = HashMap::with_capacity(items.len());
    let requested: std::collections::HashSet<&str> = requested.iter().map(OrderId::as_str).collect();

    for item in items {
        let id = item
            .get("id")
            .and_then(Value::as_str)
            .filter(|id| requested.contains(id));
        let Some(id) = id.and_then(|id| OrderId::new(id).ok()) else {
            continue;
        };

        let is_duplicate = verdicts.contains_key(&id);
        let verdict = if is_duplicate {
            Err("the response contains the order twice".to_owned())
        } else {
            read(item)
        };
        verdicts.insert(id, verdict.map_err(NoVerdict::Malformed));
    }

    verdicts
}

fn parse<T: DeserializeOwned>(item: Value) -> Result<T, String> {
    serde_json::from_value(item)
        .map_err(|error| format!("the response about the order does not follow the contract: {error}"))
}

/// Reads an item of `/orders/load`. An error means that the item does not follow the contract. A well-formed item with
/// a missing or invalid value is `LoadResult::Unusable` instead, because an operator must correct the order.
pub(crate) fn parse_loaded(item: Value) -> Result<LoadResult, String> {
    let item: LoadedItem = parse(item)?;
    let status = match item.status.as_str() {
        "unknown" => return Ok(LoadResult::Unknown),
        "error" => return Ok(LoadResult::Later(item.detail.unwrap_or_default())),
        other => other
            .parse::<OrderStatus>()
            .map_err(|_| format!("the contract has no status {other:?}"))?,
    };

    Ok(reported_order(status, item).map_or_else(LoadResult::Unusable, LoadResult::Order))
}

/// Maximum length of an order's list `payments`. The single `payment` is not counted.
const PAYMENTS_MAX: usize = 32;

/// Reads an order. The error describes a mistake in the service's record of it.
fn reported_order(status: OrderStatus, item: LoadedItem) -> Result<ReportedOrder, String> {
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
            "the order has {} payments; the maximum is {PAYMENTS_MAX}",
            others.len()
        ));
    }
    // A service may report one payment in `payment`, several in `payments`, or both.
    let payments = item
        .payment
        .into_iter()
        .chain(others)
        .map(parse_payment)
        .collect::<Result<_, _>>()?;

    let guard = Guard {
        payment_deadline,
        revision: item.revision,
    };
    // Serialising cannot fail, because a guard has only strings and integers.
    let revision = store::Revision(serde_json::to_string(&guard).unwrap_or_default());

    Ok(ReportedOrder {
        status: OrderStatus::into(status),
        deadline,
        stated_deadline: deadline,
        previous_deadline: None,
        trades_open_until: None,
        revision,
        amount: Money { minor, currency },
        created_at: item.created_at,
        payments,
    })
}

fn parse_payment(payment: LoadedPayment) -> Result<RemotePayment, String> {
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

    Ok(RemotePayment {
        gateway: payment.gateway,
        trade_no: payment.trade_no,
        prepay,
        begun_at: payment.created_at,
    })
}

/// Reads an item of `/orders/settle`. An error means that the item does not follow the contract.
pub(crate) fn parse_settled(item: Value) -> Result<Outcome, String> {
    let item: SettledItem = parse(item)?;
    let detail = item.detail.unwrap_or_default();

    Ok(match item.outcome.as_str() {
        "done" => Outcome::Done(item.at),
        "changed" => Outcome::Changed,
        "late" => Outcome::Late,
        "twice" => Outcome::AlreadyPaid,
        "locked" => Outcome::Locked(detail),
        "refused" => Outcome::Rejected(detail),
        "unknown" => Outcome::Unknown,
        "later" => Outcome::RetryLater(detail),
        other => return Err(format!("the contract has no outcome {other:?}")),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn ids(texts: &[&str]) -> Vec<OrderId> {
        texts.iter().map(|text| OrderId::new(text).unwrap()).collect()
    }

    #[test]
    fn missing_duplicate_and_invalid_items_get_no_verdict() {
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

        let verdicts = verdicts_by_id(&requested, items, parse_settled);

        assert!(matches!(verdicts[&requested[0]], Ok(Outcome::Done(Some(_)))));
        for id in &requested[1..4] {
            assert!(verdicts[id].is_err(), "{id}");
        }
        assert!(!verdicts.contains_key(&requested[4]));
        assert_eq!(verdicts.len(), 4);
    }

    fn valid_item() -> Value {
        json!({
            "id": "a", "status": "pending", "payment_deadline": "2026-11-22T16:30:00.123456789+08:00", "revision": 7,
            "amount_minor": 1999, "currency": "CNY", "payment": { "gateway": "wechat" },
        })
    }

    /// Parses a valid item in which one field is replaced.
    fn parse_with(field: &str, value: Value) -> Result<LoadResult, String> {
        let mut item = valid_item();
        item[field] = value;
        parse_loaded(item)
    }

    #[test]
    fn valid_order_is_parsed() {
        let Ok(LoadResult::Order(reported)) = parse_loaded(valid_item()) else {
            panic!("expected an order")
        };

        assert_eq!(reported.deadline.to_string(), "2026-11-22T08:30:00.123456Z");
        let guard: Guard = serde_json::from_str(&reported.revision.0).unwrap();
        assert_eq!(
            guard.payment_deadline, "2026-11-22T16:30:00.123456789+08:00",
            "the guard keeps the service's exact format"
        );
        assert_eq!(reported.payments[0].prepay, Prepay::Attempted);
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
                matches!(parse_with(field, value.clone()), Ok(LoadResult::Unusable(_))),
                "{field} {value}"
            );
        }
    }

    #[test]
    fn unknown_and_error_are_valid_statuses() {
        assert_eq!(parse_with("status", json!("unknown")), Ok(LoadResult::Unknown));
        assert_eq!(
            parse_with("status", json!("error")),
            Ok(LoadResult::Later(String::new()))
        );
    }

    #[test]
    fn item_that_violates_the_contract_is_an_error() {
        for (field, value) in [
            ("status", json!("PENDING")),
            ("status", json!(1)),
            ("amount_minor", json!("1999")),
        ] {
            assert!(parse_with(field, value.clone()).is_err(), "{field} {value}");
        }
    }
}
