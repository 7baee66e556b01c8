//! Comparisons of a notified trade with the records of its order.

use std::time::Duration;

use gateway_clients::NotifiedTrade;
use order::{OrderId, PaymentFacts, PaymentState, Trade, TradeState};
use shop_types::GatewayName;
use store::orders::{Mismatch, ReceivedPayment};
use time::OffsetDateTime;

use crate::gateway::gateway_client::GatewayClient;

/// Time after a payment during which a notification may be the first about it. Later ones report something else, such
/// as a partial refund or the end of the time for refunds, up to a year after the payment. By then the order may have
/// been deleted.
const FIRST_NOTIFICATION_MAX: Duration = Duration::from_hours(48);

/// Returns true if the trade was paid, even if it was refunded since.
pub(super) fn has_money(trade: &Trade) -> bool {
    matches!(trade.state, TradeState::Paid | TradeState::Refunded)
}

/// Returns the payment that a notification reports.
pub(super) fn received(client: &GatewayClient, id: Option<OrderId>, notified: &NotifiedTrade) -> ReceivedPayment {
    ReceivedPayment {
        id,
        gateway: client.name.clone(),
        trade_no: notified.trade_no.clone(),
        money: notified.trade.money(),
        other_ids: Vec::new(),
    }
}

/// Returns the reason why a payment needs no action if no order waits for it: it was refunded in full, or its trade is
/// unknown and so old that its record may have been deleted.
pub(super) fn past_payment(trade: &Trade, is_recorded: bool) -> Option<Mismatch> {
    if trade.money().is_returned() {
        return Some(Mismatch::Returned);
    }
    (!is_recorded && is_old(trade)).then_some(Mismatch::Outdated)
}

/// Returns true if the trade was paid so long ago that this cannot be the first notification about it.
fn is_old(trade: &Trade) -> bool {
    trade
        .paid_at
        .is_some_and(|at| OffsetDateTime::now_utc() - at > FIRST_NOTIFICATION_MAX)
}

/// Returns true if the trade was recorded as paid before its account was replaced. Its payment keeps the name that the
/// gateway had then.
pub(super) fn is_recorded_before_change(payments: &[PaymentFacts], gateway: &str, trade_no: &str) -> bool {
    let original_name = GatewayName(gateway).current();
    if original_name == gateway {
        return false;
    }

    let of_trade = || payments.iter().filter(|payment| payment.trade_no == trade_no);
    let is_under_new_name = of_trade().any(|payment| payment.gateway == gateway);
    let is_paid_under_original_name =
        of_trade().any(|payment| payment.gateway == original_name && payment.state == PaymentState::Paid);

    is_paid_under_original_name && !is_under_new_name
}

/// Returns the payment, with its amount, that the order expects from this trade. If the order has only another trade at
/// this gateway, the same amount is expected, because the shop may have recorded just one of its trades. An error
/// explains why the order expects no payment there.
pub(super) fn expected_payment(
    payments: &[PaymentFacts],
    gateway: &str,
    trade_no: &str,
) -> Result<PaymentFacts, String> {
    let at_gateway = || payments.iter().filter(|payment| payment.gateway == gateway);
    if let Some(payment) = at_gateway().find(|payment| payment.trade_no == trade_no) {
        return Ok(payment.clone());
    }

    // The shop may have started to use another account a little later than Overdue, or earlier.
    let at_other_account = payments
        .iter()
        .filter(|payment| GatewayName(&payment.gateway).current() == GatewayName(gateway).current());
    let Some(similar) = at_gateway().chain(at_other_account).next() else {
        return Err(match payments.first() {
            Some(payment) => format!("the order is to be paid at {}, not at {gateway}", payment.gateway),
            None => "the order is not to be paid at a gateway".to_owned(),
        });
    };

    Ok(PaymentFacts {
        gateway: gateway.to_owned(),
        trade_no: trade_no.to_owned(),
        state: PaymentState::Open,
        ..similar.clone()
    })
}
