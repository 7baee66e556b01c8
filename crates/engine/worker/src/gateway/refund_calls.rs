//! Calls to a gateway about refunds. A gateway identifies a refund by a number that Overdue chooses, in two formats:
//!
//! - The *current* number (`refund_no`) is derived from order, gateway and transaction.
//! - The *legacy* number (`legacy_refund_no`), of refunds from before schema 25, is derived from the order alone.
//!
//! Both are queried, because a database that was restored from a backup may lack a refund that the gateway has made.

use gateway_clients::{GatewayError, Refund, RefundRequest, RefundState, legacy_refund_no, refund_no};
use order::{OrderId, Trade, TradeState};
use shop_types::GatewayName;

use super::gateway_client::{CallError, CallKind, GatewayClient};

/// Requests a refund. The gateway returns the existing one if it knows the number.
pub(crate) async fn request_refund(
    client: &GatewayClient,
    request: &RefundRequest,
    order: &OrderId,
) -> Result<Refund, CallError> {
    if request.refund_no == legacy_refund_no(order) {
        return request_legacy(client, request, order).await;
    }
    request_one(client, request).await
}

/// Queries the refund of a payment whose trade shows one. It may be Overdue's under either number, or the shop's.
pub(crate) async fn query_shown_refund(
    client: &GatewayClient,
    request: &RefundRequest,
    order: &OrderId,
) -> Result<Refund, CallError> {
    let trade = client
        .call(
            CallKind::Query,
            &request.trade_no,
            client.gateway.query(&request.trade_no),
        )
        .await?;

    // Overdue refunds whole payments, so a refund that the trade shows can be Overdue's only if it is of the whole
    // amount, or of an amount that the gateway does not report, as with WeChat Pay.
    let is_whole_refunded = trade.refunded_minor > 0 && trade.refunded_minor >= request.amount.minor;
    let is_unknown_amount_refunded = trade.refunded_minor == 0 && trade.state == TradeState::Refunded;
    if is_whole_refunded || is_unknown_amount_refunded {
        // `query_refund` tries both numbers.
        let legacy = RefundRequest {
            refund_no: legacy_refund_no(order),
            ..request.clone()
        };
        let refund = query_refund(client, &legacy, order).await?;
        if exists_at_gateway(&refund) {
            return Ok(refund);
        }

        // The shop has returned all of it by hand.
        if trade.refunded_minor >= request.amount.minor {
            return Ok(Refund {
                state: RefundState::Succeeded,
                succeeded_at: None,
            });
        }
    }

    query_refund(client, request, order).await
}

/// Requests a refund under its legacy number. If another shop has used this number at the same account, the gateway
/// rejects it, and the current number is tried. The customer cannot be refunded twice, because each request is for the
/// whole payment. `Misconfigured` counts as a rejection, because it includes the codes for an invalid parameter.
async fn request_legacy(client: &GatewayClient, request: &RefundRequest, order: &OrderId) -> Result<Refund, CallError> {
    match request_one(client, request).await {
        Err(CallError::Failed(GatewayError::Rejected { .. } | GatewayError::Misconfigured(_))) => {
            request_one(client, &with_current_number(client, request, order)).await
        }
        response => response,
    }
}

/// Queries a refund under its current number, and then under the number in `request`, because `request_legacy` may have
/// used either. The current number comes first, because the legacy one may name the refund of another payment, and the
/// response of a shop's payment service does not show that.
pub(crate) async fn query_refund(
    client: &GatewayClient,
    request: &RefundRequest,
    order: &OrderId,
) -> Result<Refund, CallError> {
    let current = with_current_number(client, request, order);
    let refund = query(client, &current).await?;

    match refund.state {
        RefundState::NotFound if current.refund_no != request.refund_no => query(client, request).await,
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

    let legacy = RefundRequest {
        trade_no: trade_no.to_owned(),
        transaction_id: transaction_id.clone(),
        refund_no: legacy_refund_no(order),
        amount: amount.clone(),
        reason: String::new(),
    };
    Ok(exists_at_gateway(&query_refund(client, &legacy, order).await?))
}

fn exists_at_gateway(refund: &Refund) -> bool {
    matches!(
        refund.state,
        RefundState::Succeeded | RefundState::Processing | RefundState::Blocked(_)
    )
}

async fn request_one(client: &GatewayClient, request: &RefundRequest) -> Result<Refund, CallError> {
    client
        .call(CallKind::Refund, &request.refund_no, client.gateway.refund(request))
        .await
}

async fn query(client: &GatewayClient, request: &RefundRequest) -> Result<Refund, CallError> {
    client
        .call(
            CallKind::RefundQuery,
            &request.refund_no,
            client.gateway.query_refund(request),
        )
        .await
}

/// Returns a copy of the request with the current number.
fn with_current_number(client: &GatewayClient, request: &RefundRequest, order: &OrderId) -> RefundRequest {
    let refund_no = refund_no(order, GatewayName(&client.name).plain(), &request.transaction_id);
    RefundRequest {
        refund_no,
        ..request.clone()
    }
}
