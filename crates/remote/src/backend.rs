//! Interface to a shop that owns the orders, and the results of its calls. An order that is missing from a result, or
//! described in an invalid way, counts neither as closed nor as unpaid, but is queried again.

use std::collections::HashSet;
use std::sync::Arc;

use async_trait::async_trait;
use connector::{Outcome, Verdicts};
use order::{Deadline, Money, OrderId};
use store::{
    Actor, CloseRequest, Creation, OverduePage, PageRequest, PaidWith, Payment, PendingOrder, RemotePayment, Revision,
    ShopStatus, StoreError, TradeCloseLog, TradeNote,
};
use time::OffsetDateTime;

/// Backend of a [`RemoteStore`](crate::RemoteStore): the shop's HTTP service, or a connector to its database.
#[async_trait]
pub trait OrderBackend: Send + Sync + 'static {
    /// Loads orders. Also returns the shop's time. An error may also mean that fewer orders should be loaded at a time.
    async fn load(&self, ids: &[OrderId]) -> Result<(OffsetDateTime, Verdicts<LoadResult>), StoreError>;

    /// Closes orders that have not changed since they were loaded. After an error, no order was closed, or the result
    /// is unknown.
    async fn close(&self, requests: &[CloseRequest], by: &Actor) -> Result<Settled, StoreError>;

    /// Reports payments to the shop. The outcome per order shows whether the payment has paid it (`Done`), or came
    /// after it had ended (`Late`) or had been paid (`AlreadyPaid`). A shop's tables cannot reply, so their outcome is
    /// `Observed`.
    ///
    /// The orders in `revivable` also become paid if Overdue has closed them and their stock is available. A shop that
    /// cannot revive orders returns `Late` for them. After an error the result is unknown.
    async fn pay(&self, payments: &[Payment], revivable: &HashSet<OrderId>, by: &Actor) -> Result<Settled, StoreError>;

    /// Returns the payment that a paid order names. A service does not report it, so Overdue's copy decides.
    async fn paid_with(&self, _id: &OrderId) -> Result<PaidWith, StoreError> {
        Ok(PaidWith::Stored)
    }

    /// Returns true if the shop stores the idempotency keys of closes, so that a repeated close returns the result
    /// of the first. Otherwise Overdue records each close before it starts (`store::BegunCloses`), so that it
    /// recognises its own closes after a crash.
    fn remembers_closes(&self) -> bool;

    /// Returns true if [`OrderBackend::pay`] can record a payment that the shop has missed.
    fn records_payments(&self) -> bool {
        true
    }

    /// Returns the log of attempts to close trades, as [`store::OrderStore::trade_close_log`] does.
    fn trade_close_log(&self) -> Option<&dyn TradeCloseLog> {
        None
    }

    /// Returns these requests, and further ones for orders that must close together with them, because they share a
    /// trade.
    fn with_groups(&self, requests: &[CloseRequest]) -> Vec<CloseRequest> {
        requests.to_vec()
    }

    /// Passes on to the shop what gateways have reported about unpaid trades. This is only information: no decision
    /// depends on whether it arrives.
    fn forward_trade_notes(self: Arc<Self>, _notes: &[TradeNote]) {}

    /// Checks that the shop can be used. Returns its time.
    async fn ready(&self) -> Result<OffsetDateTime, StoreError>;

    /// Returns a page of orders that are pending past their deadline, or `None` if the shop cannot list them.
    async fn overdue(&self, page: &PageRequest) -> Result<Option<OverduePage>, StoreError>;

    /// Returns all pending orders, or `None` if the shop cannot list them.
    async fn pending(&self) -> Result<Option<Vec<PendingOrder>>, StoreError>;
}

/// Results of closing orders or of reporting payments.
#[derive(Debug)]
pub struct Settled {
    /// Time of the shop.
    pub now: OffsetDateTime,
    /// Result per order.
    pub verdicts: Verdicts<Outcome>,
    /// Error of a call that failed while calls for other orders succeeded. The caller records the results in `verdicts`
    /// and then returns this error, so that the remaining orders are retried in smaller batches.
    pub partial_failure: Option<StoreError>,
}

/// State of an order at the shop.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LoadResult {
    /// The order exists.
    Order(ReportedOrder),
    /// There is no such order.
    Unknown,
    /// The shop cannot report the state now; the text gives the reason.
    Later(String),
    /// Something keeps the order from being closed, as the text describes. A later attempt may succeed.
    Locked(String),
    /// The shop's record of the order is invalid, and an operator must correct it. The text describes the mistake.
    Unusable(String),
}

/// Order as the shop reports it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReportedOrder {
    /// Status of the order.
    pub status: ShopStatus,
    /// Payment deadline.
    pub deadline: Deadline,
    /// Deadline as the shop states it. `deadline` is later if Overdue protects the customer's time to pay.
    pub stated_deadline: Deadline,
    /// See [`store::RemoteOrder::previous_deadline`].
    pub previous_deadline: Option<Deadline>,
    /// See [`store::LoadedOrder::trades_open_until`].
    pub trades_open_until: Option<Deadline>,
    /// Values by which the shop detects that the order has changed since it was loaded, in its own form.
    pub revision: Revision,
    /// Amount to be paid.
    pub amount: Money,
    /// Time of creation, if the shop reports it.
    pub created_at: Option<OffsetDateTime>,
    /// Payments that have started.
    pub payments: Vec<RemotePayment>,
}

impl ReportedOrder {
    /// Returns true if another load has extended the copy's deadline to `stored` since this report was made.
    pub(crate) fn is_outdated(&self, stored: Deadline) -> bool {
        self.previous_deadline
            .is_some_and(|previous| stored > previous.max(self.deadline))
    }

    /// Returns the creation of the order, if the shop reports its time.
    #[must_use]
    pub fn creation(&self) -> Option<Creation> {
        self.created_at
            .map(|at| Creation::with_converted_deadline(at, self.deadline))
    }
}
