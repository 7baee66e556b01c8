//! Notifications about the end of a refund. They may be repeated in any order, and a refund may fail after it has
//! succeeded. So the gateway is queried if a notification contradicts a recorded success or reversal.

use order::OrderId;
use payment::{Refund, RefundRequest, RefundState};
use store::{OperatorReason, RefundKind, RefundProgress, RefundRecord};

use crate::gateway::gateway_client::GatewayClient;
use crate::gateway::refund_calls::query_refund;

/// Returns the progress to record for a notification about this refund, if any.
pub(super) async fn notified_progress(
    client: &GatewayClient,
    record: &RefundRecord,
    refund: &Refund,
) -> Option<RefundProgress> {
    if record.kind != RefundKind::Refund {
        return None;
    }
    let is_reversed = record.operator_reason() == Some(OperatorReason::RefundReversed);

    match refund.state {
        RefundState::Succeeded if is_reversed && !is_success_confirmed(client, record).await => None,
        RefundState::Succeeded => Some(RefundProgress::Succeeded(refund.succeeded_at)),
        RefundState::Abnormal | RefundState::Closed if record.succeeded_at.is_some() => {
            (!is_success_confirmed(client, record).await).then_some(RefundProgress::Reversed)
        }
        RefundState::Abnormal => Some(RefundProgress::NeedsPerson("the gateway cannot complete it".to_owned())),
        RefundState::Closed => {
            Some(RefundProgress::NeedsPerson("the gateway has closed the refund without paying it".to_owned()))
        }
        _ => None,
    }
}

/// Returns false also if the query fails.
async fn is_success_confirmed(client: &GatewayClient, record: &RefundRecord) -> bool {
    let (Ok(order), Some(transaction_id), Some(amount)) =
        (OrderId::new(&record.order_id), record.transaction_id.clone(), record.amount())
    else {
        return false;
    };

    let (trade_no, refund_no) = (record.trade_no.clone(), record.refund_no.clone());
    let request = RefundRequest { trade_no, transaction_id, refund_no, amount, reason: String::new() };
    query_refund(client, &request, &order).await.is_ok_and(|refund| refund.state == RefundState::Succeeded)
}
