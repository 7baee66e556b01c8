//! Helpers for the checks of `overdue shop verify`. A probe is an order that the service creates through `/probe`, only
//! for a check. Each probe reserves one piece of a stock that `/probe` reports.

use http::Method;
use serde_json::{Value, json};
use signed::conformance::{Answer, Caller, Defect};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use crate::service::requests::text;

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

impl Probes {
    /// Returns the service's current time.
    pub(super) fn now(&self) -> OffsetDateTime {
        self.caller.environment.clock.now() + self.clock_ahead
    }

    /// Returns the order ID for this name in this run. It differs from the IDs of real orders and of other runs.
    pub(super) fn id(&self, name: &str) -> String {
        format!("overdue-probe-{}-{name}", self.run)
    }

    /// Creates orders that were due a minute ago, each with one reserved item of stock.
    pub(super) async fn overdue(&self, name: &str, count: usize) -> Result<Vec<Probe>, String> {
        self.create(name, count, -60).await
    }

    /// Creates orders that are due in `due_in_s` seconds, and returns them as the service loads them.
    pub(super) async fn create(&self, name: &str, count: usize, due_in_s: i64) -> Result<Vec<Probe>, String> {
        let deadline = text(self.now() + time::Duration::seconds(due_in_s));
        let ids: Vec<String> = (0..count).map(|number| self.id(&format!("{name}-{number}"))).collect();
        let item =
            |id| json!({ "id": id, "payment_deadline": deadline, "amount_minor": AMOUNT_MINOR, "currency": CURRENCY });
        let items: Vec<Value> = ids.iter().map(item).collect();
        let mut done = 0;
        for part in items.chunks(self.items_max) {
            let answer = self.post("/probe", &json!({ "items": part })).await?;
            done += answer["items"]
                .as_array()
                .into_iter()
                .flatten()
                .filter(|item| item["outcome"] == "done")
                .count();
        }
        if done != count {
            return Err(format!("/probe made {done} of {count} orders"));
        }
        self.load(&ids).await
    }

    /// Returns the available and the reserved stock.
    pub(super) async fn stock(&self) -> Result<(i64, i64), String> {
        let answer = self.post("/probe", &json!({ "items": [] })).await?;
        let number = |field: &str| answer["stock"][field].as_i64();
        number("available")
            .zip(number("reserved"))
            .ok_or_else(|| "/probe does not return the stock: `available` and `reserved` must be integers".to_owned())
    }

    pub(super) async fn load(&self, ids: &[String]) -> Result<Vec<Probe>, String> {
        let mut items = Vec::new();
        for part in ids.chunks(self.items_max) {
            items.extend(items_of(self.post("/orders/load", &json!({ "ids": part })).await?)?);
        }
        let probe = |id: &String| {
            let mut found = items.iter().filter(|item| item["id"] == id.as_str());
            let (item, more) = (
                found
                    .next()
                    .ok_or_else(|| format!("{id} is missing from the response"))?,
                found.next(),
            );
            if more.is_some() {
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
    pub(super) async fn settle(&self, wanted: &[Value]) -> Result<Vec<String>, String> {
        let mut items = Vec::new();
        for part in wanted.chunks(self.items_max) {
            items.extend(items_of(self.post("/orders/settle", &json!({ "items": part })).await?)?);
        }
        let outcome = |item: &Value| {
            let mut found = items.iter().filter(|found| found["id"] == item["id"]);
            let found = found
                .next()
                .ok_or_else(|| format!("{} is missing from the response", item["id"]))?;
            found["outcome"]
                .as_str()
                .map(str::to_owned)
                .ok_or_else(|| format!("{} has no outcome", item["id"]))
        };
        wanted.iter().map(outcome).collect()
    }

    pub(super) async fn post(&self, path: &str, body: &Value) -> Result<Value, String> {
        let answer = self
            .caller
            .call(&Method::POST, path, body.to_string().as_bytes(), &Defect::None)
            .await?;
        accepted(path, &answer)
    }
}

/// Returns the body of a valid response.
pub(super) fn accepted(path: &str, answer: &Answer) -> Result<Value, String> {
    if answer.status != 207 {
        return Err(format!(
            "{path} returned HTTP {}{}",
            answer.status,
            beginning(&answer.body)
        ));
    }
    let body = || beginning(&answer.body);
    answer
        .signed
        .clone()
        .map_err(|why| format!("the response to {path} is not valid: {why}{}", body()))?;
    serde_json::from_slice(&answer.body)
        .map_err(|error| format!("the response to {path} is not JSON: {error}{}", body()))
}

/// Returns the beginning of an unexpected response, because it often describes the mistake.
fn beginning(body: &[u8]) -> String {
    let text: String = String::from_utf8_lossy(body).trim().chars().take(200).collect();
    if text.is_empty() {
        text
    } else {
        format!("; it begins with {text:?}")
    }
}

/// Returns the list `items` of a response. Also checks that the response has the service's time.
fn items_of(mut answer: Value) -> Result<Vec<Value>, String> {
    let now = answer["now"]
        .as_str()
        .and_then(|now| OffsetDateTime::parse(now, &Rfc3339).ok());
    now.ok_or("the response has no `now` in RFC 3339 form")?;
    match answer["items"].take() {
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

/// Creates one order that was due a minute ago.
pub(super) async fn one(probes: &Probes, name: &str) -> Result<Probe, String> {
    Ok(probes.overdue(name, 1).await?.remove(0))
}

/// Returns the same item with another idempotency key, to which `key` is appended.
pub(super) fn keyed(mut item: Value, key: &str) -> Value {
    item["key"] = json!(format!("{}:{key}", item["key"].as_str().unwrap_or_default()));
    item
}

/// Checks that an order has not changed.
pub(super) fn same(before: &Probe, after: &Probe) -> Result<(), String> {
    if before == after {
        Ok(())
    } else {
        Err(format!("the order was {before:?} and is {after:?}"))
    }
}

/// Checks that this number of items has moved from the reserved to the available stock. `before` and `after` are pairs
/// of available and reserved stock.
pub(super) fn released(before: (i64, i64), after: (i64, i64), count: i64) -> Result<(), String> {
    let expected = (before.0 + count, before.1 - count);
    if after == expected {
        Ok(())
    } else {
        Err(format!(
            "the stock (available, reserved) is {after:?} instead of {expected:?}"
        ))
    }
}
