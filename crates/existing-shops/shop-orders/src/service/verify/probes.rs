//! Helpers for the checks of `overdue shop verify`. A probe is an order that the service creates through `/probe`, only
//! for a check. Each probe reserves one piece of a stock that `/probe` reports.

use http::Method;
use serde_json::{Value, json};
use signed_http::conformance::{Caller, Defect, ProbeResponse, expect_one_of};
use support::plural::counted;
use time::OffsetDateTime;

use super::response_body;
use crate::service::requests::rfc3339;

/// Amount of each order. A service that stores 19.99 as a floating-point number, multiplies it by 100 and truncates the
/// result returns 1998, which the check `load` detects.
pub(super) const AMOUNT_MINOR: i64 = 1999;

/// Currency of each order.
pub(super) const CURRENCY: &str = "CNY";

/// Service under test, with orders that exist only for the checks.
pub(super) struct Probes {
    pub(super) caller: Caller,
    /// ID of the run, which distinguishes its orders from those of other runs.
    pub(super) run: String,
    /// Maximum number of items that the service accepts per request.
    pub(super) items_max: usize,
    /// Difference between the service's clock and this machine's. Orders are due by the service's clock.
    pub(super) clock_ahead: time::Duration,
}

/// An order as the service describes it.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Probe {
    pub(super) id: String,
    pub(super) status: String,
    pub(super) payment_deadline: Value,
    pub(super) revision: Value,
}

/// Stock from which the probes reserve their items.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Stock {
    pub(super) available: i64,
    pub(super) reserved: i64,
}

impl std::fmt::Display for Stock {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "({}, {})", self.available, self.reserved)
    }
}

impl Probes {
    /// Returns the service's current time.
    pub(super) fn now(&self) -> OffsetDateTime {
        self.caller.environment.clock.now() + self.clock_ahead
    }

    /// Returns the order ID for this name in this run. It differs from the IDs of real orders and of other runs.
    pub(super) fn id(&self, name: &str) -> String {
        format!("overdue-probe-{}-{name}", self.run)
    }

    /// Creates one order that was due a minute ago.
    pub(super) async fn create_one(&self, name: &str) -> Result<Probe, String> {
        Ok(self.create_overdue(name, 1).await?.remove(0))
    }

    /// Creates orders that were due a minute ago, each with one reserved item of stock.
    pub(super) async fn create_overdue(&self, name: &str, count: usize) -> Result<Vec<Probe>, String> {
        self.create(name, count, -60).await
    }

    /// Creates orders that are due in `due_in_s` seconds, and returns them as the service loads them.
    pub(super) async fn create(&self, name: &str, count: usize, due_in_s: i64) -> Result<Vec<Probe>, String> {
        let deadline = rfc3339(self.now() + time::Duration::seconds(due_in_s));
        let ids: Vec<String> = (0..count).map(|number| self.id(&format!("{name}-{number}"))).collect();
        let item =
            |id| json!({ "id": id, "payment_deadline": deadline, "amount_minor": AMOUNT_MINOR, "currency": CURRENCY });
        let items: Vec<Value> = ids.iter().map(item).collect();

        let mut done = 0;
        for part in items.chunks(self.items_max) {
            let response = self.post("/probe", &json!({ "items": part })).await?;
            done += response["items"]
                .as_array()
                .into_iter()
                .flatten()
                .filter(|item| item["outcome"] == "done")
                .count();
        }

        if done != count {
            return Err(format!("/probe made {done} of {}", counted(count, "order")));
        }

        self.load(&ids).await
    }

    pub(super) async fn stock(&self) -> Result<Stock, String> {
        let response = self.post("/probe", &json!({ "items": [] })).await?;
        let stock = &response["stock"];

        match (stock["available"].as_i64(), stock["reserved"].as_i64()) {
            (Some(available), Some(reserved)) => Ok(Stock { available, reserved }),
            _ => Err("/probe does not return the stock: `available` and `reserved` must be integers".to_owned()),
        }
    }

    pub(super) async fn load(&self, ids: &[String]) -> Result<Vec<Probe>, String> {
        let mut items = Vec::new();
        for part in ids.chunks(self.items_max) {
            let response = self.post("/orders/load", &json!({ "ids": part })).await?;
            items.extend(items_of(response)?);
        }

        let probe = |id: &String| {
            let mut found = items.iter().filter(|item| item["id"] == id.as_str());
            let item = found
                .next()
                .ok_or_else(|| format!("{id} is missing from the response"))?;
            if found.next().is_some() {
                return Err(format!("{id} occurs twice in the response"));
            }

            Ok(Probe {
                id: id.clone(),
                status: item["status"].as_str().unwrap_or_default().to_owned(),
                payment_deadline: item["payment_deadline"].clone(),
                revision: item["revision"].clone(),
            })
        };

        ids.iter().map(probe).collect()
    }

    pub(super) async fn reload(&self, probe: &Probe) -> Result<Probe, String> {
        Ok(self.load(std::slice::from_ref(&probe.id)).await?.remove(0))
    }

    /// Settles orders and returns the outcomes in the same order.
    pub(super) async fn settle(&self, requests: &[Value]) -> Result<Vec<String>, String> {
        let mut items = Vec::new();
        for part in requests.chunks(self.items_max) {
            let response = self.post("/orders/settle", &json!({ "items": part })).await?;
            items.extend(items_of(response)?);
        }

        let outcome = |item: &Value| {
            let found = items
                .iter()
                .find(|found| found["id"] == item["id"])
                .ok_or_else(|| format!("{} is missing from the response", item["id"]))?;
            found["outcome"]
                .as_str()
                .map(str::to_owned)
                .ok_or_else(|| format!("{} has no outcome", item["id"]))
        };

        requests.iter().map(outcome).collect()
    }

    /// Sends one item to `/orders/settle`, and checks its outcome.
    pub(super) async fn expect_outcome(&self, item: Value, expected: &str) -> Result<(), String> {
        let outcomes = self.settle(&[item]).await?;
        expect_one_of("outcome", &outcomes[0], &[expected])
    }

    /// Reloads an order, and checks its status.
    pub(super) async fn expect_status(&self, probe: &Probe, expected: &str) -> Result<(), String> {
        let current = self.reload(probe).await?;
        expect_one_of("status", &current.status, &[expected])
    }

    pub(super) async fn post(&self, path: &str, body: &Value) -> Result<Value, String> {
        let response = self
            .caller
            .call(&Method::POST, path, body.to_string().as_bytes(), &Defect::None)
            .await?;
        let response = verified_body(path, &response)?;

        response_body::check(path, body, &response, self.caller.environment.clock.now())
            .map_err(|reason| format!("the response to {path} is not valid: {reason}"))?;
        Ok(response)
    }
}

/// Returns the body of a valid response.
pub(super) fn verified_body(path: &str, response: &ProbeResponse) -> Result<Value, String> {
    if response.status != 207 {
        return Err(format!(
            "{path} returned HTTP {}{}",
            response.status,
            excerpt(&response.body)
        ));
    }

    let body = || excerpt(&response.body);
    if let Err(reason) = response.check_authentic() {
        return Err(format!("the response to {path} is not valid: {reason}{}", body()));
    }

    serde_json::from_slice(&response.body)
        .map_err(|error| format!("the response to {path} is not JSON: {error}{}", body()))
}

/// Returns the beginning of an unexpected response, because it often describes the mistake.
fn excerpt(body: &[u8]) -> String {
    let text: String = String::from_utf8_lossy(body).trim().chars().take(200).collect();
    if text.is_empty() {
        text
    } else {
        format!("; it begins with {text:?}")
    }
}

/// Returns the list `items` of a response.
fn items_of(mut response: Value) -> Result<Vec<Value>, String> {
    match response["items"].take() {
        Value::Array(items) => Ok(items),
        _ => Err("the response has no list `items`".to_owned()),
    }
}

/// Returns the item that closes an order in its current state.
pub(super) fn close(probe: &Probe) -> Value {
    let deadline = probe.payment_deadline.as_str().unwrap_or_default();
    json!({
        "id": probe.id, "do": "close", "key": format!("payment-timeout:{}:{deadline}", probe.id),
        "if": { "status": "pending", "payment_deadline": probe.payment_deadline, "revision": probe.revision },
        "reason": "payment timeout", "actor": "overdue book verify",
    })
}

/// Returns the item that records a payment.
pub(super) fn pay(probe: &Probe, transaction_id: &str) -> Value {
    json!({
        "id": probe.id, "do": "pay", "key": format!("payment:{}:{transaction_id}", probe.id),
        "if": { "status": "pending" }, "reason": "paid at the gateway", "actor": "overdue book verify",
        "receipt": {
            "gateway": "probe", "trade_no": probe.id, "transaction_id": transaction_id, "paid_at": null,
            "amount_minor": AMOUNT_MINOR, "currency": CURRENCY, "combined": false,
        },
    })
}

/// Returns the same item with another idempotency key, to which `key` is appended.
pub(super) fn with_other_key(mut item: Value, key: &str) -> Value {
    item["key"] = json!(format!("{}:{key}", item["key"].as_str().unwrap_or_default()));
    item
}

/// Checks that an order has not changed.
pub(super) fn expect_unchanged(before: &Probe, after: &Probe) -> Result<(), String> {
    if before == after {
        Ok(())
    } else {
        Err(format!("the order was {before:?} and is {after:?}"))
    }
}

/// Checks that this number of items has moved from the reserved to the available stock.
pub(super) fn expect_released(before: Stock, after: Stock, count: i64) -> Result<(), String> {
    let expected = Stock {
        available: before.available + count,
        reserved: before.reserved - count,
    };

    if after == expected {
        Ok(())
    } else {
        Err(format!(
            "the stock (available, reserved) is {after} instead of {expected}"
        ))
    }
}
