//! Finds orders that a hook has left both cancelled and paid. An order is read for as long as its call may change it.

use connector::Connector;
use order::OrderId;
use store::StoreError;
use store::orders::remote::HookCalls;

use crate::tables::store_error;

/// Number of calls that are reviewed at a time.
const CALLS_MAX: usize = 512;

/// Reviews the unfinished calls whose order has stopped waiting, and creates an entry for each conflict.
pub(super) async fn review_hook_calls(connector: &dyn Connector, calls: &HookCalls) -> Result<(), StoreError> {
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
