//! The calls that read, close and pay orders.

use async_trait::async_trait;
use database::ServerTime;
use order::OrderId;
use trace::TraceParent;

use super::capabilities::StoreCapabilities;
use super::closing::{Actor, CloseRequest, ClosedOrder, LoadedOrder};
use super::current_order::CurrentOrder;
use super::payment::{Payment, PaymentOutcome};
use super::reply::StoreResult;
use crate::StoreError;

/// Orders at their location: Overdue's tables, the shop's tables, or the shop's service.
///
/// A reply has a result per order. If an order is missing in a reply, its result is unknown: it must be synced and
/// decided again, and never counts as closed or unpaid.
#[async_trait]
pub trait Orders: Send + Sync {
    /// Returns the optional parts that this store has.
    fn capabilities(&self) -> StoreCapabilities<'_>;

    /// Reads orders at their location, and returns them after updating Overdue's records of them. For remote orders,
    /// that can create, end, reopen or rename their copies.
    ///
    /// `gateway` is where an order without a known payment is paid; `None` means the default gateway.
    async fn sync(&self, ids: &[OrderId], gateway: Option<&str>) -> StoreResult<LoadedOrder>;

    /// Syncs one order, and returns its status with the payment that it names at its location.
    async fn current_order(&self, id: &OrderId) -> Result<CurrentOrder, StoreError>;

    /// Closes orders that are still pending and unchanged since their sync, with everything that belongs to a close:
    /// stock, log and event. `requests` has each ID once. `trace` is the trace of the closes.
    async fn close(
        &self,
        requests: &[CloseRequest],
        by: &Actor,
        trace: Option<&TraceParent>,
    ) -> StoreResult<ClosedOrder>;

    /// Decides about payments that match their orders, by the decision table, and carries out the result. `payments`
    /// has each ID once.
    async fn pay(&self, payments: &[Payment], by: &Actor, trace: Option<&TraceParent>) -> StoreResult<PaymentOutcome>;

    /// Checks that everything that the calls above need exists and may be used. Changes nothing. Returns the store's
    /// time.
    ///
    /// # Errors
    /// [`StoreError::Misconfigured`] names a problem that concerns every order, and [`StoreError::Unavailable`] means
    /// that the store does not respond.
    async fn ready(&self) -> Result<ServerTime, StoreError>;
}
