//! The decision about a due order (step 5 of its path), from its status, its deadline and the reports of its gateways.
//! The worker carries it out. Begin with `decide`.

use time::OffsetDateTime;

use crate::{Deadline, OrderStatus, ParkReason, PaymentFacts, PaymentState, Receipt, RetryReason, Verdict};

/// An order as the database has it, reduced to the facts that [`decide`] needs.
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
    /// Wait, because a gateway cannot be called now, for any order; the text gives the reason.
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
    unsettled(reports, pending).unwrap_or(match order.status {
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
    })
}

fn paid<'a>(report: &GatewayReport<'a>) -> Option<(&'a PaymentFacts, &'a Receipt)> {
    match report.verdict {
        Verdict::Paid(receipt) => Some((report.payment, receipt)),
        _ => None,
    }
}

/// Returns the action that keeps an unpaid order open, or `None` if all of its payments are closed for good. If the
/// reports differ, parking comes first, then holding, then a retry.
fn unsettled<'a>(reports: &[GatewayReport<'a>], pending: bool) -> Option<Decision<'a>> {
    let mut retry: Option<Retry> = None;
    let mut hold = None;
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
                hold = hold.or(Some(Decision::Hold(why)));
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
        // If several payments need a retry, the latest time wins, and the usual back-off (`at: None`) wins over any
        // time.
        retry = match retry {
            Some(latest) if latest.at.is_none() || (next.at.is_some() && latest.at >= next.at) => Some(latest),
            _ => Some(next),
        };
    }
    hold.or(retry.map(Decision::Retry))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::{Money, Prepay};

    const DEADLINE: &str = "2026-11-22T08:30:00Z";

    fn deadline() -> Deadline {
        DEADLINE.parse().unwrap()
    }

    fn order(status: OrderStatus) -> OrderFacts {
        OrderFacts {
            status,
            deadline: deadline(),
            payments: Vec::new(),
        }
    }

    fn payment(trade_no: &str, state: PaymentState) -> PaymentFacts {
        PaymentFacts {
            gateway: "wechat".to_owned(),
            trade_no: trade_no.to_owned(),
            amount: Money {
                minor: 1999,
                currency: "CNY".to_owned(),
            },
            prepay: Prepay::Created,
            created_at: deadline().instant() - Duration::from_mins(30),
            not_found_at: None,
            payable_until: None,
            state,
        }
    }

    fn with_payment(status: OrderStatus, state: PaymentState) -> OrderFacts {
        OrderFacts {
            payments: vec![payment("842317", state)],
            ..order(status)
        }
    }

    fn paid() -> Verdict {
        let amount = Money {
            minor: 1999,
            currency: "CNY".to_owned(),
        };
        Verdict::Paid(Receipt {
            transaction_id: "4200".to_owned(),
            paid_at: None,
            amount,
            combined: false,
        })
    }

    fn absent() -> Verdict {
        Verdict::Absent {
            payable_until: deadline().instant() + Duration::from_hours(24),
        }
    }

    /// Returns every verdict that does not prove that the trade is closed for good.
    fn inconclusive() -> Vec<Verdict> {
        let at = deadline().instant() + Duration::from_mins(1);
        vec![
            Verdict::NotFoundYet(at),
            Verdict::Later {
                at,
                why: RetryReason::UserPaying,
            },
            Verdict::Held("wrong key".to_owned()),
            Verdict::Unclear("timeout".to_owned()),
            Verdict::needs_operator(ParkReason::PaymentMismatch, String::new()),
        ]
    }

    /// Returns the decision just after the deadline, with one verdict per payment of the order.
    fn decided<'a>(order: &'a OrderFacts, verdicts: &'a [Verdict]) -> Decision<'a> {
        let reports: Vec<GatewayReport<'a>> = order
            .payments
            .iter()
            .zip(verdicts)
            .map(|(payment, verdict)| GatewayReport { payment, verdict })
            .collect();
        decide(Some(order), &reports, deadline().instant())
    }

    #[test]
    fn only_a_pending_order_past_its_deadline_closes() {
        let deadline = deadline();
        let before = deadline.instant() - Duration::from_micros(1);
        let pending = order(OrderStatus::Pending);
        assert_eq!(decide(Some(&pending), &[], before), Decision::Wait(deadline));
        assert_eq!(
            decide(Some(&pending), &[], deadline.instant()),
            Decision::Close(deadline)
        );
        for status in [OrderStatus::Paid, OrderStatus::Cancelled, OrderStatus::Closed] {
            for now in [before, deadline.instant() + Duration::from_hours(1)] {
                assert_eq!(decide(Some(&order(status)), &[], now), Decision::Nothing(status));
            }
        }
    }

    #[test]
    fn an_order_with_a_payment_closes_only_if_its_gateway_confirms_it() {
        for state in [PaymentState::Open, PaymentState::Paid] {
            let pending = with_payment(OrderStatus::Pending, state);
            assert_eq!(decided(&pending, &[]), Decision::Ask(vec![&pending.payments[0]]));
            for gone in [Verdict::Unpaid, absent()] {
                assert_eq!(decided(&pending, &[gone]), Decision::Close(deadline()));
            }
            for verdict in inconclusive().into_iter().chain([paid()]) {
                let verdicts = [verdict];
                let decision = decided(&pending, &verdicts);
                assert!(
                    !matches!(decision, Decision::Close(_) | Decision::Nothing(_)),
                    "{verdicts:?}: {decision:?}"
                );
            }
        }
        let gone = with_payment(OrderStatus::Pending, PaymentState::Closed);
        assert_eq!(
            decided(&gone, &[]),
            Decision::Close(deadline()),
            "its gateway has reported that before"
        );
    }

    #[test]
    fn an_order_closes_only_when_each_of_its_payments_is_gone() {
        let (first, second) = (payment("1", PaymentState::Open), payment("2", PaymentState::Open));
        let at_other_gateway = PaymentFacts {
            gateway: "http".to_owned(),
            ..payment("1", PaymentState::Open)
        };
        let payments = vec![first, second, at_other_gateway];
        let several = OrderFacts {
            payments,
            ..order(OrderStatus::Pending)
        };
        assert_eq!(decided(&several, &[]), Decision::Ask(several.payments.iter().collect()));
        let some = [Verdict::Unpaid, absent()];
        assert_eq!(
            decided(&several, &some),
            Decision::Ask(vec![&several.payments[2]]),
            "the same number at another gateway"
        );
        assert_eq!(
            decided(&several, &[Verdict::Unpaid, absent(), Verdict::Unpaid]),
            Decision::Close(deadline())
        );
        for verdict in inconclusive() {
            for place in 0..3 {
                let mut verdicts = [Verdict::Unpaid, absent(), Verdict::Unpaid];
                verdicts[place] = verdict.clone();
                let decision = decided(&several, &verdicts);
                assert!(
                    !matches!(decision, Decision::Close(_) | Decision::Pay(..)),
                    "{verdicts:?}: {decision:?}"
                );
                verdicts[(place + 1) % 3] = paid();
                let decision = decided(&several, &verdicts);
                assert!(matches!(decision, Decision::Pay(..)), "{verdicts:?}: {decision:?}");
            }
        }
    }

    #[test]
    fn the_last_of_several_times_counts() {
        let payments = vec![payment("1", PaymentState::Open), payment("2", PaymentState::Open)];
        let several = OrderFacts {
            payments,
            ..order(OrderStatus::Pending)
        };
        let (soon, late) = (
            deadline().instant() + Duration::from_secs(5),
            deadline().instant() + Duration::from_secs(30),
        );
        let paying = Verdict::Later {
            at: soon,
            why: RetryReason::UserPaying,
        };
        let missing = Verdict::NotFoundYet(late);
        let unclear = Verdict::Unclear("timeout".to_owned());
        let at = |verdicts: &[Verdict]| match decided(&several, verdicts) {
            Decision::Retry(retry) => (retry.at, retry.counts),
            other => panic!("{other:?}"),
        };
        for swap in [false, true] {
            let ordered = |mut verdicts: [Verdict; 2]| {
                if swap {
                    verdicts.reverse();
                }
                verdicts
            };
            assert_eq!(at(&ordered([paying.clone(), missing.clone()])), (Some(late), true));
            assert_eq!(at(&ordered([paying.clone(), Verdict::Unpaid])), (Some(soon), false));
            assert_eq!(
                at(&ordered([unclear.clone(), missing.clone()])),
                (None, true),
                "by the back-off"
            );
        }
    }

    #[test]
    fn an_extension_that_came_while_the_gateway_was_asked_holds() {
        let before = deadline().instant() - Duration::from_secs(1);
        let pending = with_payment(OrderStatus::Pending, PaymentState::Open);
        let reports = [GatewayReport {
            payment: &pending.payments[0],
            verdict: &Verdict::Unpaid,
        }];
        assert_eq!(decide(Some(&pending), &reports, before), Decision::Wait(deadline()));
    }

    #[test]
    fn money_is_never_ignored() {
        for status in [
            OrderStatus::Pending,
            OrderStatus::Paid,
            OrderStatus::Cancelled,
            OrderStatus::Closed,
        ] {
            let (order, verdicts) = (with_payment(status, PaymentState::Closed), [paid()]);
            let decision = decided(&order, &verdicts);
            assert!(matches!(decision, Decision::Pay(..)), "{status}: {decision:?}");
        }
    }

    #[test]
    fn open_trades_of_an_ended_order_are_closed_whatever_its_deadline() {
        for status in [OrderStatus::Closed, OrderStatus::Cancelled, OrderStatus::Paid] {
            let open = with_payment(status, PaymentState::Open);
            assert_eq!(decided(&open, &[]), Decision::Ask(vec![&open.payments[0]]));
            let early = deadline().instant() - Duration::from_hours(1);
            assert_eq!(decide(Some(&open), &[], early), Decision::Ask(vec![&open.payments[0]]));
            for gone in [
                Verdict::Unpaid,
                absent(),
                Verdict::needs_operator(ParkReason::TradeMissing, String::new()),
            ] {
                assert_eq!(decided(&open, &[gone]), Decision::Nothing(status));
            }
            for state in [PaymentState::Paid, PaymentState::Closed] {
                assert_eq!(decided(&with_payment(status, state), &[]), Decision::Nothing(status));
            }
        }
    }

    #[test]
    fn an_order_that_became_free_has_its_trade_asked_about_and_is_not_closed() {
        let mut free = with_payment(OrderStatus::Pending, PaymentState::Open);
        free.payments[0].amount.minor = 0;
        assert_eq!(decided(&free, &[]), Decision::Ask(vec![&free.payments[0]]));
        let nothing_to_pay = |decision: &Decision<'_>| {
            matches!(
                decision,
                Decision::Park {
                    reason: ParkReason::NothingToPay,
                    ..
                }
            )
        };
        for gone in [Verdict::Unpaid, absent()] {
            assert!(nothing_to_pay(&decided(&free, &[gone])));
        }
        free.payments[0].state = PaymentState::Closed;
        assert!(nothing_to_pay(&decided(&free, &[])), "its trade was closed before");
        free.status = OrderStatus::Paid;
        assert_eq!(decided(&free, &[]), Decision::Nothing(OrderStatus::Paid));
    }

    #[test]
    fn an_unknown_order_is_not_closed() {
        assert_eq!(decide(None, &[], deadline().instant()), Decision::Unknown);
    }
}
