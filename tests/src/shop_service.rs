//! A shop's service that keeps the contract `orders/1`, or breaks it in the way that a test wants. It shares no code with the client
//! but the transport that it takes the place of.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use async_trait::async_trait;
use data_encoding::BASE64;
use http::{HeaderMap, Request, Response};
use ring::hmac;
use serde_json::{Value, json};
use signed::{NoAnswer, Transport, TransportFault};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;
use tokio::sync::Notify;

use crate::{Receiver, Reply, Stock};

/// The name and the value of the secret. Known to everybody: it guards nothing.
pub const SHOP_KEY: (&str, &str) = ("shop", "a-shops-secret-that-guards-nothing");

/// How an order stands at the shop.
#[derive(Debug, Clone)]
pub struct ShopOrder {
    /// `pending`, `paid`, `cancelled` or `closed`.
    pub status: String,
    /// Time of creation, if the shop reports it.
    pub created_at: Option<OffsetDateTime>,
    /// When it is due.
    pub payment_deadline: OffsetDateTime,
    /// Rises with each change.
    pub revision: i64,
    /// What is to be paid.
    pub amount_minor: i64,
    /// Its payment, as it is told.
    pub payment: Value,
    /// Others, as they are told.
    pub payments: Value,
    /// The transaction that paid it.
    pub transaction_id: Option<String>,
}

/// What goes wrong.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fault {
    /// Nobody listens.
    ConnectionRefused,
    /// The call is done, and its answer is lost.
    ResponseLost,
    /// No answer in time, and nothing done.
    Timeout,
    /// This status, with nothing done.
    Status(u16),
    /// This status, with nothing done, as long as the request has more items than that.
    TooManyItems(u16, usize),
    /// 429, with a wish to be left alone for a minute.
    RateLimited,
    /// This order has no deadline in the answer.
    MissingDeadline(String),
    /// 500, with nothing done, if this order is in the request.
    Poisoned(u16, String),
    /// The answer is not signed.
    Unsigned,
    /// 200 in the place of 207.
    Plain200,
    /// The order is left out of the answer.
    OmitOrder(String),
    /// The order stands in the answer twice.
    DuplicateOrder(String),
    /// The word about each order is this one.
    OverrideOutcome(String),
    /// If this order is in it, the answer is signed and no JSON.
    InvalidJson(String),
}

/// A shop with its service.
#[derive(Clone, Default)]
pub struct ShopService(Arc<Inner>);

#[derive(Default)]
struct Inner {
    state: Mutex<State>,
    /// A call to settle was received.
    settled: Notify,
}

type Work = Box<dyn FnOnce(&mut BTreeMap<String, ShopOrder>) + Send>;

#[derive(Default)]
struct State {
    orders: BTreeMap<String, ShopOrder>,
    keys: HashSet<String>,
    /// Keys of the payments that were late.
    late: HashSet<String>,
    stock: i64,
    reserved: i64,
    faults: HashMap<&'static str, (Fault, usize)>,
    calls: HashMap<String, usize>,
    nonces: HashSet<String>,
    clock_ahead: time::Duration,
    without_sweep: bool,
    items_max: Option<usize>,
    /// The most orders of a page.
    page_max: Option<usize>,
    /// What is done before a call to settle is.
    before_settle: Option<Work>,
    /// What is done before a call to load is, after so many others.
    before_load: Option<(Work, usize)>,
    notes: Vec<Value>,
    exchanges: Vec<(String, Value, Value)>,
}

impl ShopService {
    /// Adds a pending order, due so many seconds from now, with one piece reserved.
    pub fn add_order(&self, id: &str, due_in_s: i64) {
        let mut state = self.state();
        state.reserved += 1;
        let order = ShopOrder {
            status: "pending".to_owned(),
            payment_deadline: OffsetDateTime::now_utc() + time::Duration::seconds(due_in_s),
            created_at: None,
            revision: 1,
            amount_minor: 1999,
            payment: Value::Null,
            payments: json!([]),
            transaction_id: None,
        };
        state.orders.insert(id.to_owned(), order);
    }

    /// Serves the contract over HTTP below `/shop`, until the result is dropped.
    pub async fn listen(&self) -> Receiver {
        let (shop, server) = (self.clone(), Receiver::start().await);
        server.respond_with(move |received| {
            let headers = received.headers.iter();
            let request = headers.fold(Request::builder(), |request, (name, value)| request.header(name, value));
            let request = request.body(received.body.clone()).expect("a request");
            let Ok(answer) = shop.answer(received.target.trim_start_matches("/shop"), &request) else {
                return Reply::Disconnect;
            };
            let headers = answer
                .headers()
                .keys()
                .map(|name| (name.to_string(), header(answer.headers(), name.as_str()).to_owned()));
            Reply::Body(answer.status().as_u16(), headers.collect(), answer.body().clone())
        });
        server
    }

    /// Changes an order as the shop itself does.
    pub fn change(&self, id: &str, change: impl FnOnce(&mut ShopOrder)) {
        let mut state = self.state();
        let order = state.orders.get_mut(id).expect("the order");
        change(order);
        order.revision += 1;
    }

    /// It has no such order any more.
    #[must_use]
    pub fn remove_order(&self, id: &str) -> ShopOrder {
        self.state().orders.remove(id).expect("the order")
    }

    /// It has this order again.
    pub fn restore_order(&self, id: &str, order: ShopOrder) {
        self.state().orders.insert(id.to_owned(), order);
    }

    /// How an order stands.
    #[must_use]
    pub fn status(&self, id: &str) -> String {
        self.state()
            .orders
            .get(id)
            .map_or_else(|| "unknown".to_owned(), |order| order.status.clone())
    }

    /// Pieces available and reserved.
    #[must_use]
    pub fn stock(&self) -> Stock {
        let state = self.state();
        Stock::available(state.stock).reserved(state.reserved)
    }

    /// It keeps a payment by this transaction.
    pub fn record_transaction(&self, id: &str, transaction: &str) {
        self.change(id, |order| order.transaction_id = Some(transaction.to_owned()));
    }

    /// What goes wrong with calls to this path: so many times, then nothing.
    pub fn inject_fault(&self, path: &'static str, fault: Fault, times: usize) {
        self.state().faults.insert(path, (fault, times));
    }

    /// All is well from now on.
    pub fn clear_faults(&self) {
        self.state().faults.clear();
    }

    /// Its clock is so far ahead.
    pub fn clock_ahead(&self, by: time::Duration) {
        self.state().clock_ahead = by;
    }

    /// It offers no pages of overdue orders.
    pub fn without_sweep(&self) {
        self.state().without_sweep = true;
    }

    /// It takes so few items at a time.
    pub fn items_max(&self, count: usize) {
        self.state().items_max = Some(count);
    }

    /// Its pages of overdue orders have so few, however many are asked for.
    pub fn page_max(&self, count: usize) {
        self.state().page_max = Some(count);
    }

    /// Done between the next call to settle and what it asks for.
    pub fn before_settle(&self, work: impl FnOnce(&mut BTreeMap<String, ShopOrder>) + Send + 'static) {
        self.state().before_settle = Some(Box::new(work));
    }

    /// Done before a call to load is answered, once so many others were.
    pub fn before_load(&self, work: impl FnOnce(&mut BTreeMap<String, ShopOrder>) + Send + 'static, others: usize) {
        self.state().before_load = Some((Box::new(work), others));
    }

    /// How often a path was called.
    #[must_use]
    pub fn calls(&self, path: &str) -> usize {
        self.state().calls.get(path).copied().unwrap_or(0)
    }

    /// Each call that was answered: its path, what was asked, and the answer.
    #[must_use]
    pub fn exchanges(&self) -> Vec<(String, Value, Value)> {
        self.state().exchanges.clone()
    }

    /// What it was told of gateways.
    #[must_use]
    pub fn notes(&self) -> Vec<Value> {
        self.state().notes.clone()
    }

    /// Until a call to settle has come.
    pub async fn wait_for_settle_request(&self) {
        self.0.settled.notified().await;
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn answer(&self, path: &str, request: &Request<Vec<u8>>) -> Result<Response<Vec<u8>>, TransportFault> {
        let mut state = self.state();
        *state.calls.entry(path.to_owned()).or_default() += 1;
        let nonce = header(request.headers(), "overdue-nonce").to_owned();
        if !is_signed(path, request) || !state.nonces.insert(nonce.clone()) {
            return Ok(reply(401, Vec::new()));
        }
        let body: Value = serde_json::from_slice(request.body()).expect("JSON");
        let fault = state.take_fault(path);
        let asked = ["ids", "items"]
            .iter()
            .find_map(|field| body[*field].as_array())
            .map_or(0, Vec::len);
        let gone = |what: &str, kind| {
            Err(TransportFault {
                what: what.to_owned(),
                kind,
            })
        };
        match &fault {
            Some(Fault::ConnectionRefused) => return gone("connection refused", NoAnswer::Lost),
            Some(Fault::Timeout) => return gone("timed out", NoAnswer::TimedOut),
            Some(Fault::Status(status)) => return Ok(reply(*status, Vec::new())),
            Some(Fault::TooManyItems(status, most)) if asked > *most => return Ok(reply(*status, Vec::new())),
            Some(Fault::RateLimited) => {
                let mut busy = reply(429, Vec::new());
                busy.headers_mut()
                    .insert("retry-after", http::HeaderValue::from_static("60"));
                return Ok(busy);
            }
            Some(Fault::Poisoned(status, id)) if body.to_string().contains(&format!("\"{id}\"")) => {
                return Ok(reply(*status, Vec::new()));
            }
            _ => {}
        }
        if path == "/orders/settle" {
            self.0.settled.notify_one();
            if let Some(work) = state.before_settle.take() {
                work(&mut state.orders);
            }
        }
        if path == "/orders/load"
            && let Some((work, others)) = state.before_load.take()
        {
            match others {
                0 => work(&mut state.orders),
                more => state.before_load = Some((work, more - 1)),
            }
        }
        let mut answer = state.does(path, &body);
        if let (Some(fault), Some(items)) = (&fault, answer["items"].as_array_mut()) {
            match fault {
                Fault::ResponseLost => return gone("connection reset", NoAnswer::Lost),
                Fault::MissingDeadline(id) => {
                    for item in items.iter_mut().filter(|item| item["id"] == id.as_str()) {
                        item["payment_deadline"] = Value::Null;
                    }
                }
                Fault::OmitOrder(id) => items.retain(|item| item["id"] != id.as_str()),
                Fault::DuplicateOrder(id) => items.extend(items.iter().find(|item| item["id"] == id.as_str()).cloned()),
                Fault::OverrideOutcome(word) => {
                    for item in items.iter_mut() {
                        let field = if path == "/orders/load" { "status" } else { "outcome" };
                        item[field] = json!(word);
                    }
                }
                _ => {}
            }
        }
        if fault.is_none() {
            state.exchanges.push((path.to_owned(), body.clone(), answer.clone()));
        }
        let mut text = answer.to_string();
        if let Some(Fault::InvalidJson(id)) = &fault
            && text.contains(&format!("\"{id}\""))
        {
            // Half of a pair, as services write it that cut a text in the middle of a character.
            text = text.replace(&format!("\"{id}\""), &format!("\"{id}\\ud83d\""));
        }
        let body = text.into_bytes();
        if fault == Some(Fault::Unsigned) {
            return Ok(reply(207, body));
        }
        let status = if fault == Some(Fault::Plain200) { 200 } else { 207 };
        let now = OffsetDateTime::now_utc().unix_timestamp().to_string();
        let own = uuid::Uuid::now_v7().simple().to_string();
        let signature = signature(&format!("{status} {nonce}"), &now, &own, &body);
        let mut response = reply(status, body);
        for (name, value) in [
            ("overdue-timestamp", now),
            ("overdue-nonce", own),
            ("overdue-signature", signature),
        ] {
            response.headers_mut().insert(name, value.parse().expect("a header"));
        }
        Ok(response)
    }
}

impl State {
    fn take_fault(&mut self, path: &str) -> Option<Fault> {
        let (fault, times) = self.faults.get_mut(path).filter(|(_, times)| *times > 0)?;
        *times -= 1;
        Some(fault.clone())
    }

    fn now(&self) -> OffsetDateTime {
        OffsetDateTime::now_utc() + self.clock_ahead
    }

    fn does(&mut self, path: &str, body: &Value) -> Value {
        let now = text(self.now());
        match path {
            "/describe" => {
                let features = if self.without_sweep {
                    vec!["note"]
                } else {
                    vec!["overdue", "note", "revive"]
                };
                json!({ "contracts": ["orders/1"], "items_max": self.items_max.unwrap_or(512), "features": features, "clock": now, "future": true })
            }
            "/orders/load" => {
                let ids = body["ids"]
                    .as_array()
                    .expect("ids")
                    .iter()
                    .map(|id| id.as_str().expect("a text"));
                let items: Vec<Value> = ids.map(|id| self.tell(id)).collect();
                json!({ "now": now, "items": items })
            }
            "/orders/settle" => {
                let items = body["items"].as_array().expect("items").clone();
                let items: Vec<Value> = items.iter().map(|item| self.settle(item)).collect();
                json!({ "now": now, "items": items })
            }
            "/orders/overdue" => {
                let limit = usize::try_from(body["limit"].as_u64().expect("a limit")).unwrap();
                let before = OffsetDateTime::parse(body["before"].as_str().unwrap(), &Rfc3339).unwrap();
                let after = (
                    body["after"]["payment_deadline"].as_str().unwrap_or(""),
                    body["after"]["id"].as_str().unwrap_or(""),
                );
                let mut due: Vec<(String, &String)> = (self.orders.iter())
                    .filter(|(_, order)| order.status == "pending" && order.payment_deadline < before)
                    .map(|(id, order)| (text(order.payment_deadline), id))
                    .filter(|(deadline, id)| (deadline.as_str(), id.as_str()) > after)
                    .collect();
                due.sort();
                let items: Vec<Value> = due
                    .into_iter()
                    .take(limit.min(self.page_max.unwrap_or(limit)))
                    .map(|(deadline, id)| json!({ "id": id, "payment_deadline": deadline }))
                    .collect();
                json!({ "now": now, "items": items })
            }
            "/orders/note" => {
                self.notes
                    .extend(body["items"].as_array().expect("items").iter().cloned());
                json!({ "now": now, "items": [] })
            }
            other => panic!("{other} is no path of the contract"),
        }
    }

    fn tell(&self, id: &str) -> Value {
        let Some(order) = self.orders.get(id) else {
            return json!({ "id": id, "status": "unknown" });
        };
        let mut item = json!({
            "id": id, "status": order.status, "payment_deadline": text(order.payment_deadline), "revision": order.revision,
            "amount_minor": order.amount_minor, "currency": "CNY", "payment": order.payment, "payments": order.payments,
        });
        if let Some(created_at) = order.created_at {
            item["created_at"] = text(created_at).into();
        }
        item
    }

    fn settle(&mut self, item: &Value) -> Value {
        let (id, key) = (
            item["id"].as_str().expect("an ID"),
            item["key"].as_str().expect("a key").to_owned(),
        );
        let outcome = |word: &str| json!({ "id": id, "outcome": word });
        let Some(order) = self.orders.get_mut(id) else {
            return outcome("unknown");
        };
        if self.keys.contains(&key) {
            return outcome("done");
        }
        let close = item["do"] == "close";
        if close {
            let guard = &item["if"];
            let stands = order.status == "pending"
                && guard["payment_deadline"] == text(order.payment_deadline)
                && guard["revision"] == order.revision;
            if !stands {
                return outcome("changed");
            }
            order.status = "closed".to_owned();
            self.stock += 1;
            self.reserved -= 1;
        } else {
            let transaction = item["receipt"]["transaction_id"].as_str().map(str::to_owned);
            match order.status.as_str() {
                _ if order.transaction_id.is_some() && order.transaction_id == transaction => {}
                "pending" => {
                    order.status = "paid".to_owned();
                    order.transaction_id = transaction;
                    self.reserved -= 1;
                }
                "paid" => return outcome("twice"),
                "closed" if item["revive"] == true && self.stock > 0 && !self.late.contains(&key) => {
                    order.status = "paid".to_owned();
                    order.transaction_id = transaction;
                    self.stock -= 1;
                }
                _ => {
                    self.late.insert(key);
                    return outcome("late");
                }
            }
        }
        order.revision += 1;
        self.keys.insert(key);
        outcome("done")
    }
}

#[async_trait]
impl Transport for ShopService {
    async fn send(&self, request: Request<Vec<u8>>) -> Result<Response<Vec<u8>>, TransportFault> {
        let path = request.uri().path().trim_start_matches("/shop").to_owned();
        self.answer(&path, &request)
    }
}

fn reply(status: u16, body: Vec<u8>) -> Response<Vec<u8>> {
    let mut response = Response::new(body);
    *response.status_mut() = status.try_into().expect("a status");
    response
}

fn text(instant: OffsetDateTime) -> String {
    instant.format(&Rfc3339).expect("an instant")
}

fn header<'a>(headers: &'a HeaderMap, name: &str) -> &'a str {
    headers
        .get(name)
        .and_then(|value| value.to_str().ok())
        .unwrap_or_default()
}

fn signature(first: &str, timestamp: &str, nonce: &str, body: &[u8]) -> String {
    let key = hmac::Key::new(hmac::HMAC_SHA256, SHOP_KEY.1.as_bytes());
    let message = [
        first.as_bytes(),
        b"\n",
        timestamp.as_bytes(),
        b"\n",
        nonce.as_bytes(),
        b"\n",
        body,
        b"\n",
    ]
    .concat();
    BASE64.encode(hmac::sign(&key, &message).as_ref())
}

fn is_signed(path: &str, request: &Request<Vec<u8>>) -> bool {
    let headers = request.headers();
    let expected = signature(
        &format!("POST /shop{path}"),
        header(headers, "overdue-timestamp"),
        header(headers, "overdue-nonce"),
        request.body(),
    );
    header(headers, "overdue-key-id") == SHOP_KEY.0
        && header(headers, "overdue-contract") == "orders/1"
        && header(headers, "request-timeout").ends_with("ms")
        && header(headers, "overdue-signature") == expected
}
