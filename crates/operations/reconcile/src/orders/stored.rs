//! Orders in Overdue's database.

use async_trait::async_trait;
use database::Client;
use gateway_statements::Period;
use store::orders::history::OrderHistory;
use support::bilingual::Bilingual;
use support::both;

use super::conversion::of_records;
use crate::error::ReconcileError;
use crate::inputs::{CreationRange, ListedOrder, OrderPage, OrderSource};

/// Orders in Overdue's tables, or in views over the shop's own.
pub struct StoredOrders {
    history: OrderHistory,
}

impl StoredOrders {
    /// Returns the orders in this database.
    #[must_use]
    pub fn new(client: &Client) -> Self {
        Self {
            history: OrderHistory::new(client),
        }
    }

    async fn read(&self, ids: &[String]) -> Result<OrderPage, ReconcileError> {
        let mut records = self.history.read(ids).await?;

        // Pruning leaves the orders of a view without their attempts, so the default gateway may be the wrong one.
        if let Some(pruned_before) = self.history.pruned_before().await? {
            for record in &mut records {
                let ended_at = record.paid_at.or(record.deadline);
                record
                    .default_gateway
                    .take_if(|_| ended_at.is_some_and(|at| at < pruned_before));
            }
        }

        Ok(of_records(records))
    }
}

#[async_trait]
impl OrderSource for StoredOrders {
    async fn page(&self, range: CreationRange, position: Option<&str>) -> Result<OrderPage, ReconcileError> {
        let page = self.history.page(range, position.unwrap_or_default()).await?;

        Ok(OrderPage {
            next: page.next,
            ..self.read(&page.ids).await?
        })
    }

    async fn current(&self, ids: &[String]) -> Result<Vec<ListedOrder>, ReconcileError> {
        let ids = self.history.linked(ids).await?;
        Ok(self.read(&ids).await?.orders)
    }

    async fn omissions(&self, period: Period) -> Result<Vec<Bilingual>, ReconcileError> {
        pruning_omissions(&self.history, period, both!("the records", "记录")).await
    }
}

/// Returns a sentence about the loss of these `records`, if pruning has reached the period.
pub(super) async fn pruning_omissions(
    history: &OrderHistory,
    period: Period,
    records: Bilingual,
) -> Result<Vec<Bilingual>, ReconcileError> {
    let Some(before) = history.pruned_before().await?.filter(|before| *before > period.since) else {
        return Ok(Vec::new());
    };

    let day = before.to_offset(period.since.offset()).date();
    let start = both!("Overdue has deleted ", "对于 {day} 及之前结束的订单，Overdue 已删除其");
    let end = both!(
        " of orders that ended up to {day}, so their payments may appear as unknown",
        "，因此这些订单的付款可能显示为交易号未知",
    );

    Ok(vec![start + records + end])
}
