mod ended_orders;
mod several_trades;
mod special_orders;
mod store_replies;
mod unclassified_orders;

use std::time::Duration;

use order::{Deadline, OrderFacts, OrderStatus, PaymentFacts, Prepay, ReportedPayment, RetryReason, Verdict};
use shop_types::Revision;
use store::orders::TradeFinding;
use time::OffsetDateTime;

use super::*;
use crate::fakes::{deadline, id, now, overdue, overdue_at_gateway, payment_facts, receipt};
use crate::gateway::gateway_settings::GatewaySettings;
use crate::gateway::trade_response::TradeQuery;
use crate::outcome::{Recheck, RetryTime};

const MINUTE: Duration = Duration::from_mins(1);

fn rules(source: OrderSource) -> PlanRules {
    PlanRules::new(source, &GatewaySettings::default(), UnknownOrders::default())
}

fn loaded(facts: OrderFacts) -> ItemReply<LoadedOrder> {
    ItemReply::Done(LoadedOrder {
        creation: None,
        facts,
        revision: Some(Revision("7".to_owned())),
        hold: None,
        is_unclassified: false,
        is_paused: false,
        trades_open_until: None,
        trades: Vec::new(),
    })
}

fn attempts(made: u32) -> Attempts {
    Attempts {
        made,
        history: Vec::new(),
    }
}

/// Verdict for a trade that does not exist, and can appear for a day.
fn absent() -> Verdict {
    Verdict::Absent {
        payable_until: payment_facts().created_at + 24 * 60 * MINUTE,
    }
}

/// Plans one order after `made` attempts.
fn plan(source: OrderSource, reply: &ItemReply<LoadedOrder>, made: u32, response: Option<TradeResponse>) -> Plan {
    let id = id("1");
    let attempts = attempts(made);
    let mut responses = TradeResponses::default();
    if let Some(response) = response {
        responses.add(response);
    }

    let order = DueOrder {
        id: &id,
        reply,
        attempts: &attempts,
    };
    rules(source).plan(&[order], &responses, now())
}

/// Returns the response to a query of a second ago about the order's first trade.
fn response(facts: &OrderFacts, verdict: Verdict) -> TradeResponse {
    let payment = facts.payments[0].clone();
    let queried_at = now() - Duration::from_secs(1);
    TradeResponse::new(TradeQuery::new(id("1"), facts.deadline, payment, queried_at), verdict)
}

/// Plans an overdue order in the pipeline that queries gateways.
fn plan_with_verdict(verdict: Verdict, made: u32) -> Plan {
    let facts = overdue_at_gateway();
    let response = response(&facts, verdict);
    plan(OrderSource::GatewayQueue, &loaded(facts), made, Some(response))
}

fn only_outcome(plan: &Plan) -> &OrderOutcome {
    let [(_, outcome)] = plan.outcomes.as_slice() else {
        panic!("{plan:?}")
    };
    outcome
}

/// Returns the recheck of a plan that changes nothing else.
fn only_recheck(plan: &Plan) -> (&Recheck, &OrderOutcome) {
    assert!(
        plan.close.is_empty() && plan.pay.is_empty() && plan.queries.is_empty(),
        "{plan:?}"
    );
    let [recheck] = plan.rechecks.as_slice() else {
        panic!("{plan:?}")
    };
    (recheck, only_outcome(plan))
}

fn park_reason(plan: &Plan) -> ParkReason {
    assert!(
        plan.close.is_empty() && plan.pay.is_empty() && plan.rechecks.is_empty(),
        "{plan:?}"
    );
    let OrderOutcome::Parked { reason, .. } = only_outcome(plan) else {
        panic!("{plan:?}")
    };
    *reason
}

fn finding(plan: &Plan) -> TradeFinding {
    let [note] = plan.notes.as_slice() else {
        panic!("{plan:?}")
    };
    note.finding
}

fn plan_of(source: OrderSource, facts: OrderFacts, response: TradeResponse) -> Plan {
    plan(source, &loaded(facts), 0, Some(response))
}

/// Returns the verdict that the trade must be queried again at this time.
fn later(at: OffsetDateTime, why: RetryReason) -> Verdict {
    Verdict::Later { at, why }
}

// The rows of the table in `docs/design/closing.md`.

#[test]
fn a_payment_of_the_right_amount_is_recorded() {
    let plan = plan_with_verdict(Verdict::Paid(receipt()), 3);

    let [payment] = plan.pay.as_slice() else {
        panic!("{plan:?}")
    };
    assert_eq!(payment.receipt.transaction_id.as_str(), "4200");
    assert_eq!(payment.trade_no.as_str(), "842317");

    let refund_no = gateway_clients::refund_no(&id("1"), "wechat", "4200");
    assert_eq!(
        payment.refund_no, refund_no,
        "the refund number is needed if the payment is late"
    );
    assert!(plan.close.is_empty() && plan.outcomes.is_empty() && plan.rechecks.is_empty());
}

#[test]
fn an_order_closes_if_its_trade_is_unpaid_and_closed() {
    let plan = plan_with_verdict(Verdict::Unpaid, 0);

    let [closing] = plan.close.as_slice() else {
        panic!("{plan:?}")
    };
    assert_eq!(closing.deadline, deadline());
    assert_eq!(closing.revision, Some(Revision("7".to_owned())));
    assert_eq!(
        closing.payments,
        [payment_facts()],
        "a payment that changes meanwhile prevents the close"
    );
    assert_eq!(closing.recheck, None);

    let [after_close] = plan.after_close.as_slice() else {
        panic!("{plan:?}")
    };
    assert_eq!(after_close.notes[0].finding, TradeFinding::Gone);
    assert_eq!(after_close.recheck, None);
    assert!(
        plan.notes.is_empty(),
        "nothing is recorded of the trade before the order is closed"
    );
}

#[test]
fn a_trade_that_is_being_paid_is_queried_later_without_using_an_attempt() {
    let at = now() + Duration::from_secs(5);
    for made in [0, 59] {
        let paying = plan_with_verdict(later(at, RetryReason::UserPaying), made);

        let (recheck, outcome) = only_recheck(&paying);
        assert_eq!(recheck.attempts.made, made, "waiting is no attempt");
        assert_eq!(recheck.when, RetryTime::at(at), "waiting is no attempt");
        assert_eq!(outcome, &OrderOutcome::Retried(RetryReason::UserPaying));
    }
}

#[test]
fn queries_become_rarer_while_a_customer_pays_and_eventually_use_attempts() {
    let at = now() + Duration::from_secs(5);
    let after = |waited: Duration, made| {
        let facts = OrderFacts {
            deadline: Deadline::at(now() - waited),
            ..overdue_at_gateway()
        };
        let response = response(&facts, later(at, RetryReason::UserPaying));
        plan(OrderSource::GatewayQueue, &loaded(facts), made, Some(response))
    };

    assert_eq!(
        only_recheck(&after(20 * MINUTE, 0)).0.when,
        RetryTime::at(now() + 2 * MINUTE)
    );
    assert_eq!(
        only_recheck(&after(300 * MINUTE, 0)).0.when,
        RetryTime::at(now() + 10 * MINUTE)
    );

    let long = after(361 * MINUTE, 0);
    assert_eq!(only_recheck(&long).0.attempts.made, 1);
    assert_eq!(park_reason(&after(361 * MINUTE, 59)), ParkReason::PaymentUnknown);
}

#[test]
fn a_trade_that_is_too_new_to_close_is_queried_later() {
    let at = now() + Duration::from_secs(5);
    let young = plan_with_verdict(later(at, RetryReason::TooEarly), 0);

    let (recheck, _) = only_recheck(&young);
    assert_eq!(recheck.attempts.made, 0, "waiting for a known time is no attempt");
    assert_eq!(
        recheck.when,
        RetryTime::at(at),
        "waiting for a known time is no attempt"
    );
}

#[test]
fn an_order_without_its_trade_closes_and_the_trade_is_queried_once_more() {
    let plan = plan_with_verdict(absent(), 0);

    let [after_close] = plan.after_close.as_slice() else {
        panic!("{plan:?}")
    };
    assert_eq!(after_close.notes[0].finding, TradeFinding::Missed);
    assert_eq!(
        after_close.recheck.as_ref().unwrap().when,
        RetryTime::at(now() + 15 * MINUTE)
    );
    assert_eq!(plan.close[0].recheck, None, "a message schedules the recheck");
}

#[test]
fn the_store_schedules_the_recheck_if_the_source_publishes_no_messages() {
    for source in [OrderSource::SweepGateway, OrderSource::Request] {
        let facts = overdue_at_gateway();
        let response = response(&facts, absent());
        let plan = plan_of(source, facts, response);
        assert_eq!(
            plan.close[0].recheck,
            Some(15 * MINUTE),
            "{source:?} publishes nothing, so the store schedules the recheck"
        );
        assert_eq!(plan.after_close[0].recheck, None, "{source:?}");
    }
}

#[test]
fn a_trade_that_may_still_appear_is_queried_again() {
    let at = now() + Duration::from_secs(30);
    let plan = plan_with_verdict(Verdict::NotFoundYet(at), 0);

    let (recheck, _) = only_recheck(&plan);
    assert_eq!(recheck.attempts.made, 1);
    assert_eq!(recheck.when.not_before, at);
    assert_eq!(finding(&plan), TradeFinding::NotFound);
}

#[test]
fn an_order_is_parked_if_the_gateway_cannot_find_its_confirmed_trade() {
    let missing = Verdict::needs_operator(ParkReason::TradeMissing, String::new());
    assert_eq!(park_reason(&plan_with_verdict(missing, 0)), ParkReason::TradeMissing);
}

#[test]
fn an_order_without_a_clear_response_is_parked_after_sixty_attempts_with_growing_delays() {
    let unclear = || Verdict::Unclear("timeout".to_owned());
    for (made, back_off_s) in [(0, 2), (1, 4), (5, 64), (30, 600), (58, 600)] {
        let plan = plan_with_verdict(unclear(), made);
        let (recheck, outcome) = only_recheck(&plan);
        assert_eq!(recheck.attempts.made, made + 1);
        assert_eq!(
            recheck.when,
            RetryTime {
                not_before: now(),
                back_off: Duration::from_secs(back_off_s)
            },
            "after {made}"
        );
        assert_eq!(
            outcome,
            &OrderOutcome::Retried(RetryReason::Unclear("timeout".to_owned()))
        );
    }

    assert_eq!(
        park_reason(&plan_with_verdict(unclear(), 59)),
        ParkReason::PaymentUnknown
    );
}

#[test]
fn an_order_whose_close_is_rejected_is_parked_after_five_attempts_even_if_it_has_ended() {
    for status in [OrderStatus::Pending, OrderStatus::Cancelled] {
        let facts = OrderFacts {
            status,
            ..overdue_at_gateway()
        };
        let mut response = response(&facts, Verdict::Unclear("frozen".to_owned()));
        response.observed.close_rejection = Some("frozen".to_owned());
        let after = |source, made| plan(source, &loaded(facts.clone()), made, Some(response.clone()));

        only_recheck(&after(OrderSource::GatewayQueue, 3));
        for plan in [after(OrderSource::GatewayQueue, 4), after(OrderSource::SweepGateway, 0)] {
            assert_eq!(
                only_outcome(&plan),
                &parked(ParkReason::PaymentUnknown, "frozen".to_owned())
            );
        }
    }
}

#[test]
fn an_unavailable_gateway_costs_no_attempt() {
    let plan = plan_with_verdict(Verdict::Held("wrong key".to_owned()), 7);

    let (recheck, outcome) = only_recheck(&plan);
    assert_eq!(recheck.attempts.made, 7);
    assert_eq!(recheck.when, RetryTime::at(now() + Duration::from_secs(30)));
    assert_eq!(outcome, &OrderOutcome::Deferred("wrong key".to_owned()));
}

#[test]
fn a_wrong_payment_parks_the_order_and_changes_nothing() {
    for reason in [
        ParkReason::PaymentMismatch,
        ParkReason::RefundedAtGateway,
        ParkReason::IllegalTradeNo,
    ] {
        let plan = plan_with_verdict(Verdict::needs_operator(reason, String::new()), 0);
        assert_eq!(park_reason(&plan), reason);
    }
}

// Cases that are not in the table.

#[test]
fn an_order_without_a_payment_closes_by_its_own_status() {
    let plan = plan(OrderSource::PaymentQueue, &loaded(overdue()), 0, None);

    let [closing] = plan.close.as_slice() else {
        panic!("{plan:?}")
    };
    assert_eq!(closing.payments.len(), 0);
    assert_eq!(closing.recheck, None);
    assert!(plan.after_close.is_empty());
}

#[test]
fn orders_of_gateways_are_queried_or_handed_over_depending_on_the_source() {
    for source in [
        OrderSource::GatewayQueue,
        OrderSource::SweepGateway,
        OrderSource::Request,
    ] {
        let plan = plan(source, &loaded(overdue_at_gateway()), 0, None);
        let [(_, queries)] = plan.queries.as_slice() else {
            panic!("{source:?}: {plan:?}")
        };
        let [query] = queries.as_slice() else {
            panic!("{source:?}: {plan:?}")
        };
        assert_eq!(query.queried_at, now());
        assert_eq!(query.payment, payment_facts());
    }

    let handed_over = OrderOutcome::HandedOver {
        deadline: deadline(),
        gateways: vec!["wechat".to_owned()],
    };
    for source in [OrderSource::PaymentQueue, OrderSource::Sweep] {
        let plan = plan(source, &loaded(overdue_at_gateway()), 0, None);
        assert_eq!(only_outcome(&plan), &handed_over, "{source:?}");
        assert!(plan.queries.is_empty());
    }
}

#[test]
fn an_order_that_is_settled_or_not_due_needs_nothing() {
    let ahead = OrderFacts {
        deadline: Deadline::at(now() + MINUTE),
        ..overdue_at_gateway()
    };
    let due = ahead.deadline;
    assert_eq!(
        only_outcome(&plan(OrderSource::PaymentQueue, &loaded(ahead), 0, None)),
        &OrderOutcome::Waiting(due)
    );

    for status in [OrderStatus::Paid, OrderStatus::Closed, OrderStatus::Cancelled] {
        let settled = OrderFacts { status, ..overdue() };
        assert_eq!(
            only_outcome(&plan(OrderSource::PaymentQueue, &loaded(settled), 0, None)),
            &OrderOutcome::Unchanged
        );
    }
}

#[test]
fn a_response_about_another_trade_or_another_deadline_does_not_count() {
    let queried = overdue_at_gateway();
    let changed: [fn(&mut OrderFacts, &mut PaymentFacts); 3] = [
        |_, payment| payment.trade_no = "842318".to_owned(),
        |_, payment| payment.prepay = Prepay::Created,
        |facts, _| facts.deadline = Deadline::at(now() - MINUTE),
    ];

    for change in changed {
        let mut facts = queried.clone();
        let mut payment = payment_facts();
        change(&mut facts, &mut payment);
        facts.payments = vec![payment];

        let plan = plan_of(
            OrderSource::GatewayQueue,
            facts.clone(),
            response(&queried, Verdict::Unpaid),
        );
        assert!(plan.close.is_empty() && plan.queries.len() == 1, "{facts:?}: {plan:?}");

        let plan = plan_of(
            OrderSource::GatewayQueue,
            facts,
            response(&queried, Verdict::Paid(receipt())),
        );
        assert_eq!(plan.pay.len(), 1, "money that has come in always counts");
    }
}

#[test]
fn the_state_of_a_trade_is_recorded_although_its_order_was_extended() {
    let queried = overdue_at_gateway();
    let extended = OrderFacts {
        deadline: Deadline::at(now() + MINUTE),
        ..queried.clone()
    };
    let recorded_finding = |facts: &OrderFacts, verdict, exists| {
        let response = TradeResponse {
            exists,
            ..response(&queried, verdict)
        };
        let plan = plan_of(OrderSource::GatewayQueue, facts.clone(), response);
        assert_eq!(only_outcome(&plan), &OrderOutcome::Waiting(extended.deadline));
        plan.notes.first().map(|note| note.finding)
    };

    assert_eq!(
        recorded_finding(&extended, Verdict::Unpaid, true),
        Some(TradeFinding::Gone)
    );
    assert_eq!(
        recorded_finding(&extended, Verdict::Unclear("timeout".to_owned()), true),
        Some(TradeFinding::Exists)
    );
    assert_eq!(
        recorded_finding(&extended, Verdict::NotFoundYet(now()), false),
        None,
        "it may appear until the new deadline"
    );

    // The shop has restarted the payment in the meantime.
    let mut restarted = extended.clone();
    restarted.payments[0].created_at = now();
    assert_eq!(recorded_finding(&restarted, Verdict::Unpaid, true), None);
}

#[test]
fn a_trade_that_was_seen_is_recorded_as_existing() {
    let facts = overdue_at_gateway();
    let seen = TradeResponse {
        exists: true,
        ..response(&facts, Verdict::Unclear("timeout".to_owned()))
    };

    assert_eq!(
        finding(&plan_of(OrderSource::GatewayQueue, facts, seen)),
        TradeFinding::Exists
    );
}

#[test]
fn the_same_orders_responses_and_time_give_the_same_plan() {
    let at: OffsetDateTime = now() + MINUTE;
    for verdict in [
        Verdict::Unpaid,
        absent(),
        Verdict::NotFoundYet(at),
        Verdict::Unclear("x".to_owned()),
    ] {
        assert_eq!(
            plan_with_verdict(verdict.clone(), 9),
            plan_with_verdict(verdict, 9),
            "plans are deterministic"
        );
    }
}
