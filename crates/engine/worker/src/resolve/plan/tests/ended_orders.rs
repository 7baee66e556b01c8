//! Plans for the trades of orders that have already ended.

use super::*;

/// Plans a cancelled order with this trade.
fn plan_cancelled(trade: PaymentFacts, verdict: Verdict) -> Plan {
    let facts = OrderFacts {
        status: OrderStatus::Cancelled,
        payments: vec![trade],
        ..overdue()
    };
    let response = response(&facts, verdict);
    plan_of(OrderSource::GatewayQueue, facts, response)
}

/// Returns a trade that its gateway first failed to find this long ago.
fn missing_for(duration: Duration) -> PaymentFacts {
    PaymentFacts {
        not_found_at: Some(now() - duration),
        ..payment_facts()
    }
}

fn absent_and_expired() -> Verdict {
    Verdict::Absent {
        payable_until: now() - Duration::from_secs(2),
    }
}

#[test]
fn a_missing_trade_is_rechecked_fifteen_minutes_after_the_first_query() {
    let plan = plan_cancelled(missing_for(MINUTE), absent());

    assert_eq!(finding(&plan), TradeFinding::NotFound);
    assert_eq!(only_outcome(&plan), &OrderOutcome::Unchanged);
    assert_eq!(plan.rechecks[0].when, RetryTime::at(now() + 14 * MINUTE));
}

#[test]
fn a_query_just_before_the_recheck_time_does_not_replace_the_recheck() {
    // The query was a second ago, half a second too early: the trade may have appeared since.
    let plan = plan_cancelled(missing_for(15 * MINUTE + Duration::from_millis(500)), absent());

    assert_eq!(finding(&plan), TradeFinding::NotFound);
    assert_eq!(plan.rechecks.len(), 1);
}

#[test]
fn a_missing_trade_is_left_to_the_sweep_after_its_recheck() {
    let plan = plan_cancelled(missing_for(15 * MINUTE + Duration::from_secs(1)), absent());

    assert_eq!(finding(&plan), TradeFinding::NotFound);
    assert_eq!(plan.rechecks.len(), 0);
}

#[test]
fn queries_stop_when_a_missing_trade_has_expired() {
    let plan = plan_cancelled(missing_for(20 * MINUTE), absent_and_expired());

    assert_eq!(finding(&plan), TradeFinding::Absent);
    assert_eq!(plan.rechecks.len(), 0);
}

#[test]
fn a_confirmed_trade_that_is_missing_is_queried_until_it_expires() {
    let verdict = Verdict::needs_operator(ParkReason::TradeMissing, String::new());
    let payable = missing_for(20 * MINUTE);
    let expired = PaymentFacts {
        payable_until: Some(now() - MINUTE),
        ..payable.clone()
    };

    assert_eq!(
        finding(&plan_cancelled(payable, verdict.clone())),
        TradeFinding::NotFound
    );
    assert_eq!(finding(&plan_cancelled(expired, verdict)), TradeFinding::Gone);
}

#[test]
fn an_expired_trade_whose_qr_code_was_never_scanned_is_gone() {
    let trade = PaymentFacts {
        prepay: Prepay::Created,
        ..missing_for(20 * MINUTE)
    };
    let plan = plan_cancelled(trade, absent_and_expired());

    assert_eq!(finding(&plan), TradeFinding::Gone);
}

#[test]
fn a_trade_that_was_closed_unpaid_is_gone() {
    let plan = plan_cancelled(payment_facts(), Verdict::Unpaid);

    assert_eq!(finding(&plan), TradeFinding::Gone);
}

#[test]
fn money_that_cannot_be_credited_is_recorded_for_every_status_of_the_order() {
    let money = ReportedPayment {
        transaction_id: None,
        paid_at: None,
        amount: None,
        said: b"signed".to_vec(),
    };

    for status in [OrderStatus::Pending, OrderStatus::Closed, OrderStatus::Paid] {
        let facts = OrderFacts {
            status,
            ..overdue_at_gateway()
        };
        let reason = ParkReason::PaymentMismatch;
        let money = Some(Box::new(money.clone()));
        let response = response(
            &facts,
            Verdict::Person {
                reason,
                detail: "too little".to_owned(),
                money,
            },
        );

        let plan = plan_of(OrderSource::GatewayQueue, facts, response);
        let [unmatched] = plan.unmatched.as_slice() else {
            panic!("{plan:?}")
        };
        assert_eq!(unmatched.problem.as_str(), "too little");
        assert_eq!(unmatched.payment.money.said.as_slice(), b"signed".as_slice());

        let parked = matches!(only_outcome(&plan), OrderOutcome::Parked { .. });
        assert_eq!(
            parked,
            status == OrderStatus::Pending,
            "{status}: an ended order is not parked"
        );
        assert_eq!(plan.notes.len(), usize::from(!parked), "the trade is not queried again");
    }
}
