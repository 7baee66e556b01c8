//! The close protocol: query the payment gateway, close the trade there, query again, and only then close the order.
//!
//! An attempt takes at most three calls. [`next_step`] chooses the next call from the last response. It does no I/O, so
//! that the worker and the model checker in the tests run the same protocol.

use std::time::Duration;

use time::OffsetDateTime;

use crate::{
    CloseOutcome, Money, ParkReason, PaymentFacts, Prepay, Receipt, ReportedPayment, RetryReason, Trade, TradeState,
    is_transaction_id,
};

/// Last response of the payment gateway within an attempt.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum GatewayAnswer<'a> {
    /// No call has been made yet.
    Nothing,
    /// Response to a query.
    Trade {
        /// Trade as the gateway reports it.
        trade: &'a Trade,
        /// True if this attempt has already asked the gateway to close the trade.
        after_close: bool,
    },
    /// Response to a request to close the trade.
    Close {
        /// Outcome as the gateway reports it.
        outcome: CloseOutcome,
        /// Time of the query before the close, which found the trade unpaid.
        queried_at: OffsetDateTime,
    },
}

/// Next step of an attempt.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// Query the state of the trade.
    Query,
    /// Ask the gateway to close the trade.
    Close,
    /// End the attempt with this verdict.
    Conclude(Verdict),
}

/// Result of an attempt to find out if a trade was paid.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Verdict {
    /// The trade was not paid and can never be paid, as the gateway confirms.
    Unpaid,
    /// The gateway has no such trade, and that counts as proof: the shop never called the gateway, or the gateway has
    /// reported it twice, `not_found_gap` apart. If the trade appears nevertheless, a later query finds it.
    Absent {
        /// Time until which the trade may still appear.
        payable_until: OffsetDateTime,
    },
    /// The trade was paid, with the right amount.
    Paid(Receipt),
    /// The gateway has no such trade yet; query it again at this time.
    NotFoundYet(OffsetDateTime),
    /// The trade is still open; query it again later.
    Later {
        /// Earliest time of the next query.
        at: OffsetDateTime,
        /// Reason for the delay.
        why: RetryReason,
    },
    /// The order is deferred, because the gateway cannot be called now for any order. Contains the reason.
    Held(String),
    /// The response is inconclusive; query the trade again. Contains the reason.
    Unclear(String),
    /// An operator must decide.
    Person {
        /// Reason for parking the order.
        reason: ParkReason,
        /// Description of the problem.
        detail: String,
        /// Money that was received and cannot be credited to the order.
        money: Option<Box<ReportedPayment>>,
    },
}

impl Verdict {
    /// Returns a verdict that needs an operator but involves no money.
    #[must_use]
    pub fn needs_operator(reason: ParkReason, detail: String) -> Self {
        Self::Person {
            reason,
            detail,
            money: None,
        }
    }

    /// Alias of `needs_operator`, kept because downstream code may use it.
    #[doc(hidden)]
    #[must_use]
    pub fn person(reason: ParkReason, detail: String) -> Self {
        Self::needs_operator(reason, detail)
    }
}

/// Time limits of the close protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CloseRules {
    /// Minimum age at which a trade is closed at the gateway.
    pub min_close_age: Duration,
    /// Delay until the next query while the customer is paying. Gateways require at least five seconds.
    pub user_paying_wait: Duration,
    /// Minimum time between two responses "no such trade" before they count as proof.
    pub not_found_gap: Duration,
    /// Time for which a gateway must report "no such trade" for a trade that it had confirmed, before the order is
    /// parked for an operator. The delay allows for servers of the gateway that do not have the trade yet.
    pub denied_for: Duration,
    /// Time after its creation during which a trade that is missing at the gateway may still appear there, and
    /// after which a trade that the gateway cannot close has expired. A payment's own `payable_until` takes precedence.
    pub payable_for: Duration,
}

impl Default for CloseRules {
    fn default() -> Self {
        Self {
            min_close_age: Duration::ZERO,
            user_paying_wait: Duration::from_secs(5),
            not_found_gap: Duration::from_secs(30),
            denied_for: Duration::from_mins(5),
            payable_for: Duration::from_hours(24),
        }
    }
}

/// Returns the next step for an order past its deadline. Only an explicit confirmation by the gateway leads to
/// [`Verdict::Unpaid`]; a response that is not understood leads to [`Verdict::Unclear`].
#[must_use]
pub fn next_step(
    payment: &PaymentFacts,
    rules: &CloseRules,
    response: &GatewayAnswer<'_>,
    now: OffsetDateTime,
) -> Step {
    match response {
        GatewayAnswer::Nothing => Step::Query,
        GatewayAnswer::Trade { trade, after_close } => after_query(payment, rules, trade, *after_close, now),
        GatewayAnswer::Close { outcome, queried_at } => match outcome {
            // A response to a close proves nothing: even an accepted close may lose against a payment.
            CloseOutcome::Accepted | CloseOutcome::AlreadyClosed | CloseOutcome::AlreadyPaid => Step::Query,
            CloseOutcome::InProgress => Step::Conclude(user_paying(rules, now)),
            CloseOutcome::TooEarly => Step::Conclude(Verdict::Later {
                at: now + rules.min_close_age.max(rules.user_paying_wait),
                why: RetryReason::TooEarly,
            }),
            CloseOutcome::Unsupported => Step::Conclude(not_closable(payment, rules, *queried_at)),
            CloseOutcome::NotFound => unclear("the gateway found the trade for the query, but not for the close"),
        },
    }
}

fn after_query(
    payment: &PaymentFacts,
    rules: &CloseRules,
    trade: &Trade,
    after_close: bool,
    now: OffsetDateTime,
) -> Step {
    if let Some(discrepancy) = &trade.discrepancy {
        let has_money = matches!(trade.state, TradeState::Paid | TradeState::Refunded);
        let money = has_money.then(|| Box::new(trade.money()));
        return Step::Conclude(Verdict::Person {
            reason: ParkReason::PaymentMismatch,
            detail: discrepancy.clone(),
            money,
        });
    }

    match &trade.state {
        TradeState::Paid => paid(payment, trade),
        TradeState::Closed | TradeState::Revoked => Step::Conclude(Verdict::Unpaid),
        TradeState::Refunded => uncredited(
            trade,
            ParkReason::RefundedAtGateway,
            "the trade was paid, and some or all of it was refunded, but not by Overdue".to_owned(),
        ),
        TradeState::UserPaying => Step::Conclude(user_paying(rules, now)),
        TradeState::Authorized => Step::Conclude(Verdict::Later {
            at: now + rules.user_paying_wait,
            why: RetryReason::Authorized,
        }),
        TradeState::NotPaid | TradeState::Failed if after_close => {
            unclear("the gateway still reports the trade as unpaid after it was asked to close it")
        }
        TradeState::NotPaid | TradeState::Failed => {
            let at = payment.created_at + rules.min_close_age;
            if now < at {
                return Step::Conclude(Verdict::Later {
                    at,
                    why: RetryReason::TooEarly,
                });
            }

            Step::Close
        }
        TradeState::NotFound if after_close => unclear("the gateway has no such trade after it was asked to close it"),
        TradeState::NotFound => Step::Conclude(not_found(payment, rules, now)),
        TradeState::Unrecognized(name) => unclear(&format!("the gateway reports the unknown trade state {name:?}")),
    }
}

fn paid(payment: &PaymentFacts, trade: &Trade) -> Step {
    let (Some(transaction_id), Some(amount)) = (&trade.transaction_id, &trade.amount) else {
        return mismatch(
            trade,
            "the trade was paid, but the gateway gave no transaction ID or no amount".to_owned(),
        );
    };

    if !is_transaction_id(transaction_id) {
        let bytes = transaction_id.len();
        return mismatch(
            trade,
            format!("the trade was paid, but its transaction ID is invalid ({bytes} bytes)"),
        );
    }

    if trade.refunded_minor > 0 {
        let refunded = Money {
            minor: trade.refunded_minor,
            currency: amount.currency.clone(),
        }
        .readable();
        let detail = format!("the trade was paid, and {refunded} of it was refunded, but not by Overdue");
        return uncredited(trade, ParkReason::RefundedAtGateway, detail);
    }

    if payment.amount.currency.is_empty() {
        return mismatch(
            trade,
            format!("{} was paid for an order that was deleted", amount.readable()),
        );
    }

    if *amount != payment.amount {
        return mismatch(
            trade,
            format!(
                "{} was paid instead of {}",
                amount.readable(),
                payment.amount.readable()
            ),
        );
    }

    Step::Conclude(Verdict::Paid(Receipt {
        transaction_id: transaction_id.clone(),
        paid_at: trade.paid_at,
        amount: amount.clone(),
        combined: trade.combined,
    }))
}

fn mismatch(trade: &Trade, detail: String) -> Step {
    uncredited(trade, ParkReason::PaymentMismatch, detail)
}

/// Returns a verdict for an operator about money that was received and cannot be credited to the order.
fn uncredited(trade: &Trade, reason: ParkReason, detail: String) -> Step {
    Step::Conclude(Verdict::Person {
        reason,
        detail,
        money: Some(Box::new(trade.money())),
    })
}

/// Decides if "no such trade" counts as proof. That depends on the shop's own record: it may never have called the
/// gateway, its call may still be on its way, or the gateway may have confirmed the trade before.
fn not_found(payment: &PaymentFacts, rules: &CloseRules, now: OffsetDateTime) -> Verdict {
    let payable_until = payable_until(payment, rules);
    let is_missing_for = |time: Duration| payment.not_found_at.is_some_and(|at| now - at >= time);

    match payment.prepay {
        Prepay::None => Verdict::Absent { payable_until },
        Prepay::Attempted if is_missing_for(rules.not_found_gap) => Verdict::Absent { payable_until },
        Prepay::Attempted => Verdict::NotFoundYet(payment.not_found_at.unwrap_or(now) + rules.not_found_gap),
        Prepay::Created if is_missing_for(rules.denied_for) => Verdict::needs_operator(
            ParkReason::TradeMissing,
            "the gateway had confirmed the trade and now reports no such trade".to_owned(),
        ),
        Prepay::Created => Verdict::NotFoundYet(now + rules.not_found_gap),
    }
}

/// Decides about a trade that the gateway cannot close, and that has to expire instead. The trade is certainly unpaid
/// only if the query found it unpaid after its expiry. The current time proves nothing, because the customer may have
/// paid since the query.
fn not_closable(payment: &PaymentFacts, rules: &CloseRules, queried_at: OffsetDateTime) -> Verdict {
    let expires_at = payable_until(payment, rules);
    if queried_at >= expires_at {
        return Verdict::Unpaid;
    }

    Verdict::Later {
        at: expires_at,
        why: RetryReason::NotClosable,
    }
}

fn payable_until(payment: &PaymentFacts, rules: &CloseRules) -> OffsetDateTime {
    payment
        .payable_until
        .unwrap_or_else(|| payment.created_at + rules.payable_for)
}

fn user_paying(rules: &CloseRules, now: OffsetDateTime) -> Verdict {
    Verdict::Later {
        at: now + rules.user_paying_wait,
        why: RetryReason::UserPaying,
    }
}

fn unclear(reason: &str) -> Step {
    Step::Conclude(Verdict::Unclear(reason.to_owned()))
}

#[cfg(test)]
mod tests;
