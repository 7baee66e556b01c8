//! Derives the state of an order's payment from the responses of gateways, and from the order's records.

use order::{PaymentState, RetryReason, Verdict};
use shop_types::ShopStatus;
use store::orders::LoadedOrder;
use store::orders::RecordedTrade;
use store::orders::order_checks::CheckedPayment;

use crate::gateway::trade_response::{TradeResponse, older_payment};

/// `Finding` is the state of an order's payment, with the reason if the state alone does not explain it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Finding {
    pub(super) payment: CheckedPayment,
    pub(super) problem: Option<String>,
}

impl From<CheckedPayment> for Finding {
    fn from(payment: CheckedPayment) -> Self {
        Self { payment, problem: None }
    }
}

impl Finding {
    pub(super) fn unknown(problem: impl Into<String>) -> Self {
        Self {
            payment: CheckedPayment::Unknown,
            problem: Some(problem.into()),
        }
    }

    pub(super) fn not_credited(problem: impl Into<String>) -> Self {
        Self {
            payment: CheckedPayment::NotCredited,
            problem: Some(problem.into()),
        }
    }

    /// Returns the finding for an order that needs no query.
    pub(super) fn without_query(order: &LoadedOrder) -> Option<Self> {
        if order.shop_status() == ShopStatus::Paid {
            Some(CheckedPayment::Paid.into())
        } else if order.facts.payments.is_empty() {
            Some(CheckedPayment::NoTrade.into())
        } else if order.facts.payable().next().is_none() {
            Some(CheckedPayment::Unpaid.into())
        } else {
            None
        }
    }

    /// Returns the finding for the responses about all open trades of an order.
    pub(super) fn of_responses(order: &LoadedOrder, responses: &[TradeResponse]) -> Self {
        responses
            .iter()
            .map(|response| Self::of_response(order, response))
            .max_by_key(|finding| finding.payment)
            .unwrap_or_else(|| Self::unknown("the gateway was not queried"))
    }

    fn of_response(order: &LoadedOrder, response: &TradeResponse) -> Self {
        let query = &response.query;

        match &response.verdict {
            Verdict::Paid(receipt) => {
                match older_payment(&query.id, order, &query.payment, receipt, query.queried_at) {
                    Some(older) => Self::not_credited(older.problem),
                    None => CheckedPayment::Paid.into(),
                }
            }
            Verdict::Person {
                money: Some(_), detail, ..
            } => Self::not_credited(detail),
            Verdict::Person { detail, .. } | Verdict::Held(detail) | Verdict::Unclear(detail) => Self::unknown(detail),
            Verdict::Later {
                why: RetryReason::UserPaying | RetryReason::Authorized,
                ..
            } => CheckedPayment::InProgress.into(),
            Verdict::NotFoundYet(_) if response.observed.is_expected => {
                Self::unknown("the gateway does not find a trade that it had confirmed")
            }
            Verdict::Unpaid | Verdict::Absent { .. } | Verdict::NotFoundYet(_) | Verdict::Later { .. } => {
                CheckedPayment::Unpaid.into()
            }
        }
    }

    /// Corrects the finding by the order's status and recorded payments, which may be newer than the query.
    pub(super) fn with_records(self, order: &LoadedOrder) -> Self {
        let mut received = order.trades.iter().filter(|trade| trade.transaction_id.is_some());
        let has_paid_trade = order
            .facts
            .payments
            .iter()
            .any(|trade| trade.state == PaymentState::Paid);

        match order.shop_status() {
            ShopStatus::Paid => CheckedPayment::Paid.into(),
            ShopStatus::Closed | ShopStatus::Cancelled => {
                if self.payment.has_money() || has_paid_trade || received.next().is_some() {
                    return Self::not_credited("the order has ended");
                }
                self
            }
            ShopStatus::Unclassified if has_paid_trade && !self.payment.has_money() => {
                Self::not_credited("the order meets no condition of the shop file")
            }
            ShopStatus::Pending | ShopStatus::Unclassified => {
                let is_open = |paid: &RecordedTrade| {
                    let mut trades = order.facts.payable();
                    trades.any(|trade| trade.gateway == paid.gateway && trade.trade_no == paid.trade_no)
                };
                if self.payment == CheckedPayment::Unpaid && received.any(is_open) {
                    return Self::unknown("the gateway has reported the trade both as paid and as unpaid");
                }
                self
            }
        }
    }
}
