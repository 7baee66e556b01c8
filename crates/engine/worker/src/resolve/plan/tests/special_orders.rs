//! Plans for orders that are on hold, extended or long overdue, and for trades with a history.

use order::{PaymentState, Receipt};
use store::orders::{Creation, RecordedTrade};

use super::*;
use crate::fakes::cny;

#[test]
fn an_order_on_hold_stays_pending_unless_a_message_overrides_a_first_start_hold() {
    for (hold, source, closes) in [
        (Hold::FirstStart, OrderSource::PaymentQueue, true),
        (Hold::FirstStart, OrderSource::Sweep, false),
        (Hold::FirstStart, OrderSource::Request, false),
        (Hold::Switch, OrderSource::PaymentQueue, false),
        (Hold::Switch, OrderSource::Sweep, false),
    ] {
        let order = LoadedOrder {
            creation: None,
            facts: overdue(),
            revision: None,
            is_unclassified: false,
            is_paused: false,
            trades_open_until: None,
            hold: Some(hold),
            trades: Vec::new(),
        };

        let plan = plan(source, &ItemReply::Done(order), 0, None);
        assert_eq!(plan.close.len(), usize::from(closes), "{hold:?} {source:?}");
    }
}

#[test]
fn money_that_was_returned_needs_an_operator_only_while_its_order_is_pending() {
    use store::orders::Mismatch::{Refunded, Returned};

    for (status, left_minor, mismatch) in [
        (OrderStatus::Pending, 0, Refunded),
        (OrderStatus::Closed, 0, Returned),
        (OrderStatus::Closed, 1, Refunded),
    ] {
        let amount = Some(cny(left_minor));
        let money = Some(Box::new(ReportedPayment {
            transaction_id: None,
            paid_at: None,
            amount,
            said: Vec::new(),
        }));
        let facts = OrderFacts {
            status,
            ..overdue_at_gateway()
        };
        let verdict = Verdict::Person {
            reason: ParkReason::RefundedAtGateway,
            detail: String::new(),
            money,
        };

        let plan = plan_of(OrderSource::GatewayQueue, facts.clone(), response(&facts, verdict));
        assert_eq!(plan.unmatched[0].mismatch, mismatch, "{status} with {left_minor} left");
    }
}

#[test]
fn the_sweep_queries_the_trade_of_an_extended_order_once_and_does_not_close_it() {
    let extended = OrderFacts {
        deadline: Deadline::at(now() + MINUTE),
        ..overdue_at_gateway()
    };
    let queried = plan(OrderSource::SweepGateway, &loaded(extended.clone()), 0, None);
    assert!(!queried.queries[0].1[0].closes);

    for (case, facts, response) in [
        ("queried", extended.clone(), Some(response(&extended, Verdict::Unpaid))),
        (
            "without a trade",
            OrderFacts {
                payments: Vec::new(),
                ..extended.clone()
            },
            None,
        ),
    ] {
        let plan = plan(OrderSource::SweepGateway, &loaded(facts), 0, response);
        assert_eq!(plan.queries, [], "{case}");
        assert_eq!(only_outcome(&plan), &OrderOutcome::Waiting(extended.deadline), "{case}");
    }
}

#[test]
fn queries_become_rarer_while_a_customer_pays_and_back_off_after_six_hours() {
    let at = now() + Duration::from_secs(5);
    for (why, waited_minutes, expected) in [
        (RetryReason::Authorized, 20, RetryTime::at(now() + 2 * MINUTE)),
        (RetryReason::TooEarly, 20, RetryTime::at(at)),
        (
            RetryReason::Authorized,
            361,
            RetryTime {
                not_before: at,
                back_off: Duration::from_secs(2),
            },
        ),
    ] {
        let facts = OrderFacts {
            deadline: Deadline::at(now() - waited_minutes * MINUTE),
            ..overdue_at_gateway()
        };
        let response = response(&facts, Verdict::Later { at, why: why.clone() });

        let plan = plan_of(OrderSource::GatewayQueue, facts, response);
        assert_eq!(
            only_recheck(&plan).0.when,
            expected,
            "{why} after {waited_minutes} minutes"
        );
    }
}

#[test]
fn a_query_states_which_trades_its_gateway_has_reported_before() {
    let query_after = |gateway: &str, trade_no: &str, is_seen| {
        let trade = RecordedTrade {
            gateway: gateway.to_owned(),
            trade_no: trade_no.to_owned(),
            is_seen,
            ..RecordedTrade::default()
        };
        let order = LoadedOrder {
            creation: None,
            facts: overdue_at_gateway(),
            revision: None,
            is_unclassified: false,
            is_paused: false,
            trades_open_until: None,
            hold: None,
            trades: vec![trade],
        };
        let plan = plan(OrderSource::GatewayQueue, &ItemReply::Done(order), 0, None);
        let (_, queries) = &plan.queries[0];
        queries[0].clone()
    };

    let same_trade = query_after("wechat", "842317", true);
    assert!(same_trade.is_seen && !same_trade.is_other_seen);

    let never_reported = query_after("wechat", "842317", false);
    assert!(!never_reported.is_seen && !never_reported.is_other_seen);

    let other_gateway = query_after("alipay", "842317", true);
    assert!(!other_gateway.is_seen && !other_gateway.is_other_seen);

    let other_trade = query_after("wechat", "842318", true);
    assert!(!other_trade.is_seen && other_trade.is_other_seen);
}

#[test]
fn a_closed_trade_is_not_queried_again_after_the_sweep_has_closed_its_order() {
    let facts = overdue_at_gateway();
    let plan = plan_of(
        OrderSource::SweepGateway,
        facts.clone(),
        response(&facts, Verdict::Unpaid),
    );

    assert_eq!(plan.close[0].recheck, None);
}

#[test]
fn a_missing_trade_is_queried_once_more_even_if_it_can_no_longer_be_paid() {
    let facts = OrderFacts {
        status: OrderStatus::Cancelled,
        ..overdue_at_gateway()
    };
    let response = response(
        &facts,
        Verdict::Absent {
            payable_until: now() - MINUTE,
        },
    );

    let plan = plan_of(OrderSource::GatewayQueue, facts, response);

    assert_eq!(finding(&plan), TradeFinding::NotFound);
    assert_eq!(only_recheck(&plan).0.when, RetryTime::at(now() + 15 * MINUTE));
}

/// Returns an order that was created so many minutes from now.
fn created(minutes: i64, facts: OrderFacts) -> LoadedOrder {
    let creation = Creation::with_converted_deadline(now() + time::Duration::minutes(minutes), facts.deadline);
    LoadedOrder {
        creation: Some(creation),
        facts,
        revision: None,
        is_unclassified: false,
        is_paused: false,
        trades_open_until: None,
        hold: None,
        trades: Vec::new(),
    }
}

#[test]
fn a_payment_from_before_the_order_does_not_pay_it() {
    use OrderStatus::{Closed, Pending};
    use PaymentState::{Open, Paid};

    // Times are in minutes from now.
    for (case, status, state, created_at, paid_at, is_recorded) in [
        ("older", Pending, Open, -30, Some(-36), false),
        ("within the drift of clocks", Pending, Open, -30, Some(-34), true),
        ("time unknown", Pending, Open, -30, None, true),
        ("left by a deleted order", Pending, Paid, -30, Some(-31), false),
        ("left by a deleted order, time unknown", Pending, Paid, -30, None, false),
        ("order from the future", Pending, Open, 480, Some(0), true),
        ("order has ended", Closed, Open, -30, Some(-36), true),
    ] {
        let trade = PaymentFacts {
            state,
            created_at: now() - 60 * MINUTE,
            ..payment_facts()
        };
        let order = created(
            created_at,
            OrderFacts {
                status,
                payments: vec![trade],
                ..overdue()
            },
        );
        let paid_at = paid_at.map(|minutes| now() + time::Duration::minutes(minutes));
        let response = response(&order.facts, Verdict::Paid(Receipt { paid_at, ..receipt() }));

        let plan = plan(OrderSource::GatewayQueue, &ItemReply::Done(order), 0, Some(response));
        assert_eq!(plan.pay.len(), usize::from(is_recorded), "{case}");
        assert_eq!(plan.unmatched.len(), usize::from(!is_recorded), "{case}");
    }
}

#[test]
fn a_response_does_not_pay_an_order_that_took_the_id_during_the_query() {
    for (created_at, has_trade, payments) in [(-30, false, 0), (-30, true, 1), (-60, false, 1)] {
        let queried = created(-60, overdue_at_gateway());
        let query = trade_query(&id("1"), &queried, &payment_facts(), now());
        let response = TradeResponse {
            exists: true,
            ..TradeResponse::new(
                query,
                Verdict::Paid(Receipt {
                    paid_at: None,
                    ..receipt()
                }),
            )
        };

        let mut order = created(created_at, overdue());
        let PaymentFacts { gateway, trade_no, .. } = payment_facts();
        if has_trade {
            order.trades.push(RecordedTrade {
                gateway,
                trade_no,
                ..RecordedTrade::default()
            });
        }

        let plan = plan(OrderSource::GatewayQueue, &ItemReply::Done(order), 0, Some(response));
        assert_eq!(plan.pay.len(), payments, "{created_at} {has_trade}");
    }
}

#[test]
fn no_trade_of_a_pending_order_is_closed_if_it_is_due_before_its_creation() {
    for (status, queries) in [(OrderStatus::Pending, 0), (OrderStatus::Cancelled, 1)] {
        let order = created(
            60,
            OrderFacts {
                status,
                ..overdue_at_gateway()
            },
        );

        let plan = plan(OrderSource::GatewayQueue, &ItemReply::Done(order), 0, None);
        assert_eq!(plan.queries.len(), queries);
    }
}
