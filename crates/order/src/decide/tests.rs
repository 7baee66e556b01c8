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

/// Returns every verdict that does not prove that the trade is permanently closed.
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
fn decide_at_deadline<'a>(order: &'a OrderFacts, verdicts: &'a [Verdict]) -> Decision<'a> {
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
        assert_eq!(
            decide_at_deadline(&pending, &[]),
            Decision::Ask(vec![&pending.payments[0]])
        );

        for verdict in [Verdict::Unpaid, absent()] {
            assert_eq!(decide_at_deadline(&pending, &[verdict]), Decision::Close(deadline()));
        }

        for verdict in inconclusive().into_iter().chain([paid()]) {
            let verdicts = [verdict];
            let decision = decide_at_deadline(&pending, &verdicts);
            assert!(
                !matches!(decision, Decision::Close(_) | Decision::Nothing(_)),
                "{verdicts:?}: {decision:?}"
            );
        }
    }

    let already_closed = with_payment(OrderStatus::Pending, PaymentState::Closed);
    assert_eq!(
        decide_at_deadline(&already_closed, &[]),
        Decision::Close(deadline()),
        "its gateway has reported that before"
    );
}

#[test]
fn an_order_closes_only_when_all_of_its_trades_are_closed() {
    let first = payment("1", PaymentState::Open);
    let second = payment("2", PaymentState::Open);
    let at_other_gateway = PaymentFacts {
        gateway: "http".to_owned(),
        ..payment("1", PaymentState::Open)
    };
    let payments = vec![first, second, at_other_gateway];
    let several = OrderFacts {
        payments,
        ..order(OrderStatus::Pending)
    };

    assert_eq!(
        decide_at_deadline(&several, &[]),
        Decision::Ask(several.payments.iter().collect())
    );

    let first_two = [Verdict::Unpaid, absent()];
    assert_eq!(
        decide_at_deadline(&several, &first_two),
        Decision::Ask(vec![&several.payments[2]]),
        "the same number at another gateway"
    );
    assert_eq!(
        decide_at_deadline(&several, &[Verdict::Unpaid, absent(), Verdict::Unpaid]),
        Decision::Close(deadline())
    );

    for verdict in inconclusive() {
        for index in 0..3 {
            let mut verdicts = [Verdict::Unpaid, absent(), Verdict::Unpaid];
            verdicts[index] = verdict.clone();
            let decision = decide_at_deadline(&several, &verdicts);
            assert!(
                !matches!(decision, Decision::Close(_) | Decision::Pay(..)),
                "{verdicts:?}: {decision:?}"
            );

            verdicts[(index + 1) % 3] = paid();
            let decision = decide_at_deadline(&several, &verdicts);
            assert!(matches!(decision, Decision::Pay(..)), "{verdicts:?}: {decision:?}");
        }
    }
}

/// Returns the retry of an order with two payments, for both sequences of their verdicts.
fn retries_for(first: &Verdict, second: &Verdict) -> [Retry; 2] {
    let order = OrderFacts {
        payments: vec![payment("1", PaymentState::Open), payment("2", PaymentState::Open)],
        ..order(OrderStatus::Pending)
    };
    let sequences = [[first.clone(), second.clone()], [second.clone(), first.clone()]];

    sequences.map(|verdicts| match decide_at_deadline(&order, &verdicts) {
        Decision::Retry(retry) => retry,
        other => panic!("expected a retry, got {other:?}"),
    })
}

#[test]
fn the_latest_retry_of_several_payments_wins() {
    let soon = deadline().instant() + Duration::from_secs(5);
    let late = deadline().instant() + Duration::from_secs(30);
    let paying = Verdict::Later {
        at: soon,
        why: RetryReason::UserPaying,
    };
    let missing = Verdict::NotFoundYet(late);
    let unclear = Verdict::Unclear("timeout".to_owned());

    for retry in retries_for(&paying, &missing) {
        assert_eq!(retry.at, Some(late));
        assert!(retry.counts);
    }

    for retry in retries_for(&paying, &Verdict::Unpaid) {
        assert_eq!(retry.at, Some(soon));
        assert!(!retry.counts);
    }

    for retry in retries_for(&unclear, &missing) {
        assert_eq!(retry.at, None, "the back-off wins over any time");
        assert!(retry.counts);
    }
}

#[test]
fn a_deadline_extended_during_the_gateway_query_is_respected() {
    let before = deadline().instant() - Duration::from_secs(1);
    let pending = with_payment(OrderStatus::Pending, PaymentState::Open);
    let reports = [GatewayReport {
        payment: &pending.payments[0],
        verdict: &Verdict::Unpaid,
    }];

    assert_eq!(decide(Some(&pending), &reports, before), Decision::Wait(deadline()));
}

#[test]
fn a_payment_is_recorded_for_every_order_status() {
    for status in [
        OrderStatus::Pending,
        OrderStatus::Paid,
        OrderStatus::Cancelled,
        OrderStatus::Closed,
    ] {
        let order = with_payment(status, PaymentState::Closed);
        let verdicts = [paid()];

        let decision = decide_at_deadline(&order, &verdicts);
        assert!(matches!(decision, Decision::Pay(..)), "{status}: {decision:?}");
    }
}

#[test]
fn open_trades_of_an_ended_order_are_closed_whatever_its_deadline() {
    for status in [OrderStatus::Closed, OrderStatus::Cancelled, OrderStatus::Paid] {
        let open = with_payment(status, PaymentState::Open);
        assert_eq!(decide_at_deadline(&open, &[]), Decision::Ask(vec![&open.payments[0]]));

        let early = deadline().instant() - Duration::from_hours(1);
        assert_eq!(decide(Some(&open), &[], early), Decision::Ask(vec![&open.payments[0]]));

        for verdict in [
            Verdict::Unpaid,
            absent(),
            Verdict::needs_operator(ParkReason::TradeMissing, String::new()),
        ] {
            assert_eq!(decide_at_deadline(&open, &[verdict]), Decision::Nothing(status));
        }

        for state in [PaymentState::Paid, PaymentState::Closed] {
            assert_eq!(
                decide_at_deadline(&with_payment(status, state), &[]),
                Decision::Nothing(status)
            );
        }
    }
}

#[test]
fn a_free_order_with_a_trade_is_parked_instead_of_closed() {
    let mut free = with_payment(OrderStatus::Pending, PaymentState::Open);
    free.payments[0].amount.minor = 0;
    assert_eq!(decide_at_deadline(&free, &[]), Decision::Ask(vec![&free.payments[0]]));

    let nothing_to_pay = |decision: &Decision<'_>| {
        matches!(
            decision,
            Decision::Park {
                reason: ParkReason::NothingToPay,
                ..
            }
        )
    };
    for verdict in [Verdict::Unpaid, absent()] {
        assert!(nothing_to_pay(&decide_at_deadline(&free, &[verdict])));
    }

    free.payments[0].state = PaymentState::Closed;
    assert!(
        nothing_to_pay(&decide_at_deadline(&free, &[])),
        "its trade was closed before"
    );

    free.status = OrderStatus::Paid;
    assert_eq!(decide_at_deadline(&free, &[]), Decision::Nothing(OrderStatus::Paid));
}

#[test]
fn an_unknown_order_is_not_closed() {
    assert_eq!(decide(None, &[], deadline().instant()), Decision::Unknown);
}
