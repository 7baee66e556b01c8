//! Records about the payments and timeouts of remote orders. Most calls need only Overdue's own database.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use database::ServerTime;
use order::{Money, OrderId};
use store::StoreError;
use store::orders::{
    EarlyQuery, EarlyTimeout, Mismatch, OverduePage, PageRequest, Payment, PaymentRecords, ReceivedPayment,
    TimeoutRecords, TradeNote, UnmatchedPayment,
};

use super::RemoteStore;

#[async_trait]
impl PaymentRecords for RemoteStore {
    async fn receive_payments(&self, payments: &[ReceivedPayment], wait: Duration) -> Result<(), StoreError> {
        self.table.store().receive_payments(payments, wait).await
    }

    async fn count_recovered(&self, payments: &[Payment]) -> Result<Vec<Money>, StoreError> {
        self.table.store().count_recovered(payments).await
    }

    async fn record_trade_notes(&self, notes: &[TradeNote]) -> Result<(), StoreError> {
        self.table.store().record_trade_notes(notes).await?;
        Arc::clone(&self.shop).forward_trade_notes(notes);
        Ok(())
    }

    async fn record_unmatched(&self, unmatched: &UnmatchedPayment) -> Result<bool, StoreError> {
        let payment = &unmatched.payment;
        let may_be_recorded = match unmatched.mismatch {
            Mismatch::Invalid => true,
            // Staff may have refunded a listed payment before the shop's callback recorded it.
            Mismatch::Refunded => !self.table.has_open_entry(&payment.gateway, &payment.trade_no).await?,
            _ => false,
        };

        // After any other error, an operator decides.
        if may_be_recorded
            && let Err(error) = self.record_if_shop_has(payment).await
            && error.concerns_all_orders()
        {
            return Err(error);
        }

        self.table.store().record_unmatched(unmatched).await
    }

    async fn claim_open_payments(&self, orders_max: usize) -> Result<Vec<OrderId>, StoreError> {
        let mut found = self.table.store().claim_open_payments(orders_max).await?;
        // The sweep syncs every order that is returned here, so missed orders are added to get them synced too.
        found.extend(self.missed.next(&self.table, orders_max / 4).await?);
        Ok(found)
    }

    async fn claim_early_queries(&self, gateway: &str, trades_max: usize) -> Result<Vec<EarlyQuery>, StoreError> {
        self.table.store().claim_early_queries(gateway, trades_max).await
    }

    async fn store_found_payment(&self, payment: &ReceivedPayment) -> Result<Duration, StoreError> {
        self.table.store().store_found_payment(payment).await
    }

    async fn give_head_start(&self, found: &[ReceivedPayment]) -> Result<Vec<bool>, StoreError> {
        self.table.store().give_head_start(found).await
    }
}

#[async_trait]
impl TimeoutRecords for RemoteStore {
    async fn overdue(&self, page: &PageRequest) -> Result<Option<OverduePage>, StoreError> {
        if !self.capabilities.remembers_closes && page.after.is_none() {
            self.table.begun_closes().finish_ended().await?;
        }

        let Some(OverduePage { ids, next }) = self.shop.overdue(page).await? else {
            return Ok(None);
        };

        // A service lists orders that stay open by design in every round, and each would be loaded again.
        Ok(Some(OverduePage {
            ids: self.table.without_waiting(ids, page.grace).await?,
            next,
        }))
    }

    async fn backdated(&self, ids: &[OrderId]) -> Result<HashSet<OrderId>, StoreError> {
        self.table.store().backdated(ids).await
    }

    async fn request_parking(&self, ids: &[OrderId]) -> Result<(), StoreError> {
        self.table.store().request_parking(ids).await
    }

    async fn return_to_outbox(&self, timeouts: &[EarlyTimeout]) -> Result<ServerTime, StoreError> {
        self.table.store().return_to_outbox(timeouts).await
    }
}
