//! A fake order service of a shop. It implements the contract `orders/1`, and violates it on demand (see [`Fault`]).
//!
//! Tests use it in-process as the client's [`Transport`], or over HTTP. It shares no other code with the client.

mod fault;
mod signing;
mod state;

use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;
use http::Request;
use parking_lot::{Mutex, MutexGuard};
use serde_json::{Value, json};
use signed_http::Transport;
use time::OffsetDateTime;
use tokio::sync::Notify;

pub use self::fault::Fault;
use self::fault::HttpResult;
pub use self::signing::SHOP_KEY;
use self::signing::{MULTI_STATUS, header, is_signed, signed_response, unsigned_response};
use self::state::State;
pub use self::state::{ShopExchange, ShopOrder};
use crate::{Received, Receiver, Reply, Stock};

/// A handle of the fake service. Clones share their state.
#[derive(Clone, Default)]
pub struct ShopService(Arc<Inner>);

#[derive(Default)]
struct Inner {
    state: Mutex<State>,
    settle_requested: Notify,
}

impl ShopService {
    /// Adds a pending order that is due in `due_in_s` seconds, and reserves one unit of stock for it.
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
        let shop = self.clone();
        let server = Receiver::start().await;

        server.respond_with(move |received| shop.handle_received(received));
        server
    }

    /// Changes an order and increments its revision, as the shop's own code would.
    pub fn change(&self, id: &str, change: impl FnOnce(&mut ShopOrder)) {
        let mut state = self.state();
        let order = state.orders.get_mut(id).expect("the order");

        change(order);
        order.revision += 1;
    }

    /// Removes an order and returns it.
    #[must_use]
    pub fn remove_order(&self, id: &str) -> ShopOrder {
        self.state().orders.remove(id).expect("the order")
    }

    /// Puts a removed order back.
    pub fn restore_order(&self, id: &str, order: ShopOrder) {
        self.state().orders.insert(id.to_owned(), order);
    }

    /// Returns the status of an order, or `unknown`.
    #[must_use]
    pub fn status(&self, id: &str) -> String {
        self.state()
            .orders
            .get(id)
            .map_or_else(|| "unknown".to_owned(), |order| order.status.clone())
    }

    /// Returns the stock levels of the shop's only SKU.
    #[must_use]
    pub fn stock(&self) -> Stock {
        let state = self.state();
        Stock::available(state.stock).reserved(state.reserved)
    }

    /// Records the transaction that paid an order.
    pub fn record_transaction(&self, id: &str, transaction: &str) {
        self.change(id, |order| order.transaction_id = Some(transaction.to_owned()));
    }

    /// Injects a fault into the next `times` requests to this path.
    pub fn inject_fault(&self, path: &'static str, fault: Fault, times: usize) {
        self.state().faults.insert(path, (fault, times));
    }

    /// Removes all injected faults.
    pub fn clear_faults(&self) {
        self.state().faults.clear();
    }

    /// Sets the shop's clock ahead of the real time.
    pub fn clock_ahead(&self, by: time::Duration) {
        self.state().clock_ahead = by;
    }

    /// Stops advertising the features `overdue` (the list of overdue orders) and `revive`.
    pub fn without_sweep(&self) {
        self.state().without_sweep = true;
    }

    /// Sets the advertised maximum of items per request.
    pub fn items_max(&self, count: usize) {
        self.state().items_max = Some(count);
    }

    /// Caps the pages of overdue orders at this size, whatever limit is requested.
    pub fn page_max(&self, count: usize) {
        self.state().page_max = Some(count);
    }

    /// Runs `hook` once, just before the next settle request is applied.
    pub fn before_settle(&self, hook: impl FnOnce(&mut BTreeMap<String, ShopOrder>) + Send + 'static) {
        self.state().before_settle = Some(Box::new(hook));
    }

    /// Runs `hook` once, just before a load request is handled. The first `skip` load requests do not trigger it.
    pub fn before_load(&self, hook: impl FnOnce(&mut BTreeMap<String, ShopOrder>) + Send + 'static, skip: usize) {
        self.state().before_load = Some((Box::new(hook), skip));
    }

    /// Returns the number of requests to a path.
    #[must_use]
    pub fn calls(&self, path: &str) -> usize {
        self.state().calls.get(path).copied().unwrap_or(0)
    }

    /// Returns every request that was handled without a fault.
    #[must_use]
    pub fn exchanges(&self) -> Vec<ShopExchange> {
        self.state().exchanges.clone()
    }

    /// Returns the notes about gateways that Overdue has sent.
    #[must_use]
    pub fn notes(&self) -> Vec<Value> {
        self.state().notes.clone()
    }

    /// Waits until a settle request arrives.
    pub async fn wait_for_settle_request(&self) {
        self.0.settle_requested.notified().await;
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.state.lock()
    }

    /// Adapts [`Self::handle`] to the HTTP server of [`Self::listen`].
    fn handle_received(&self, received: &Received) -> Reply {
        let mut builder = Request::builder();
        for (name, value) in &received.headers {
            builder = builder.header(name, value);
        }
        let request = builder.body(received.body.clone()).expect("a request");

        let Ok(response) = self.handle(received.target.trim_start_matches("/shop"), &request) else {
            return Reply::Disconnect;
        };

        let headers = response
            .headers()
            .keys()
            .map(|name| (name.to_string(), header(response.headers(), name.as_str()).to_owned()))
            .collect();
        Reply::Body(response.status().as_u16(), headers, response.into_body())
    }

    fn handle(&self, path: &str, request: &Request<Vec<u8>>) -> HttpResult {
        let mut state = self.state();
        *state.calls.entry(path.to_owned()).or_default() += 1;

        let nonce = header(request.headers(), "overdue-nonce");
        if !is_signed(path, request) || !state.nonces.insert(nonce.to_owned()) {
            return Ok(unsigned_response(401, Vec::new()));
        }

        let body: Value = serde_json::from_slice(request.body()).expect("JSON");
        let fault = state.take_fault(path);
        if let Some(fault) = &fault
            && let Some(failure) = fault.fail_request(&body)
        {
            return failure;
        }

        if path == "/orders/settle" {
            self.0.settle_requested.notify_one();
        }
        let response = state.handle(path, &body);
        if let Some(fault) = fault {
            return fault.corrupt_response(path, nonce, response);
        }

        state.exchanges.push(ShopExchange {
            path: path.to_owned(),
            request: body,
            response: response.clone(),
        });
        Ok(signed_response(MULTI_STATUS, nonce, response.to_string().into_bytes()))
    }
}

#[async_trait]
impl Transport for ShopService {
    async fn send(&self, request: Request<Vec<u8>>) -> HttpResult {
        let path = request.uri().path().trim_start_matches("/shop");
        self.handle(path, &request)
    }
}
