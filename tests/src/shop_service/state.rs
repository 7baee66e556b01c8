//! The fake shop's data, and the correct handling of each endpoint of the contract.

use std::collections::{BTreeMap, HashMap, HashSet};

use serde_json::{Value, json};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use super::fault::Fault;

/// An order as the shop stores it.
#[derive(Debug, Clone)]
pub struct ShopOrder {
    /// `pending`, `paid`, `cancelled` or `closed`.
    pub status: String,
    /// Time of creation, if the shop reports it.
    pub created_at: Option<OffsetDateTime>,
    /// Time at which the order is due.
    pub payment_deadline: OffsetDateTime,
    /// Incremented by every change.
    pub revision: i64,
    /// Amount to pay, in minor units.
    pub amount_minor: i64,
    /// The current payment attempt, in the contract's format.
    pub payment: Value,
    /// Further payment attempts, in the contract's format.
    pub payments: Value,
    /// The transaction that paid the order.
    pub transaction_id: Option<String>,
}

/// A change of the orders with which a test simulates a race.
type Hook = Box<dyn FnOnce(&mut BTreeMap<String, ShopOrder>) + Send>;

/// A request that the service has handled, with its response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShopExchange {
    /// Path of the request.
    pub path: String,
    /// Body of the request.
    pub request: Value,
    /// Body of the response.
    pub response: Value,
}

#[derive(Default)]
pub(super) struct State {
    pub(super) orders: BTreeMap<String, ShopOrder>,
    /// Available units of the only SKU. Every order has one unit.
    pub(super) stock: i64,
    pub(super) reserved: i64,
    /// Idempotency keys of the closes and payments that were applied.
    applied_keys: HashSet<String>,
    /// Idempotency keys of the payments that were reported as late.
    late_keys: HashSet<String>,

    // Behaviour that a test has configured.
    pub(super) clock_ahead: time::Duration,
    pub(super) without_sweep: bool,
    pub(super) items_max: Option<usize>,
    pub(super) page_max: Option<usize>,
    /// For each path, a fault and the number of requests that it still affects.
    pub(super) faults: HashMap<&'static str, (Fault, usize)>,
    pub(super) before_settle: Option<Hook>,
    /// A hook, and the number of load requests to skip before it runs.
    pub(super) before_load: Option<(Hook, usize)>,

    // Records of the requests so far.
    pub(super) calls: HashMap<String, usize>,
    pub(super) nonces: HashSet<String>,
    pub(super) notes: Vec<Value>,
    pub(super) exchanges: Vec<ShopExchange>,
}

impl State {
    /// Returns the fault to inject into the next request to this path.
    pub(super) fn take_fault(&mut self, path: &str) -> Option<Fault> {
        let (fault, remaining) = self.faults.get_mut(path)?;
        if *remaining == 0 {
            return None;
        }

        *remaining -= 1;
        Some(fault.clone())
    }

    /// Applies a request and returns the body of its response.
    pub(super) fn handle(&mut self, path: &str, body: &Value) -> Value {
        self.run_hook(path);

        let now = rfc3339(OffsetDateTime::now_utc() + self.clock_ahead);
        let array = |field: &str| body[field].as_array().expect(field);
        let items = match path {
            "/describe" => return self.describe(&now),
            "/orders/load" => array("ids").iter().map(|id| self.load(id)).collect(),
            "/orders/settle" => array("items")
                .iter()
                .map(|item| json!({ "id": item["id"], "outcome": self.settle(item) }))
                .collect(),
            "/orders/overdue" => self.overdue_page(body),
            "/orders/note" => {
                self.notes.extend_from_slice(array("items"));
                Vec::new()
            }
            other => panic!("{other} is not a path of the contract"),
        };

        json!({ "now": now, "items": items })
    }

    fn run_hook(&mut self, path: &str) {
        if path == "/orders/settle"
            && let Some(hook) = self.before_settle.take()
        {
            hook(&mut self.orders);
        }

        if path == "/orders/load"
            && let Some((hook, skip)) = self.before_load.take()
        {
            if skip == 0 {
                hook(&mut self.orders);
            } else {
                self.before_load = Some((hook, skip - 1));
            }
        }
    }

    fn describe(&self, now: &str) -> Value {
        let features = if self.without_sweep {
            vec!["note"]
        } else {
            vec!["overdue", "note", "revive"]
        };

        json!({
            "contracts": ["orders/1"],
            "items_max": self.items_max.unwrap_or(512),
            "features": features,
            "clock": now,
            // The client must ignore unknown fields.
            "future": true,
        })
    }

    fn load(&self, id: &Value) -> Value {
        let Some(order) = self.orders.get(id.as_str().expect("an ID")) else {
            return json!({ "id": id, "status": "unknown" });
        };

        let mut item = json!({
            "id": id,
            "status": order.status,
            "payment_deadline": rfc3339(order.payment_deadline),
            "revision": order.revision,
            "amount_minor": order.amount_minor,
            "currency": "CNY",
            "payment": order.payment,
            "payments": order.payments,
        });
        if let Some(created_at) = order.created_at {
            item["created_at"] = rfc3339(created_at).into();
        }
        item
    }

    /// Lists the overdue orders after the request's cursor, sorted by deadline and ID.
    fn overdue_page(&self, body: &Value) -> Vec<Value> {
        let limit = usize::try_from(body["limit"].as_u64().expect("a limit")).unwrap();
        let before = OffsetDateTime::parse(body["before"].as_str().unwrap(), &Rfc3339).unwrap();
        let cursor = (
            body["after"]["payment_deadline"].as_str().unwrap_or(""),
            body["after"]["id"].as_str().unwrap_or(""),
        );

        let mut overdue: Vec<(String, &String)> = self
            .orders
            .iter()
            .filter(|(_, order)| order.status == "pending" && order.payment_deadline < before)
            .map(|(id, order)| (rfc3339(order.payment_deadline), id))
            .filter(|(deadline, id)| (deadline.as_str(), id.as_str()) > cursor)
            .collect();
        overdue.sort();

        overdue
            .into_iter()
            .take(limit.min(self.page_max.unwrap_or(limit)))
            .map(|(deadline, id)| json!({ "id": id, "payment_deadline": deadline }))
            .collect()
    }

    /// Closes an order or marks it as paid, and returns the outcome.
    fn settle(&mut self, item: &Value) -> &'static str {
        let id = item["id"].as_str().expect("an ID");
        let key = item["key"].as_str().expect("a key").to_owned();

        let Some(order) = self.orders.get_mut(id) else {
            return "unknown";
        };
        if self.applied_keys.contains(&key) {
            return "done";
        }

        if item["do"] == "close" {
            let guard = &item["if"];
            let is_unchanged = order.status == "pending"
                && guard["payment_deadline"] == rfc3339(order.payment_deadline)
                && guard["revision"] == order.revision;
            if !is_unchanged {
                return "changed";
            }

            order.status = "closed".to_owned();
            self.stock += 1;
            self.reserved -= 1;
        } else {
            let transaction = item["receipt"]["transaction_id"].as_str().map(str::to_owned);
            let is_recorded = order.transaction_id.is_some() && order.transaction_id == transaction;
            let can_revive = item["revive"] == true && self.stock > 0 && !self.late_keys.contains(&key);

            match order.status.as_str() {
                _ if is_recorded => {}
                "pending" => {
                    order.status = "paid".to_owned();
                    order.transaction_id = transaction;
                    self.reserved -= 1;
                }
                "paid" => return "twice",
                "closed" if can_revive => {
                    order.status = "paid".to_owned();
                    order.transaction_id = transaction;
                    self.stock -= 1;
                }
                _ => {
                    self.late_keys.insert(key);
                    return "late";
                }
            }
        }

        order.revision += 1;
        self.applied_keys.insert(key);
        "done"
    }
}

fn rfc3339(time: OffsetDateTime) -> String {
    time.format(&Rfc3339).expect("a valid time")
}
