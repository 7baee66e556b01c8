//! Calls to a gateway about refunds. A refund has one of two numbers: its own, which follows from order and
//! transaction, or the earlier number, which follows from the order alone. Both are tried, because a refund keeps the
//! number under which it was requested, and a restored database may lack that refund.

use order::{OrderId, Trade, TradeState};
use payment::{GatewayFault, Refund, RefundRequest, RefundState, earlier_refund_no, refund_no};
use store::gateway_of;

use super::gateway_client::{CallError, CallKind, GatewayClient};

/// Requests a refund. If it exists already, also under the earlier number, the gateway returns the existing one.
pub(crate) async fn request_refund(
    client: &GatewayClient,
    request: &RefundRequest,
    order: &OrderId,
) -> Result<Refund, CallError> {
    let earlier = RefundRequest { refund_no: earlier_refund_no(order), ..request.clone() };
    if earlier.refund_no == request.refund_no {
        return request_earlier(client, request, order).await;
    }
    let trade = client.call(CallKind::Query, &request.trade_no, client.gateway.query(&request.trade_no)).await?;
    // A part may have been returned by hand.
    let is_whole = trade.refunded_minor == 0 || trade.refunded_minor >= request.amount.minor;
    if is_whole && (trade.state == TradeState::Refunded || trade.refunded_minor > 0) {
        let refund = query_refund(client, &earlier, order).await?;
        if is_made(&refund) {
            return Ok(refund);
        }
        // The shop has returned all of it by hand.
        if trade.refunded_minor >= request.amount.minor {
            return Ok(Refund { state: RefundState::Succeeded, succeeded_at: None });
        }
    }
    request_one(client, request).await
}

/// Requests a refund under its earlier number. If another shop has used this number at the same account, the gateway
/// refuses it, and the refund gets a number of its own. Both together could not succeed, because each is for the whole
/// payment.
async fn request_earlier(
    client: &GatewayClient,
    request: &RefundRequest,
    order: &OrderId,
) -> Result<Refund, CallError> {
    match request_one(client, request).await {
        Err(CallError::Fault(GatewayFault::Rejected { .. } | GatewayFault::Misconfigured(_))) => {
            request_one(client, &with_own_number(client, request, order)).await
        }
        answer => answer,
    }
}

/// Queries a refund, which may have got a number of its own when it was requested. That number is queried first,
/// because a payment service does not report which payment a refund belongs to.
pub(crate) async fn query_refund(
    client: &GatewayClient,
    request: &RefundRequest,
    order: &OrderId,
) -> Result<Refund, CallError> {
    let own = with_own_number(client, request, order);
    let refund = query(client, &own).await?;
    match refund.state {
        RefundState::NotFound if own.refund_no != request.refund_no => query(client, request).await,
        _ => Ok(refund),
    }
}

/// Returns true if Overdue has refunded this trade. A database that was restored from a backup may lack the refund.
pub(crate) async fn is_refunded_by_overdue(
    client: &GatewayClient,
    order: &OrderId,
    trade_no: &str,
    trade: &Trade,
) -> Result<bool, CallError> {
    let (TradeState::Refunded, Some(transaction_id), Some(amount)) =
        (&trade.state, &trade.transaction_id, &trade.amount)
    else {
        return Ok(false);
    };
    let earlier = RefundRequest {
        trade_no: trade_no.to_owned(),
        transaction_id: transaction_id.clone(),
        refund_no: earlier_refund_no(order),
        amount: amount.clone(),
        reason: String::new(),
    };
    Ok(is_made(&query_refund(client, &earlier, order).await?))
}

fn is_made(refund: &Refund) -> bool {
    matches!(refund.state, RefundState::Succeeded | RefundState::Processing)
}

async fn request_one(client: &GatewayClient, request: &RefundRequest) -> Result<Refund, CallError> {
    client.call(CallKind::Refund, &request.refund_no, client.gateway.refund(request)).await
}

async fn query(client: &GatewayClient, request: &RefundRequest) -> Result<Refund, CallError> {
    client.call(CallKind::RefundQuery, &request.refund_no, client.gateway.query_refund(request)).await
}

/// Returns the request with the number that follows from order and transaction.
fn with_own_number(client: &GatewayClient, request: &RefundRequest, order: &OrderId) -> RefundRequest {
    let refund_no = refund_no(order, gateway_of(&client.name), &request.transaction_id);
    RefundRequest { refund_no, ..request.clone() }
}
