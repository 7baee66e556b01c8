//! Queries whether the merchant still has the money of a recorded payment.

use order::{Trade, TradeState};
use shop_types::GatewayName;
use store::money::group::{Funds, GroupPayment};

use crate::gateway::close_protocol::describe_trade;
use crate::gateway::gateway_client::{CallError, CallKind};
use crate::gateway::gateways::Gateways;

/// Queries the gateway's accounts in turn, because a paid trade keeps its gateway's name if the account changes.
pub(super) async fn query_funds(gateways: &Gateways, payment: &GroupPayment) -> Funds {
    let clients = gateways.clients_of(GatewayName(&payment.gateway).current());
    if clients.is_empty() && payment.is_queryable {
        return Funds::Unknown("this process lacks the gateway's settings".to_owned());
    }

    let trade_no = &payment.trade_no;
    let mut funds = Funds::Unqueried;
    for client in clients {
        if let Err(rule) = client.gateway.check_trade_no(trade_no) {
            return Funds::Unreported(rule);
        }

        let reference = client.gateway.payment_no(trade_no);
        let response = client.call(CallKind::Query, reference, client.gateway.query(trade_no));
        funds = match response.await.map(|trade| interpret(payment, &trade)) {
            // The account that has not responded may have the payment.
            Ok(Funds::Unreported(_)) if matches!(funds, Funds::Unknown(_)) => continue,
            Ok(doubtful @ (Funds::Unreported(_) | Funds::Unknown(_))) => doubtful,
            Ok(reported) => return reported,
            Err(CallError::Failed(error)) => Funds::Unknown(error.to_string()),
            Err(CallError::Unavailable(why)) => Funds::Unknown(why),
        };
    }
    funds
}

fn interpret(payment: &GroupPayment, trade: &Trade) -> Funds {
    let report = || format!("the gateway reports: {}", describe_trade(trade));
    let transactions = payment.transaction_id.as_ref().zip(trade.transaction_id.as_ref());
    if transactions.is_some_and(|(recorded, reported)| recorded != reported) {
        return Funds::Unreported(report());
    }

    match trade.state {
        TradeState::Paid | TradeState::Refunded => {}
        // Alipay reports a refunded trade as closed, and may omit the time of the payment that would prove it.
        TradeState::Closed | TradeState::Revoked if transactions.is_some() => return Funds::Reduced(None),
        TradeState::Closed | TradeState::Revoked | TradeState::NotFound => return Funds::Unreported(report()),
        _ => return Funds::Unknown(report()),
    }

    // A query at Alipay omits partial refunds.
    let refunded_minor = trade.refunded_minor.max(payment.refunded_minor);
    match (&trade.amount, &trade.discrepancy) {
        (Some(paid), _) if refunded_minor >= paid.minor.max(1) => Funds::Returned,
        (Some(paid), _) if refunded_minor > 0 => Funds::Reduced(Some(paid.minor - refunded_minor)),
        _ if refunded_minor > 0 || trade.state == TradeState::Refunded => Funds::Reduced(None),
        (_, Some(problem)) => Funds::Contested(problem.clone()),
        (_, None) => Funds::Intact,
    }
}

#[cfg(test)]
mod tests {
    use order::Money;

    use super::*;

    #[test]
    fn only_a_paid_trade_of_the_same_transaction_without_refunds_is_intact() {
        let unreported = |report: &str| Funds::Unreported(format!("the gateway reports: {report}"));

        for (state, transaction, queried, notified, expected) in [
            (TradeState::Paid, Some("t"), 0, 0, Funds::Intact),
            (TradeState::Paid, Some("t"), 0, 30, Funds::Reduced(Some(70))),
            (TradeState::Paid, Some("t"), 40, 30, Funds::Reduced(Some(60))),
            (TradeState::Refunded, Some("t"), 0, 0, Funds::Reduced(None)),
            (TradeState::Refunded, Some("t"), 100, 0, Funds::Returned),
            (TradeState::Closed, Some("t"), 0, 0, Funds::Reduced(None)),
            (TradeState::Closed, None, 0, 0, unreported("closed")),
            (TradeState::NotFound, None, 0, 0, unreported("no such trade")),
            (TradeState::Paid, Some("u"), 0, 0, unreported("paid, transaction u")),
        ] {
            let payment = GroupPayment {
                transaction_id: Some("t".into()),
                refunded_minor: notified,
                ..GroupPayment::default()
            };
            let trade = Trade {
                transaction_id: transaction.map(str::to_owned),
                amount: Some(Money {
                    minor: 100,
                    currency: "CNY".into(),
                }),
                refunded_minor: queried,
                ..Trade::in_state(state)
            };

            assert_eq!(interpret(&payment, &trade), expected, "{trade:?}");
        }
    }
}
