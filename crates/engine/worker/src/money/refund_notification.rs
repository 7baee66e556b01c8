//! Notifications about the end of a refund. They may be repeated in any order, and a refund may fail after it has
//! succeeded. So the gateway is queried if a notification contradicts a recorded success or reversal, or has no state.

use gateway_clients::{Refund, RefundRequest, RefundState};
use order::OrderId;
use store::StoreError;
use store::money::{OperatorReason, RefundProgress, RefundRecord, Refunds};

use crate::gateway::gateway_client::{CallError, GatewayClient};
use crate::gateway::refund_calls::query_refund;
use crate::metrics::WorkerMetrics;

/// Returns the progress to record for a notification about this refund, if any.
pub(super) async fn notified_progress(
    client: &GatewayClient,
    record: &RefundRecord,
    refund: &Refund,
) -> Option<RefundProgress> {
    let progress = progress_of(record, refund)?;
    let is_reversed = record.operator_reason() == Some(OperatorReason::RefundReversed);

    let is_current = match progress {
        RefundProgress::Succeeded(_) if is_reversed => is_success_confirmed(client, record).await,
        RefundProgress::Reversed => !is_success_confirmed(client, record).await,
        _ => true,
    };
    is_current.then_some(progress)
}

/// Queries a refund, and returns the progress to record if it has ended.
pub(super) async fn queried_progress(
    client: &GatewayClient,
    record: &RefundRecord,
) -> Result<Option<RefundProgress>, CallError> {
    let refund = query_recorded(client, record).await?;
    Ok(refund.and_then(|refund| progress_of(record, &refund)))
}

/// Queries a refund. Returns `None` if its record is too incomplete for that.
pub(super) async fn query_recorded(client: &GatewayClient, record: &RefundRecord) -> Result<Option<Refund>, CallError> {
    let Ok(order) = OrderId::new(&record.order_id) else {
        return Ok(None);
    };
    let (Some(transaction_id), Some(amount)) = (record.transaction_id.clone(), record.amount()) else {
        return Ok(None);
    };

    let request = RefundRequest {
        trade_no: record.trade_no.clone(),
        transaction_id,
        refund_no: record.refund_no.clone(),
        amount,
        reason: String::new(),
    };
    query_refund(client, &request, &order).await.map(Some)
}

/// Records the end of a refund, unless an earlier notification or query has done so.
pub(super) async fn record_progress(
    refunds: &Refunds,
    metrics: &WorkerMetrics,
    refund_no: &str,
    progress: &RefundProgress,
) -> Result<(), StoreError> {
    if refunds.record(refund_no, progress).await? {
        match progress.operator_problem() {
            Some(problem) => tracing::error!(refund = refund_no, problem, "a refund needs attention"),
            None => {
                metrics.refunds_arrived.inc();
            }
        }
    }
    Ok(())
}

fn progress_of(record: &RefundRecord, refund: &Refund) -> Option<RefundProgress> {
    record.refund()?;

    let problem = match &refund.state {
        RefundState::Succeeded => return Some(RefundProgress::Succeeded(refund.succeeded_at)),
        RefundState::Abnormal => "the gateway cannot complete it",
        RefundState::Closed => "the gateway has closed the refund without paying it",
        RefundState::Blocked(reason) => reason,
        RefundState::Processing | RefundState::NotFound | RefundState::Unrecognized(_) => return None,
    };

    Some(match record.times.succeeded_at {
        Some(_) => RefundProgress::Reversed,
        None => RefundProgress::Blocked(problem.to_owned()),
    })
}

/// Returns true if a query confirms that the refund has succeeded. A failed query returns false.
async fn is_success_confirmed(client: &GatewayClient, record: &RefundRecord) -> bool {
    matches!(
        queried_progress(client, record).await,
        Ok(Some(RefundProgress::Succeeded(_)))
    )
}
