//! Limits a reconciliation to the orders of this demo. A reused database also has those of earlier demos, whose
//! payments were deleted with their simulators.

use std::collections::HashMap;
use std::sync::Arc;

use async_trait::async_trait;
use demo::OrderIds;
use gateway_statements::Period;
use reconcile::{
    CreationRange, Handling, ListedOrder, OrderPage, OrderSource, ReconcileError, RecordedRefund, Records,
    StoredRecords, Subject,
};
use support::bilingual::Bilingual;

/// Orders and records of one demo.
pub(super) struct OwnOrders<'a> {
    pub(super) ids: &'a OrderIds,
    pub(super) orders: Arc<dyn OrderSource>,
    pub(super) records: StoredRecords,
}

#[async_trait]
impl OrderSource for OwnOrders<'_> {
    async fn page(&self, range: CreationRange, position: Option<&str>) -> Result<OrderPage, ReconcileError> {
        let mut page = self.orders.page(range, position).await?;

        page.orders.retain(|order| self.ids.contains(&order.id));
        page.unreadable.retain(|(id, _)| self.ids.contains(id));
        Ok(page)
    }

    async fn current(&self, ids: &[String]) -> Result<Vec<ListedOrder>, ReconcileError> {
        self.orders.current(ids).await
    }

    async fn omissions(&self, period: Period) -> Result<Vec<Bilingual>, ReconcileError> {
        self.orders.omissions(period).await
    }
}

#[async_trait]
impl Records for OwnOrders<'_> {
    async fn refunds(&self, period: Period, after: Option<&str>) -> Result<Vec<RecordedRefund>, ReconcileError> {
        let is_own = |refund: &RecordedRefund| self.ids.contains(&refund.order_id);
        let mut page = self.records.refunds(period, after).await?;

        // An empty page would end the list.
        while let Some(last) = page.last()
            && !page.iter().any(is_own)
        {
            page = self.records.refunds(period, Some(&last.refund_no)).await?;
        }

        page.retain(is_own);
        Ok(page)
    }

    async fn handling(&self, subjects: &[Subject]) -> Result<HashMap<Subject, Handling>, ReconcileError> {
        self.records.handling(subjects).await
    }
}
