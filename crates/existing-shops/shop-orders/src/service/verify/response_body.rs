//! Reads the body of a response with the worker's parsers, so that no check passes on one that the worker would reject.

use connector::OrderError;
use serde::Deserialize;
use serde_json::Value;
use signed_http::SKEW_MAX;
use time::OffsetDateTime;

use crate::service::contract::{BatchResponse, OverdueItem};
use crate::service::responses::{parse_loaded, parse_paid};

/// Checks the response to a request. `now` is this machine's time.
pub(super) fn check(path: &str, request: &Value, response: &Value, now: OffsetDateTime) -> Result<(), String> {
    match path {
        "/orders/load" => check_loaded(batch_items(response, now)?),
        "/orders/settle" => check_settled(request, &batch_items(response, now)?),
        "/orders/overdue" => Vec::<OverdueItem>::deserialize(&response["items"])
            .map(drop)
            .map_err(|error| format!("`items`: {error}")),
        _ => Ok(()),
    }
}

fn batch_items(response: &Value, now: OffsetDateTime) -> Result<Vec<Value>, String> {
    let batch = BatchResponse::deserialize(response)
        .map_err(|error| format!("it needs `now` in RFC 3339 form and a list `items`: {error}"))?;

    let skew = batch.now - now;
    if skew.unsigned_abs() >= SKEW_MAX {
        return Err(format!(
            "`now` differs from this machine's clock by {} s",
            skew.whole_seconds()
        ));
    }

    Ok(batch.items)
}

fn check_loaded(items: Vec<Value>) -> Result<(), String> {
    for item in items {
        if let Err(OrderError::Invalid(reason) | OrderError::Malformed(reason)) = parse_loaded(item) {
            return Err(reason);
        }
    }
    Ok(())
}

fn check_settled(request: &Value, items: &[Value]) -> Result<(), String> {
    let requested = request["items"].as_array().map_or(&[][..], Vec::as_slice);

    for item in items {
        // Payments allow every outcome of the contract. The check of each request verifies the one that it expects.
        if let Err(OrderError::Malformed(reason)) = parse_paid(item.clone()) {
            return Err(reason);
        }

        // An order that the request names twice may occur twice.
        let count_in = |list: &[Value]| list.iter().filter(|other| other["id"] == item["id"]).count();
        if count_in(items) > count_in(requested).max(1) {
            return Err(format!("{} occurs twice", item["id"]));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn responses_that_the_worker_rejects_fail() {
        let done = json!({ "id": "a", "outcome": "done" });
        let invalid_time = json!({ "id": "a", "outcome": "done", "at": "1970-01-01 00:00" });
        let without_deadline = json!({ "id": "a", "status": "closed" });

        for (path, items, zone, is_valid) in [
            ("/orders/settle", json!([done]), "Z", true),
            ("/orders/settle", json!([done]), "-08:00", false),
            ("/orders/settle", json!([done, done]), "Z", false),
            ("/orders/settle", json!([invalid_time]), "Z", false),
            ("/orders/load", json!([without_deadline]), "Z", false),
            ("/orders/overdue", json!([without_deadline]), "Z", false),
        ] {
            let request = json!({ "items": [{ "id": "a" }] });
            let response = json!({ "now": format!("1970-01-01T00:00:00{zone}"), "items": items });

            let result = check(path, &request, &response, OffsetDateTime::UNIX_EPOCH);
            assert_eq!(result.is_ok(), is_valid, "{path} {response}: {result:?}");
        }
    }
}
