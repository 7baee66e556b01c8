//! Search for the orders that have a number.

use std::collections::HashMap;

use order::OrderId;
use shop_types::ShopOrder;

/// Kind of number by which a shop's tables can be searched.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OrderKey {
    /// `id` of the shop file.
    Id,
    /// `number` of the shop file.
    Number,
    /// Trade number that the query `trades` returns.
    Trade,
    /// `paid_with` of the shop file.
    PaidWith,
}

/// Result of searching by all keys that the shop file has.
#[derive(Debug, Clone, Default)]
pub struct KeyMatches {
    /// Found orders, once per key that matches.
    pub matches: Vec<(OrderId, OrderKey)>,
    /// Found orders whose rows are valid, without their trades.
    pub orders: Vec<ShopOrder>,
    /// Keys that were not searched.
    pub skipped: Vec<(OrderKey, SkipReason)>,
}

/// Orders that have each number, or the reason why the query for that number has failed.
pub type NumberMatches = HashMap<OrderId, Result<Vec<OrderId>, String>>;

/// Reason why a key was not searched.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SkipReason {
    /// The search would read a large table in full. Contains the `create index`, if the column is known.
    NoIndex(Option<String>),
    /// The query has failed with this error.
    Failed(String),
}
