//! Replies of an order store.

use std::collections::HashMap;
use std::time::Duration;

use database::ServerTime;
use order::OrderId;

use crate::StoreError;

/// Result of a call: a reply, or the failure of the whole call.
pub type StoreResult<T> = Result<Reply<T>, StoreError>;

/// Results of a call for its orders or timers.
#[derive(Debug)]
pub struct Reply<T, I = OrderId> {
    /// Time of the store, which decides whether a deadline has passed.
    pub time: ServerTime,
    /// Results by ID. An order that is missing here may have changed: load it again.
    pub items: HashMap<I, ItemReply<T>>,
}

/// Result of a call for one order or timer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ItemReply<T> {
    /// The order was found or changed as requested.
    Done(T),
    /// The order has changed since it was loaded. Nothing was done: load it again.
    Changed,
    /// The store has no such order.
    Unknown,
    /// Another transaction has locked the order or its stock, or the order takes too long. The string is the cause.
    /// Nothing was done: retry later.
    Locked(String),
    /// The store rejects the request for this order, and a retry would not help. The string is the cause.
    Rejected(String),
    /// Nothing was done: retry after this time.
    Later(Duration),
}
