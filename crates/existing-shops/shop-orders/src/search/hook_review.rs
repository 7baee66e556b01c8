//! Reports orders that a hook may have left half changed, and finds those that it has left both cancelled and paid. An
//! order is read for as long as its call may change it.

use connector::Connector;
use order::OrderId;
use store::StoreError;
use store::orders::remote::HookCalls;

use crate::tables::store_error;

/// Number of calls that are reviewed at a time.
const CALLS_MAX: usize = 512;

/// Creates an entry for each doubt about a call, and for each conflict of an unfinished call.
pub(super) async fn review_hook_calls(connector: &dyn Connector, calls: &HookCalls) -> Result<(), StoreError> {
    for doubt in calls.report_doubts(CALLS_MAX).await? {
        let (order, action, error) = (doubt.order_id, doubt.action, doubt.problem);
        tracing::error!(%order, action, error, "a call of the shop's hook may have left an order half changed");
    }

    let overtaken = calls.overtaken(CALLS_MAX).await?;
    if overtaken.is_empty() {
        return calls.prune().await;
    }

    let ids: Vec<OrderId> = overtaken.iter().map(|call| call.claim.id.clone()).collect();
    let (_, orders) = connector.load(&ids).await.map_err(store_error)?;

    for call in &overtaken {
        let Some(Ok(order)) = orders.get(&call.claim.id) else {
            continue;
        };
        let is_conflict = order.row.is_paid_and_cancelled || call.forbidden_status == Some(order.status);

        if is_conflict && calls.report_conflict(&call.claim).await? {
            tracing::error!(order = %order.id, "an order is both cancelled and paid after a call of the shop's hook");
        }
    }

    let expired = overtaken.iter().filter(|call| !call.is_held).map(|call| &call.claim.id);
    calls.end_review(&expired.collect::<Vec<_>>()).await?;
    calls.prune().await
}
