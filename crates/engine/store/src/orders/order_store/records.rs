//! The calls about Overdue's own records of payments and timeouts.

use std::collections::HashSet;
use std::time::Duration;

use async_trait::async_trait;
use database::ServerTime;
use order::{Money, OrderId};

use super::early_query::EarlyQuery;
use super::early_timeout::EarlyTimeout;
use super::page::{OverduePage, PageRequest};
use super::payment::{Payment, TradeNote};
use super::received_payment::{ReceivedPayment, UnmatchedPayment};
use crate::StoreError;

/// Reports of gateways about the trades of orders.
#[async_trait]
pub trait PaymentRecords: Send + Sync {
    /// Stores payments that gateways have reported, before anything is decided. A decision is expected within `wait`;
    /// without one, the payment goes to an operator.
    async fn receive_payments(&self, payments: &[ReceivedPayment], wait: Duration) -> Result<(), StoreError>;

    /// Counts recovered payments in the stored totals, and returns their amounts. `payments` were found by a query and
    /// have just paid their orders. Those that the shop had recorded itself, or that were counted before, are ignored.
    async fn count_recovered(&self, payments: &[Payment]) -> Result<Vec<Money>, StoreError>;

    /// Records what gateways have reported about trades that are not paid. A trade that is recorded as paid stays paid.
    /// `notes` has each trade once.
    async fn record_trade_notes(&self, notes: &[TradeNote]) -> Result<(), StoreError>;

    /// Decides about a payment that cannot be credited, by the decision table. Returns true if it needs an operator,
    /// who then finds it among the refunds, once.
    async fn record_unmatched(&self, unmatched: &UnmatchedPayment) -> Result<bool, StoreError>;

    /// Returns orders that have ended with an open payment, or wait for one that is under way, if its next query is
    /// due. Also schedules the query after that one, with a delay that grows each time.
    async fn claim_open_payments(&self, orders_max: usize) -> Result<Vec<OrderId>, StoreError>;

    /// Returns the early queries that are due at a gateway, and schedules the next one of each trade.
    async fn claim_early_queries(&self, gateway: &str, trades_max: usize) -> Result<Vec<EarlyQuery>, StoreError>;

    /// Stores a payment of a waiting order, and schedules a [recordable](EarlyQuery::is_recordable) query for it.
    /// Returns the time until then, which the shop's own callback has left.
    async fn store_found_payment(&self, payment: &ReceivedPayment) -> Result<Duration, StoreError>;

    /// Returns for each payment of a waiting order whether it must be left to the shop's own callback for now. Those
    /// that must are passed to [`Self::store_found_payment`].
    async fn give_head_start(&self, found: &[ReceivedPayment]) -> Result<Vec<bool>, StoreError>;
}

/// Detection and replacement of timeout messages that were lost or came early.
#[async_trait]
pub trait TimeoutRecords: Send + Sync {
    /// Returns a page of orders that are pending past their deadline, or `None` if this store cannot list them; there
    /// is no sweep then.
    async fn overdue(&self, page: &PageRequest) -> Result<Option<OverduePage>, StoreError>;

    /// Returns the given orders whose deadline was in the past when it was set: it was moved there, or the order
    /// was created or opened again with it. If the sweep finds such an order past its deadline, no message was lost.
    async fn backdated(&self, ids: &[OrderId]) -> Result<HashSet<OrderId>, StoreError>;

    /// Creates a timeout for each of these orders that has no parked message. Only a message can be parked, so this is
    /// how the sweep and the search bring an order to an operator.
    async fn request_parking(&self, ids: &[OrderId]) -> Result<(), StoreError>;

    /// Writes timeouts that left their lanes too early back into the outbox, where they wait instead: a lane that
    /// releases messages early would do so again. Returns the database's time.
    async fn return_to_outbox(&self, timeouts: &[EarlyTimeout]) -> Result<ServerTime, StoreError>;
}
