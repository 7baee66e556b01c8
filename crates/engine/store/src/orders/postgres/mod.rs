//! Order store in PostgreSQL.
//!
//! | file or folder | topic |
//! | --- | --- |
//! | `load` | loading orders with their payments |
//! | `locks` | transactions that lock their orders |
//! | `settle` | closing orders, recording payments |
//! | `payments` | received payments, unpaid trades and unmatched money |
//! | `remote` | rows about orders in the shop's own tables or service |

mod early_timeouts;
mod load;
mod locks;
mod overdue;
mod payments;
mod ready;
pub mod remote;
mod settle;
mod uuid_spellings;

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use database::{Client, ServerTime};
use order::{Money, OrderId};
use trace::TraceParent;

use self::locks::{LOCK_ORDERS, LOCK_VIEW_STOCK, OrderLocks};
use self::payments::{
    cancelled_authorizations, early_queries, open_payments, received_payments, recovered_payments, trade_notes,
    unmatched_payments,
};
use self::settle::close::{self, ClosedBy};
use self::settle::{WITHHELD_PAYMENTS, pay};
use self::uuid_spellings::UuidSpellings;
use crate::StoreError;
use crate::orders::{
    Actor, CloseRequest, ClosedOrder, CurrentOrder, DirectClose, EarlyQuery, EarlyTimeout, ItemReply, LoadedOrder,
    Mismatch, Orders, OverduePage, PageRequest, Payment, PaymentOutcome, PaymentRecords, ReceivedPayment,
    StoreCapabilities, StoreResult, TimeoutRecords, TradeNote, UnmatchedPayment,
};
use crate::pause::PauseGate;
use crate::sql::DatabaseClock;

/// Order store in PostgreSQL: Overdue's own tables, or views over those of a shop.
#[derive(Clone)]
pub struct PostgresStore {
    client: Client,
    clock: DatabaseClock,
    locks: Arc<OrderLocks>,
    spellings: Arc<UuidSpellings>,
    pause_gate: PauseGate,
}

impl PostgresStore {
    /// Returns the order store of this database.
    #[must_use]
    pub fn new(client: Client) -> Self {
        Self::with_time_limit(client, locks::CALL_MAX)
    }

    /// As [`PostgresStore::new`], for a caller that does not retry. A change of orders fails with [`StoreError::Slow`]
    /// after this time instead of half a second.
    #[must_use]
    pub fn with_time_limit(client: Client, limit: Duration) -> Self {
        let clock = DatabaseClock::default();
        let locks = Arc::new(OrderLocks::new(client.clone(), clock.clone(), limit));

        Self {
            pause_gate: PauseGate::new(client.clone()),
            client,
            clock,
            locks,
            spellings: Arc::default(),
        }
    }

    /// Loads orders. `gateway` is where an order without a known payment is paid; `None` means the default gateway.
    pub async fn load(&self, ids: &[OrderId], gateway: Option<&str>) -> StoreResult<LoadedOrder> {
        let mut reply = load::load(&self.client, &self.clock, ids, gateway).await?;

        // The table may spell a UUID differently than the message does, so unknown IDs are loaded again in their other
        // spellings. A spelling that is found is remembered for the calls that change the order.
        let is_unknown = |id: &&OrderId| matches!(reply.items.get(*id), Some(ItemReply::Unknown));
        let mut candidates: Vec<(&OrderId, OrderId)> = Vec::new();
        for id in ids.iter().filter(is_unknown) {
            candidates.extend(id.other_spellings().into_iter().map(|spelling| (id, spelling)));
        }
        if candidates.is_empty() {
            return Ok(reply);
        }

        let spellings: HashSet<OrderId> = candidates.iter().map(|(_, spelling)| spelling.clone()).collect();
        let spellings: Vec<OrderId> = spellings.into_iter().collect();
        let found = load::load(&self.client, &self.clock, &spellings, gateway).await?;

        for (id, spelling) in candidates {
            if let Some(item) = found.items.get(&spelling).filter(|item| **item != ItemReply::Unknown) {
                reply.items.insert(id.clone(), item.clone());
                self.spellings.insert(id.clone(), spelling);
            }
        }

        Ok(reply)
    }

    /// Returns an ID as the table of orders spells it. The spelling differs only for a UUID, and is known only after
    /// the order was loaded.
    #[must_use]
    pub fn stored_id(&self, id: &OrderId) -> OrderId {
        self.spellings.stored_id(id)
    }

    /// Checks that orders can be loaded, and returns the database's time.
    ///
    /// # Errors
    /// As [`Orders::ready`].
    pub async fn ready_to_load(&self) -> Result<ServerTime, StoreError> {
        ready::ready_to_load(&self.client, &self.clock).await
    }

    /// Returns the reason why this user could not close or pay orders, such as a missing privilege. Changes nothing.
    pub async fn closing_problem(&self) -> Result<Option<String>, StoreError> {
        ready::closing_problem(&self.client).await
    }

    fn with_stored_id(&self, payment: &ReceivedPayment) -> ReceivedPayment {
        ReceivedPayment {
            id: payment.id.as_ref().map(|id| self.stored_id(id)),
            ..payment.clone()
        }
    }
}

/// Returns the statements that run for every order, by name. Tests examine their query plans.
#[must_use]
pub fn order_statements() -> [(&'static str, &'static str); 7] {
    [
        ("load", load::LOAD),
        ("lock", LOCK_ORDERS),
        ("lock_view_stock", LOCK_VIEW_STOCK),
        ("close", &close::CLOSE),
        ("pay", &pay::PAY),
        ("withheld_payments", WITHHELD_PAYMENTS),
        ("open_payments", open_payments::OPEN_PAYMENTS),
    ]
}

#[async_trait]
impl Orders for PostgresStore {
    fn capabilities(&self) -> StoreCapabilities<'_> {
        StoreCapabilities {
            direct_close: Some(self),
            pause_gate: Some(&self.pause_gate),
            ..StoreCapabilities::default()
        }
    }

    /// The orders have no copies, so this only reads.
    async fn sync(&self, ids: &[OrderId], gateway: Option<&str>) -> StoreResult<LoadedOrder> {
        self.load(ids, gateway).await
    }

    async fn current_order(&self, id: &OrderId) -> Result<CurrentOrder, StoreError> {
        Ok(self.load(std::slice::from_ref(id), None).await?.items.remove(id).into())
    }

    async fn close(
        &self,
        requests: &[CloseRequest],
        by: &Actor,
        trace: Option<&TraceParent>,
    ) -> StoreResult<ClosedOrder> {
        let run = async |requests: &[CloseRequest]| {
            let columns = close::columns(by, trace, ClosedBy::Overdue);
            let result = self
                .locks
                .run(requests, |request| &request.id, &close::CLOSE, columns)
                .await?;
            close::reply(result)
        };

        match self.spellings.translate(requests, |request| &mut request.id) {
            Some(translation) => Ok(translation.reply(run(&translation.items).await?)),
            None => run(requests).await,
        }
    }

    async fn pay(&self, payments: &[Payment], by: &Actor, trace: Option<&TraceParent>) -> StoreResult<PaymentOutcome> {
        let run = async |payments: &[Payment]| {
            let columns = pay::columns(by, trace);
            let result = self
                .locks
                .run(payments, |payment| &payment.id, &pay::PAY, columns)
                .await?;
            pay::reply(result)
        };

        match self.spellings.translate(payments, |payment| &mut payment.id) {
            Some(translation) => Ok(translation.reply(run(&translation.items).await?)),
            None => run(payments).await,
        }
    }

    async fn ready(&self) -> Result<ServerTime, StoreError> {
        ready::ready(&self.client, &self.clock, &self.locks).await
    }
}

#[async_trait]
impl DirectClose for PostgresStore {
    async fn close_due(&self, ids: &[OrderId], by: &Actor, trace: Option<&TraceParent>) -> StoreResult<ClosedOrder> {
        let run = async |ids: &[OrderId]| {
            let columns = close::columns_of(by, trace, ClosedBy::Overdue, |id| (id, None));
            close::reply(self.locks.run(ids, |id| id, &close::CLOSE, columns).await?)
        };

        match self.spellings.translate(ids, |id| id) {
            Some(translation) => Ok(translation.reply(run(&translation.items).await?)),
            None => run(ids).await,
        }
    }
}

#[async_trait]
impl PaymentRecords for PostgresStore {
    async fn receive_payments(&self, payments: &[ReceivedPayment], wait: Duration) -> Result<(), StoreError> {
        if payments.is_empty() {
            return Ok(());
        }

        let payments: Vec<_> = payments.iter().map(|payment| self.with_stored_id(payment)).collect();
        received_payments::record(&self.client, &payments, wait).await
    }

    async fn count_recovered(&self, payments: &[Payment]) -> Result<Vec<Money>, StoreError> {
        match self.spellings.translate(payments, |payment| &mut payment.id) {
            Some(translation) => recovered_payments::count(&self.client, &translation.items).await,
            None => recovered_payments::count(&self.client, payments).await,
        }
    }

    async fn record_trade_notes(&self, notes: &[TradeNote]) -> Result<(), StoreError> {
        if notes.is_empty() {
            return Ok(());
        }

        let notes = notes.iter().cloned().map(|note| TradeNote {
            id: self.spellings.stored_id(&note.id),
            ..note
        });
        trade_notes::record(&self.client, &notes.collect::<Vec<_>>()).await
    }

    async fn record_unmatched(&self, unmatched: &UnmatchedPayment) -> Result<bool, StoreError> {
        let unmatched = UnmatchedPayment {
            payment: self.with_stored_id(&unmatched.payment),
            ..unmatched.clone()
        };

        match unmatched.mismatch {
            Mismatch::AuthorizationCancelled => cancelled_authorizations::record(&self.client, &unmatched).await,
            _ => unmatched_payments::record(&self.client, &[unmatched]).await,
        }
    }

    async fn claim_open_payments(&self, orders_max: usize) -> Result<Vec<OrderId>, StoreError> {
        open_payments::ended_orders(&self.client, orders_max).await
    }

    async fn claim_early_queries(&self, gateway: &str, trades_max: usize) -> Result<Vec<EarlyQuery>, StoreError> {
        early_queries::claim(&self.client, gateway, trades_max).await
    }

    async fn store_found_payment(&self, payment: &ReceivedPayment) -> Result<Duration, StoreError> {
        early_queries::store_found(&self.client, &self.with_stored_id(payment)).await
    }

    async fn give_head_start(&self, found: &[ReceivedPayment]) -> Result<Vec<bool>, StoreError> {
        let found: Vec<_> = found.iter().map(|payment| self.with_stored_id(payment)).collect();
        early_queries::give_head_start(&self.client, &found).await
    }
}

#[async_trait]
impl TimeoutRecords for PostgresStore {
    async fn overdue(&self, page: &PageRequest) -> Result<Option<OverduePage>, StoreError> {
        overdue::page(&self.client, page).await.map(Some)
    }

    async fn backdated(&self, ids: &[OrderId]) -> Result<HashSet<OrderId>, StoreError> {
        overdue::backdated(&self.client, ids).await
    }

    async fn request_parking(&self, ids: &[OrderId]) -> Result<(), StoreError> {
        overdue::request_parking(&self.client, ids).await
    }

    async fn return_to_outbox(&self, timeouts: &[EarlyTimeout]) -> Result<ServerTime, StoreError> {
        early_timeouts::return_to_outbox(&self.client, &self.clock, timeouts).await
    }
}
