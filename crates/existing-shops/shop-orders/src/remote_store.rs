//! The order store for a shop's orders. `sync` reads them, `closes` and `payments` change them, and `records` has the
//! calls about Overdue's own records.
//!
//! An order of a shop file takes these steps:
//!
//! 1. The search finds it (`OrderFeed::poll`), and stores its copy, timeout and trades.
//! 2. The timeout arrives. If the copy has an open trade, the order moves to the gateway queue.
//! 3. The worker syncs (`Connector::load`), because the deadline may have been extended.
//! 4. It closes the trade.
//! 5. It syncs again, because the shop may have ended the order in response.
//! 6. It closes the order under the shop's lock, if its `Revision` is unchanged, or records its payment.
//!
//! So an unpaid order is read three times after its deadline, or twice without a trade. Step 2 reads it too if the
//! search has not seen the trade, and further reads follow a failed close or a status that contradicts the copy.
//! Overdue notes that it begins a close only after step 5. Otherwise, after a crash, it could mistake the shop's
//! earlier cancellation for its own close.
//!
//! A sync also checks for a reused ID (`identity`), and for a wrong time zone of a shop's table (`tables/deadlines`).

mod closes;
mod payments;
mod records;
mod sync;

use std::sync::Arc;

use async_trait::async_trait;
use connector::OrderError;
use database::ServerTime;
use order::OrderId;
use parking_lot::Mutex;
use store::StoreError;
use store::orders::remote::RemoteOrderTable;
use store::orders::{
    Actor, CloseRequest, ClosedOrder, CurrentOrder, LoadedOrder, OrderCopies, Orders, Payment, PaymentOutcome, Reply,
    StoreCapabilities, StoreResult,
};
use trace::TraceParent;

use crate::backend::{OrderBackend, ShopReply};
use crate::capabilities::Capabilities;
use crate::missed_orders::MissedOrders;
use crate::unclear_orders::UnclearOrders;

/// Order store for orders that a shop owns. The shop reports the state of an order, and closes it together with its
/// stock. Overdue keeps everything about payments itself, in a row per order in the [`RemoteOrderTable`].
pub struct RemoteStore {
    shop: Arc<dyn OrderBackend>,
    table: RemoteOrderTable,
    capabilities: Capabilities,
    /// Clock of the shop, as of the last sync or readiness check.
    shop_time: Mutex<Option<ServerTime>>,
    unclear: UnclearOrders,
    missed: MissedOrders,
}

impl RemoteStore {
    /// Creates the order store from the shop and Overdue's table for its orders.
    #[must_use]
    pub fn new(shop: Arc<dyn OrderBackend>, table: RemoteOrderTable) -> Self {
        Self {
            capabilities: shop.capabilities(),
            shop,
            table,
            shop_time: Mutex::default(),
            unclear: UnclearOrders::default(),
            missed: MissedOrders::default(),
        }
    }

    /// Remembers the orders whose result is unknown after an attempt to settle them.
    fn note_unclear<T>(&self, ids: &[OrderId], reply: &Result<ShopReply<Result<T, OrderError>>, StoreError>) {
        match reply {
            Ok(ShopReply { results, .. }) => {
                let is_unclear = |id: &&OrderId| match results.get(id) {
                    Some(Ok(_)) => false,
                    Some(Err(error)) => error.is_uncertain(),
                    None => true,
                };
                self.unclear.add(ids.iter().filter(is_unclear));
            }
            // A call that fails because of the settings or a dry run has changed no order.
            Err(StoreError::Misconfigured(_) | StoreError::Watching) => {}
            Err(_) => self.unclear.add(ids.iter()),
        }
    }
}

#[async_trait]
impl Orders for RemoteStore {
    fn capabilities(&self) -> StoreCapabilities<'_> {
        StoreCapabilities {
            copies: self.capabilities.has_searched_trades.then_some(self),
            numbers: self.shop.numbers(),
            trade_close_log: self.shop.trade_close_log(),
            pause_gate: Some(self.table.pause_gate()),
            isolates_failed_closes: self.capabilities.isolates_failed_closes,
            pays_by_hook: self.capabilities.pays_by_hook,
            ..StoreCapabilities::default()
        }
    }

    async fn sync(&self, ids: &[OrderId], gateway: Option<&str>) -> StoreResult<LoadedOrder> {
        self.sync_copies(ids, gateway).await
    }

    async fn close(
        &self,
        requests: &[CloseRequest],
        by: &Actor,
        trace: Option<&TraceParent>,
    ) -> StoreResult<ClosedOrder> {
        self.close_in_parts(requests, by, trace).await
    }

    async fn pay(&self, payments: &[Payment], by: &Actor, trace: Option<&TraceParent>) -> StoreResult<PaymentOutcome> {
        self.report_and_record(payments, by, trace).await
    }

    async fn current_order(&self, id: &OrderId) -> Result<CurrentOrder, StoreError> {
        let ids = std::slice::from_ref(id);

        match self.sync(ids, None).await?.items.remove(id).into() {
            CurrentOrder::Paid(_) => Ok(CurrentOrder::Paid(self.shop.paid_with(id).await?)),
            // Such an order may be unable to close for days, for example because it shares a trade with one on hold.
            order @ CurrentOrder::Unreadable(_) if self.capabilities.blocks_only_waiting_orders => {
                Ok(match self.shop.observe(ids).await?.1.get(id) {
                    Some(Err(OrderError::Blocked(_))) => CurrentOrder::Pending,
                    _ => order,
                })
            }
            order => Ok(order),
        }
    }

    async fn ready(&self) -> Result<ServerTime, StoreError> {
        self.table.ready().await?;
        if !self.capabilities.remembers_closes {
            self.table.begun_closes().ready().await?;
        }

        let time = ServerTime::from(self.shop.ready().await?);
        *self.shop_time.lock() = Some(time);
        Ok(time)
    }
}

#[async_trait]
impl OrderCopies for RemoteStore {
    async fn load_copies(&self, ids: &[OrderId]) -> Result<Option<Reply<LoadedOrder>>, StoreError> {
        let Some(time) = *self.shop_time.lock() else {
            return Ok(None);
        };

        let copies = self.table.store().load(ids, None).await?;
        Ok(Some(Reply { time, ..copies }))
    }
}
