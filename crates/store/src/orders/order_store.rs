//! The trait `OrderStore`, through which the worker loads, closes and pays orders. The child modules have the types of
//! its requests and replies.

mod blocker;
mod closing;
mod creation;
mod current_order;
mod early_timeout;
mod page;
mod payment;
mod received_payment;
mod reply;
mod trade_close;

use std::collections::HashSet;
use std::time::Duration;

use async_trait::async_trait;
pub use connector::{Revision, ShopRecord, ShopStatus, ShopView};
use database::ServerTime;
use order::OrderId;
use trace::TraceParent;

pub use self::blocker::{Blocker, BlockerKind};
pub use self::closing::{Actor, CloseRequest, ClosedOrder, Hold, LoadedOrder, RecordedTrade};
pub use self::creation::Creation;
pub use self::current_order::{CurrentOrder, PaidWith};
pub use self::early_timeout::EarlyTimeout;
pub use self::page::{OverduePage, PageCursor, PageRequest};
pub use self::payment::{Payment, PaymentOutcome, TradeFinding, TradeNote};
pub use self::received_payment::{Mismatch, ReceivedPayment, UnmatchedPayment};
pub use self::reply::{ItemReply, Reply, StoreResult};
pub use self::trade_close::{TradeClose, TradeCloseLog};
use crate::StoreError;

/// Interface through which orders are loaded and settled: PostgreSQL tables, or the shop's service. The worker's
/// pipelines, closes through the HTTP API, notifications and the sweep use orders only through it.
///
/// Each call is about many orders, and its reply has a result per order. If an order is missing in a reply, its result
/// is unknown: it must be loaded and decided again, and never counts as closed or unpaid.
///
/// The interface names no type of a database, so that the worker can be tested with a fake. It is used as `dyn`,
/// because a type parameter would spread through the whole worker and save only one indirect call per batch.
#[async_trait]
pub trait OrderStore: Send + Sync {
    /// Loads orders. `gateway` is where an order without a known payment is paid; `None` means the default gateway
    /// of the store.
    async fn load(&self, ids: &[OrderId], gateway: Option<&str>) -> StoreResult<LoadedOrder>;

    /// Closes orders that are still pending and as they were loaded, with everything that belongs to a close: stock,
    /// log and event. `requests` has each ID once. `trace` is the trace of the closes.
    async fn settle(
        &self,
        requests: &[CloseRequest],
        by: &Actor,
        trace: Option<&TraceParent>,
    ) -> StoreResult<ClosedOrder>;

    /// Returns true if [`OrderStore::close_due`] can be used.
    fn can_close_due(&self) -> bool {
        false
    }

    /// Closes the given orders that are pending past their deadline and have no payment, without loading them
    /// first. The others have no result. `ids` has each ID once.
    async fn close_due(&self, ids: &[OrderId], by: &Actor, trace: Option<&TraceParent>) -> StoreResult<ClosedOrder> {
        let _ = (ids, by, trace);
        Err(StoreError::Rejected(
            "this order store closes only orders that were loaded".to_owned(),
        ))
    }

    /// Stores payments that gateways have reported, before anything is decided. A decision is expected within `wait`;
    /// without one, the payment goes to an operator.
    async fn receive_payments(&self, payments: &[ReceivedPayment], wait: Duration) -> Result<(), StoreError> {
        let _ = (payments, wait);
        Ok(())
    }

    /// Decides about payments that match their orders, by the table in `docs/payments.md`, and carries out the result.
    /// `payments` has each ID once.
    async fn pay(&self, payments: &[Payment], by: &Actor, trace: Option<&TraceParent>) -> StoreResult<PaymentOutcome>;

    /// Records what gateways have reported about trades that are not paid. A trade that is recorded as paid stays paid.
    /// `notes` has each trade once.
    async fn record_trade_notes(&self, notes: &[TradeNote]) -> Result<(), StoreError>;

    /// Decides about a payment that cannot be credited, by the same table. Returns true if it needs an operator, who
    /// then finds it among the refunds, once.
    async fn record_unmatched(&self, unmatched: &UnmatchedPayment) -> Result<bool, StoreError>;

    /// Returns the log of attempts to close trades, if the shop may lose stock by ending an order during one.
    fn trade_close_log(&self) -> Option<&dyn TradeCloseLog> {
        None
    }

    /// Records why orders could not be settled. Only the store of a watch implements this, for its report. Outside a
    /// watch, the messages of such orders are retried or parked instead.
    async fn record_blockers(&self, blockers: &[Blocker]) -> Result<(), StoreError> {
        let _ = blockers;
        Ok(())
    }

    /// Reads the status of an order from its own location, with the payment that it names there.
    async fn current_order(&self, id: &OrderId) -> Result<CurrentOrder, StoreError> {
        Ok(self.load(std::slice::from_ref(id), None).await?.items.remove(id).into())
    }

    /// Checks that orders can be loaded and settled: everything that the calls above need exists and may be used.
    /// Changes nothing. Returns the store's time.
    ///
    /// # Errors
    /// [`StoreError::Misconfigured`] names a problem that concerns every order, and [`StoreError::Unavailable`] means
    /// that the store does not respond.
    async fn ready(&self) -> Result<ServerTime, StoreError> {
        self.load(&[], None).await.map(|reply| reply.time)
    }

    /// Returns the given orders whose deadline was in the past when it was set: it was moved there, or the order
    /// was created or opened again with it. If the sweep finds such an order past its deadline, no message was lost.
    async fn backdated(&self, ids: &[OrderId]) -> Result<HashSet<OrderId>, StoreError> {
        let _ = ids;
        Ok(HashSet::new())
    }

    /// Creates a timeout for each of these orders that has no parked message. Only a message can be parked, so this is
    /// how the sweep and the search bring an order to an operator.
    async fn request_parking(&self, ids: &[OrderId]) -> Result<(), StoreError> {
        let _ = ids;
        Ok(())
    }

    /// Writes timeouts that left their lanes too early back into the outbox, where they wait instead: a lane that
    /// releases messages early would do so again. Returns the store's time, or `None` if this store has no outbox, in
    /// which case the worker handles the timeouts like any others.
    async fn return_to_outbox(&self, timeouts: &[EarlyTimeout]) -> Result<Option<ServerTime>, StoreError> {
        let _ = timeouts;
        Ok(None)
    }

    /// Returns orders that have ended with an open payment, or wait for one that is under way, if its next query is
    /// due. Also schedules the query after that one, with a delay that grows each time.
    async fn ended_with_open_payments(&self, orders_max: usize) -> Result<Vec<OrderId>, StoreError> {
        let _ = orders_max;
        Ok(Vec::new())
    }

    /// Returns a page of orders that are pending past their deadline, or `None` if this store cannot list them; there
    /// is no sweep then.
    async fn overdue(&self, page: &PageRequest) -> Result<Option<OverduePage>, StoreError> {
        let _ = page;
        Ok(None)
    }
}
