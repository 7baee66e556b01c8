//! Queries whether the merchant still has the money of a recorded payment.

use order::{Trade, TradeState};
use store::{OtherPayment, Refunds, gateway_of};

use crate::gateway::close_protocol::describe_trade;
use crate::gateway::gateway_client::{CallError, CallKind};
use crate::gateway::gateways::Gateways;

/// State of a payment's money at its gateway.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Funds {
    Intact,
    /// All of it was refunded.
    Returned,
    /// Some of it was refunded, and this is the rest. Without a reported amount, nothing may be left.
    Reduced(Option<i64>),
    /// The gateway reports this problem, such as a dispute.
    Contested(String),
    /// The gateway has not reported the payment, for this reason.
    Unknown(String),
}

impl Funds {
    pub(crate) fn is_unknown(&self) -> bool {
        matches!(self, Self::Unknown(_))
    }
}

/// Identifies the payment to query.
pub(crate) struct FundsQuery<'a> {
    pub(crate) gateway: &'a str,
    pub(crate) trade_no: &'a str,
    pub(crate) transaction_id: Option<&'a str>,
    /// Refunded part according to notifications, which a query at Alipay omits.
    pub(crate) refunded_minor: i64,
}

/// Queries another payment of an order. It counts as returned as soon as Overdue has a refund for it, and as intact if
/// no process queries its gateway. A full refund by the shop is stored as its outcome.
pub(crate) async fn query_other(refunds: &Refunds, gateways: &Gateways, payment: &OtherPayment) -> Funds {
    if payment.has_refund {
        return Funds::Returned;
    }
    if !payment.is_gateway_registered && gateways.clients_of(gateway_of(&payment.gateway)).is_empty() {
        return Funds::Intact;
    }

    let query = FundsQuery {
        gateway: &payment.gateway,
        trade_no: &payment.trade_no,
        transaction_id: Some(&payment.transaction_id),
        refunded_minor: payment.refunded_minor,
    };
    let funds = query.run(gateways).await;

    if funds == Funds::Returned
        && let Err(error) = refunds.follow_ups().note_returned(payment).await
    {
        tracing::warn!(%error, trade = payment.trade_no, "a refund by the shop cannot be recorded");
    }
    funds
}

impl FundsQuery<'_> {
    /// Queries the gateway's accounts in turn, because a paid trade keeps its gateway's name if the account changes.
    pub(crate) async fn run(&self, gateways: &Gateways) -> Funds {
        let mut funds = Funds::Unknown("this worker lacks the gateway's settings".to_owned());

        for client in gateways.clients_of(gateway_of(self.gateway)) {
            if let Err(rule) = client.gateway.check_trade_no(self.trade_no) {
                return Funds::Unknown(rule);
            }

            let reference = client.gateway.payment_no(self.trade_no);
            funds = match client
                .call(CallKind::Query, reference, client.gateway.query(self.trade_no))
                .await
            {
                Ok(trade) => self.interpret(&trade),
                Err(CallError::Failed(error)) => Funds::Unknown(error.to_string()),
                Err(CallError::Unavailable(why)) => Funds::Unknown(why),
            };
            if !funds.is_unknown() {
                break;
            }
        }
        funds
    }

    fn interpret(&self, trade: &Trade) -> Funds {
        let unknown = || Funds::Unknown(format!("the gateway reports: {}", describe_trade(trade)));
        let transactions = self.transaction_id.zip(trade.transaction_id.as_deref());
        if transactions.is_some_and(|(recorded, reported)| recorded != reported) {
            return unknown();
        }

        match trade.state {
            TradeState::Paid | TradeState::Refunded => {}
            // Alipay reports a refunded trade as closed, and may omit the time of the payment that would prove it.
            TradeState::Closed | TradeState::Revoked if transactions.is_some() => return Funds::Reduced(None),
            _ => return unknown(),
        }

        let refunded_minor = trade.refunded_minor.max(self.refunded_minor);
        match (&trade.amount, &trade.discrepancy) {
            (Some(paid), _) if refunded_minor >= paid.minor.max(1) => Funds::Returned,
            (Some(paid), _) if refunded_minor > 0 => Funds::Reduced(Some(paid.minor - refunded_minor)),
            _ if refunded_minor > 0 || trade.state == TradeState::Refunded => Funds::Reduced(None),
            (_, Some(problem)) => Funds::Contested(problem.clone()),
            (_, None) => Funds::Intact,
        }
    }
}

#[cfg(test)]
mod tests {
    use order::Money;

    use super::*;

    #[test]
    fn only_a_paid_trade_of_the_same_transaction_without_refunds_is_intact() {
        let unknown = |report: &str| Funds::Unknown(format!("the gateway reports: {report}"));

        for (state, transaction, queried, notified, expected) in [
            (TradeState::Paid, Some("t"), 0, 0, Funds::Intact),
            (TradeState::Paid, Some("t"), 0, 30, Funds::Reduced(Some(70))),
            (TradeState::Paid, Some("t"), 40, 30, Funds::Reduced(Some(60))),
            (TradeState::Refunded, Some("t"), 0, 0, Funds::Reduced(None)),
            (TradeState::Refunded, Some("t"), 100, 0, Funds::Returned),
            (TradeState::Closed, Some("t"), 0, 0, Funds::Reduced(None)),
            (TradeState::Closed, None, 0, 0, unknown("closed")),
            (TradeState::NotFound, None, 0, 0, unknown("no such trade")),
            (TradeState::Paid, Some("u"), 0, 0, unknown("paid, transaction u")),
        ] {
            let query = FundsQuery {
                gateway: "http",
                trade_no: "1",
                transaction_id: Some("t"),
                refunded_minor: notified,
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

            assert_eq!(query.interpret(&trade), expected, "{trade:?}");
        }
    }
}
