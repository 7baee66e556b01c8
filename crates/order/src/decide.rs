//! Decides what happens to a due order, from its status, its deadline and the reports of its gateways. The worker
//! executes the decision. Start with `decide`.

use time::OffsetDateTime;

use crate::{Deadline, OrderStatus, ParkReason, PaymentFacts, PaymentState, Receipt, RetryReason, Verdict};

/// An order as stored in the database, reduced to the facts that [`decide`] needs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OrderFacts {
    /// Status of the order.
    pub status: OrderStatus,
    /// Payment deadline, which may have been extended since the message was sent.
    pub deadline: Deadline,
    /// Attempts to pay the order at payment gateways. If there are none, the status alone decides if it was paid.
    pub payments: Vec<PaymentFacts>,
}

impl OrderFacts {
    /// Returns the payments that may still bring in money. A pending order closes only when none is left. If the order
    /// has ended already, their trades still have to be closed at their gateways.
    pub fn payable(&self) -> impl Iterator<Item = &PaymentFacts> {
        let pending = self.status == OrderStatus::Pending;
        // A pending order with a payment in state `paid` contradicts itself, so its gateway is queried again.
        self.payments.iter().filter(move |payment| match payment.state {
            PaymentState::Open => true,
            PaymentState::Paid => pending,
            PaymentState::Closed => false,
        })
    }
}

/// Result of querying a payment at its gateway.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct GatewayReport<'a> {
    /// Payment as it was when the gateway was queried.
    pub payment: &'a PaymentFacts,
    /// Conclusion from the gateway's responses.
    pub verdict: &'a Verdict,
}

/// Action that an order needs now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Decision<'a> {
    /// Nothing: the order has ended with this status, and none of its payments needs attention.
    Nothing(OrderStatus),
    /// Wait until this deadline, then decide again.
    Wait(Deadline),
    /// Query the gateways of these payments, then decide again with the results.
    Ask(Vec<&'a PaymentFacts>),
    /// Close the order: it is pending, past this deadline and certainly unpaid.
    Close(Deadline),
    /// Record this payment. The order becomes paid. If it has ended already, the money is refunded, unless the order
    /// accepts late payments and can be revived.
    Pay(&'a PaymentFacts, &'a Receipt),
    /// Defer the order, because a gateway cannot be called now for any order. Contains the reason.
    Hold(&'a str),
    /// Query a gateway again later, because its last response was not conclusive.
    Retry(Retry),
    /// Park the order for an operator.
    Park {
        /// Reason for parking the order.
        reason: ParkReason,
        /// Description of the problem.
        detail: String,
    },
    /// Handle the order as unknown: the database has no such order (yet).
    Unknown,
}

/// Terms of the next query of an order's payments.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Retry {
    /// Earliest time of the next query. `None` means after the usual back-off.
    pub at: Option<OffsetDateTime>,
    /// True if the last query counts as an attempt. The number of attempts is limited.
    pub counts: bool,
    /// Reason for the retry.
    pub why: RetryReason,
}

/// Returns the action that an order needs now. `order` is `None` if the database has no such order, `reports` holds the
/// results of querying its gateways, and `now` is the database's current time.
///
/// The message that named the order has no influence, so early, stale, duplicate and forged messages do no harm.
#[must_use]
pub fn decide<'a>(order: Option<&'a OrderFacts>, reports: &[GatewayReport<'a>], now: OffsetDateTime) -> Decision<'a> {
    let Some(order) = order else { return Decision::Unknown };

    // Money that was received is never ignored, even if the order has ended meanwhile.
    if let Some((payment, receipt)) = reports.iter().find_map(paid) {
        return Decision::Pay(payment, receipt);
    }

    let pending = order.status == OrderStatus::Pending;
    if pending && !order.deadline.is_past(now) {
        return Decision::Wait(order.deadline);
    }

    let was_queried = |payment: &PaymentFacts| reports.iter().any(|report| report.payment.is_of_trade(payment));
    let unqueried: Vec<&PaymentFacts> = order.payable().filter(|payment| !was_queried(payment)).collect();
    if !unqueried.is_empty() {
        return Decision::Ask(unqueried);
    }

    if let Some(decision) = unsettled(reports, pending) {
        return decision;
    }

    match order.status {
        // An order that costs nothing cannot be paid, so "not paid" is no reason to close it.
        OrderStatus::Pending if order.payments.iter().any(|payment| payment.amount.minor <= 0) => {
            let detail = "the order is to be paid at a gateway, but its amount is 0 or less".to_owned();
            Decision::Park {
                reason: ParkReason::NothingToPay,
                detail,
            }
        }
        OrderStatus::Pending => Decision::Close(order.deadline),
        status => Decision::Nothing(status),
    }
}

fn paid<'a>(report: &GatewayReport<'a>) -> Option<(&'a PaymentFacts, &'a Receipt)> {
    match report.verdict {
        Verdict::Paid(receipt) => Some((report.payment, receipt)),
        _ => None,
    }
}

/// Returns the action that keeps an unpaid order open, or `None` if all of its payments are permanently closed. If the
/// reports differ, parking comes first, then deferring, then a retry.
fn unsettled<'a>(reports: &[GatewayReport<'a>], pending: bool) -> Option<Decision<'a>> {
    let mut retry: Option<Retry> = None;
    let mut deferral = None;

    for GatewayReport { verdict, .. } in reports {
        let next = match verdict {
            Verdict::Person { reason, detail, .. } if pending => {
                return Some(Decision::Park {
                    reason: *reason,
                    detail: detail.clone(),
                });
            }
            // An order that has ended does not wait for an operator: money that was received is on record in `refunds`.
            Verdict::Person { .. } | Verdict::Unpaid | Verdict::Absent { .. } | Verdict::Paid(_) => continue,
            Verdict::Held(why) => {
                deferral = deferral.or(Some(Decision::Hold(why)));
                continue;
            }
            Verdict::NotFoundYet(at) => Retry {
                at: Some(*at),
                counts: true,
                why: RetryReason::NotFoundYet,
            },
            Verdict::Later { at, why } => Retry {
                at: Some(*at),
                counts: false,
                why: why.clone(),
            },
            Verdict::Unclear(why) => Retry {
                at: None,
                counts: true,
                why: RetryReason::Unclear(why.clone()),
            },
        };

        if retry.as_ref().is_none_or(|current| takes_precedence(&next, current)) {
            retry = Some(next);
        }
    }

    deferral.or(retry.map(Decision::Retry))
}

/// Compares the retries of two payments: the later time wins, and the usual back-off (`at: None`) wins over any time.
fn takes_precedence(next: &Retry, current: &Retry) -> bool {
    match (next.at, current.at) {
        (_, None) => false,
        (None, Some(_)) => true,
        (Some(next_at), Some(current_at)) => next_at > current_at,
    }
}

#[cfg(test)]
mod tests;
