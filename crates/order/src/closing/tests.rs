use super::*;
use crate::{Deadline, Money, PaymentState};

fn now() -> OffsetDateTime {
    "2026-11-22T08:30:00Z".parse::<Deadline>().unwrap().instant()
}

fn cny(minor: i64) -> Money {
    Money {
        minor,
        currency: "CNY".to_owned(),
    }
}

fn payment(prepay: Prepay) -> PaymentFacts {
    PaymentFacts {
        gateway: "wechat".to_owned(),
        trade_no: "842317".to_owned(),
        amount: cny(1999),
        prepay,
        created_at: now() - Duration::from_mins(30),
        not_found_at: None,
        payable_until: None,
        state: PaymentState::Open,
    }
}

fn paid_trade(amount: Money) -> Trade {
    Trade {
        transaction_id: Some("4200".to_owned()),
        amount: Some(amount),
        ..Trade::in_state(TradeState::Paid)
    }
}

/// Returns a payment whose trade the gateway first reported as missing `age` ago.
fn missing_for(prepay: Prepay, age: Duration) -> PaymentFacts {
    PaymentFacts {
        not_found_at: Some(now() - age),
        ..payment(prepay)
    }
}

/// Returns the step after a query has found a confirmed trade in this state.
fn step_after_query(state: TradeState, after_close: bool) -> Step {
    let response = GatewayAnswer::Trade {
        trade: &Trade::in_state(state),
        after_close,
    };

    next_step(&payment(Prepay::Created), &CloseRules::default(), &response, now())
}

/// Returns the verdict after the first query has returned this trade.
fn verdict_on(payment: &PaymentFacts, trade: &Trade) -> Verdict {
    let response = GatewayAnswer::Trade {
        trade,
        after_close: false,
    };

    expect_verdict(next_step(payment, &CloseRules::default(), &response, now()))
}

fn verdict_on_missing_trade(payment: &PaymentFacts) -> Verdict {
    verdict_on(payment, &Trade::in_state(TradeState::NotFound))
}

fn expect_verdict(step: Step) -> Verdict {
    match step {
        Step::Conclude(verdict) => verdict,
        other => panic!("expected a verdict, got {other:?}"),
    }
}

fn close_response(outcome: CloseOutcome) -> GatewayAnswer<'static> {
    GatewayAnswer::Close {
        outcome,
        queried_at: now(),
    }
}

#[track_caller]
fn assert_parked(verdict: &Verdict, expected: ParkReason) {
    assert!(
        matches!(verdict, Verdict::Person { reason, .. } if *reason == expected),
        "{verdict:?}"
    );
}

#[test]
fn only_closed_and_revoked_trades_count_as_unpaid() {
    for after_close in [false, true] {
        for state in [TradeState::Closed, TradeState::Revoked] {
            assert_eq!(expect_verdict(step_after_query(state, after_close)), Verdict::Unpaid);
        }

        for state in [
            TradeState::NotPaid,
            TradeState::UserPaying,
            TradeState::Authorized,
            TradeState::Paid,
            TradeState::Refunded,
            TradeState::Failed,
            TradeState::NotFound,
            TradeState::Unrecognized("ACCEPT".to_owned()),
        ] {
            let step = step_after_query(state.clone(), after_close);
            assert!(
                !matches!(step, Step::Conclude(Verdict::Unpaid | Verdict::Absent { .. })),
                "{state:?}, after_close {after_close}: {step:?}"
            );
        }
    }
}

#[test]
fn a_close_response_does_not_prove_that_a_trade_is_unpaid() {
    for outcome in [
        CloseOutcome::Accepted,
        CloseOutcome::AlreadyClosed,
        CloseOutcome::AlreadyPaid,
        CloseOutcome::InProgress,
        CloseOutcome::NotFound,
        CloseOutcome::TooEarly,
        CloseOutcome::Unsupported,
    ] {
        let step = next_step(
            &payment(Prepay::Created),
            &CloseRules::default(),
            &close_response(outcome),
            now(),
        );
        assert!(
            !matches!(step, Step::Conclude(Verdict::Unpaid | Verdict::Absent { .. })),
            "{outcome:?}: {step:?}"
        );
    }
}

#[test]
fn an_unpaid_trade_is_closed_after_the_first_query() {
    let after_close = false;

    assert_eq!(step_after_query(TradeState::NotPaid, after_close), Step::Close);
    assert_eq!(step_after_query(TradeState::Failed, after_close), Step::Close);
}

#[test]
fn an_attempt_ends_after_three_calls() {
    let after_close = true;

    for state in [TradeState::NotPaid, TradeState::Failed, TradeState::NotFound] {
        let verdict = expect_verdict(step_after_query(state, after_close));
        assert!(matches!(verdict, Verdict::Unclear(_)));
    }
}

#[test]
fn a_payment_of_the_expected_amount_is_accepted() {
    let verdict = verdict_on(&payment(Prepay::Created), &paid_trade(cny(1999)));

    assert!(matches!(verdict, Verdict::Paid(receipt) if receipt.transaction_id == "4200"));
}

#[test]
fn a_partly_refunded_payment_is_parked() {
    let trade = Trade {
        refunded_minor: 1,
        ..paid_trade(cny(1999))
    };

    let verdict = verdict_on(&payment(Prepay::Created), &trade);

    assert_parked(&verdict, ParkReason::RefundedAtGateway);
}

#[test]
fn a_payment_with_another_amount_currency_or_merchant_is_parked() {
    let other_amount = paid_trade(cny(1998));
    let other_currency = paid_trade(Money {
        minor: 1999,
        currency: "USD".to_owned(),
    });
    let other_merchant = Trade {
        discrepancy: Some("another merchant".to_owned()),
        ..paid_trade(cny(1999))
    };

    for trade in [other_amount, other_currency, other_merchant] {
        let verdict = verdict_on(&payment(Prepay::Created), &trade);
        assert_parked(&verdict, ParkReason::PaymentMismatch);
    }
}

#[test]
fn a_payment_with_an_invalid_transaction_id_is_parked() {
    for invalid_id in ["9".repeat(9000), "a\0b".to_owned(), String::new()] {
        let trade = Trade {
            transaction_id: Some(invalid_id),
            ..paid_trade(cny(1999))
        };

        let verdict = verdict_on(&payment(Prepay::Created), &trade);

        assert_parked(&verdict, ParkReason::PaymentMismatch);
    }
}

#[test]
fn an_incomplete_payment_is_reported_with_the_signed_response() {
    let without_id = Trade {
        transaction_id: None,
        said: b"signed".to_vec(),
        ..paid_trade(cny(1999))
    };
    let without_amount = Trade {
        amount: None,
        ..without_id.clone()
    };
    let refunded = Trade {
        said: b"signed".to_vec(),
        ..Trade::in_state(TradeState::Refunded)
    };

    for trade in [without_id, without_amount, refunded] {
        let verdict = verdict_on(&payment(Prepay::Created), &trade);

        let Verdict::Person { money: Some(money), .. } = verdict else {
            panic!("no payment is reported for {trade:?}")
        };
        assert_eq!(money.said, b"signed");
        assert_eq!(money.amount, trade.amount);
    }
}

#[test]
fn a_missing_trade_is_absent_if_the_shop_never_called_the_gateway() {
    let mut payment = payment(Prepay::None);
    let payable_until = payment.created_at + CloseRules::default().payable_for;
    assert_eq!(verdict_on_missing_trade(&payment), Verdict::Absent { payable_until });

    // An expiry that the shop has set replaces the default.
    payment.payable_until = Some(now());
    assert_eq!(
        verdict_on_missing_trade(&payment),
        Verdict::Absent { payable_until: now() }
    );
}

#[test]
fn an_attempted_trade_is_absent_only_if_it_stays_missing() {
    let rules = CloseRules::default();
    let gap = rules.not_found_gap;
    let second = Duration::from_secs(1);

    let first_miss = payment(Prepay::Attempted);
    assert_eq!(verdict_on_missing_trade(&first_miss), Verdict::NotFoundYet(now() + gap));

    let within_gap = missing_for(Prepay::Attempted, gap - second);
    assert_eq!(
        verdict_on_missing_trade(&within_gap),
        Verdict::NotFoundYet(now() + second)
    );

    let after_gap = missing_for(Prepay::Attempted, gap);
    let payable_until = after_gap.created_at + rules.payable_for;
    assert_eq!(verdict_on_missing_trade(&after_gap), Verdict::Absent { payable_until });
}

#[test]
fn a_confirmed_trade_is_parked_only_if_it_stays_missing() {
    let rules = CloseRules::default();
    let retry = Verdict::NotFoundYet(now() + rules.not_found_gap);

    let first_miss = payment(Prepay::Created);
    assert_eq!(verdict_on_missing_trade(&first_miss), retry);

    let before_limit = missing_for(Prepay::Created, rules.denied_for - Duration::from_secs(1));
    assert_eq!(verdict_on_missing_trade(&before_limit), retry);

    let at_limit = missing_for(Prepay::Created, rules.denied_for);
    assert_parked(&verdict_on_missing_trade(&at_limit), ParkReason::TradeMissing);
}

#[test]
fn an_unclosable_trade_is_unpaid_only_if_it_had_expired_when_queried() {
    // The response to the close arrives 90 seconds after the query.
    let response = close_response(CloseOutcome::Unsupported);
    let responded_at = now() + Duration::from_secs(90);
    let verdict_with_expiry = |expires_at| {
        let payment = PaymentFacts {
            payable_until: Some(expires_at),
            ..payment(Prepay::Created)
        };
        expect_verdict(next_step(&payment, &CloseRules::default(), &response, responded_at))
    };

    assert_eq!(verdict_with_expiry(now()), Verdict::Unpaid);

    let later = now() + Duration::from_secs(60);
    assert_eq!(
        verdict_with_expiry(later),
        Verdict::Later {
            at: later,
            why: RetryReason::NotClosable
        }
    );
}

#[test]
fn a_trade_that_is_too_young_is_closed_later() {
    let rules = CloseRules {
        min_close_age: Duration::from_mins(40),
        ..CloseRules::default()
    };
    let payment = payment(Prepay::Created);
    let trade = Trade::in_state(TradeState::NotPaid);

    let step = next_step(
        &payment,
        &rules,
        &GatewayAnswer::Trade {
            trade: &trade,
            after_close: false,
        },
        now(),
    );

    let at = payment.created_at + rules.min_close_age;
    assert_eq!(
        step,
        Step::Conclude(Verdict::Later {
            at,
            why: RetryReason::TooEarly
        })
    );
}

#[test]
fn a_payment_for_a_deleted_order_is_reported_as_such() {
    let deleted = PaymentFacts {
        amount: Money {
            minor: 0,
            currency: String::new(),
        },
        ..payment(Prepay::Created)
    };

    let verdict = verdict_on(&deleted, &paid_trade(cny(1999)));

    let Verdict::Person {
        reason: ParkReason::PaymentMismatch,
        detail,
        ..
    } = &verdict
    else {
        panic!("{verdict:?}")
    };
    assert!(detail.contains("deleted"), "{detail}");
}

#[test]
fn trades_are_the_same_only_with_the_same_gateway_and_number() {
    let own = payment(Prepay::Created);

    assert!(own.is_of_trade(&payment(Prepay::Attempted)));
    assert!(!own.is_of_trade(&PaymentFacts {
        gateway: "alipay".to_owned(),
        ..own.clone()
    }));
    assert!(!own.is_of_trade(&PaymentFacts {
        trade_no: "842318".to_owned(),
        ..own.clone()
    }));
}
