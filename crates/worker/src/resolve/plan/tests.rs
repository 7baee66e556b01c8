mod special_orders;

use order::{OrderFacts, OrderStatus, PaymentFacts, Prepay, ReportedPayment};
use store::{Revision, TradeFinding};
use time::OffsetDateTime;

use super::*;
use crate::fakes::{deadline, id, now, overdue, overdue_at_gateway, payment_facts, receipt};
use crate::gateway::gateway_settings::GatewaySettings;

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
fn plan(source: OrderSource, reply: &ItemReply<LoadedOrder>, made: u32, answer: Option<TradeAnswer>) -> Plan {
    let (id, attempts) = (id("1"), attempts(made));
    let mut answers = TradeAnswers::default();
    answer.into_iter().for_each(|answer| answers.add(answer));
    rules(source).plan(
        &[DueOrder {
            id: &id,
            reply,
            attempts: &attempts,
        }],
        &answers,
        now(),
    )
}

/// Returns the answer to a query of a second ago about the order's first trade.
fn answer(facts: &OrderFacts, verdict: Verdict) -> TradeAnswer {
    let payment = facts.payments[0].clone();
    let queried_at = now() - Duration::from_secs(1);
    TradeAnswer::new(TradeQuery::new(id("1"), facts.deadline, payment, queried_at), verdict)
}

/// Plans an overdue order in the pipeline that queries gateways.
fn plan_answered(verdict: Verdict, made: u32) -> Plan {
    let facts = overdue_at_gateway();
    let answer = answer(&facts, verdict);
    plan(OrderSource::GatewayQueue, &loaded(facts), made, Some(answer))
}

fn ended(plan: &Plan) -> &Outcome {
    let [(_, outcome)] = plan.ended.as_slice() else {
        panic!("{plan:?}")
    };
    outcome
}

/// Returns the recheck of a plan that changes nothing else.
fn only_recheck(plan: &Plan) -> (&Recheck, &Outcome) {
    assert!(
        plan.close.is_empty() && plan.pay.is_empty() && plan.queries.is_empty(),
        "{plan:?}"
    );
    let [recheck] = plan.rechecks.as_slice() else {
        panic!("{plan:?}")
    };
    (recheck, ended(plan))
}

fn parked_for(plan: &Plan) -> ParkReason {
    assert!(
        plan.close.is_empty() && plan.pay.is_empty() && plan.rechecks.is_empty(),
        "{plan:?}"
    );
    let Outcome::Parked { reason, .. } = ended(plan) else {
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

// The rows of the table in `docs/payments.md`.

#[test]
fn a_payment_of_the_right_amount_is_recorded() {
    let plan = plan_answered(Verdict::Paid(receipt()), 3);
    let [payment] = plan.pay.as_slice() else {
        panic!("{plan:?}")
    };
    assert_eq!(
        (payment.receipt.transaction_id.as_str(), payment.trade_no.as_str()),
        ("4200", "842317")
    );
    let refund_no = payment::refund_no(&id("1"), "wechat", "4200");
    assert_eq!(
        payment.refund_no, refund_no,
        "the refund number is needed if the payment is late"
    );
    assert!(plan.close.is_empty() && plan.ended.is_empty() && plan.rechecks.is_empty());
}

#[test]
fn an_order_closes_if_its_trade_is_unpaid_and_closed() {
    let plan = plan_answered(Verdict::Unpaid, 0);
    let [closing] = plan.close.as_slice() else {
        panic!("{plan:?}")
    };
    assert_eq!(
        (closing.deadline, &closing.revision),
        (deadline(), &Some(Revision("7".to_owned())))
    );
    assert_eq!(
        closing.payments,
        [payment_facts()],
        "a payment that changes meanwhile prevents the close"
    );
    assert_eq!(closing.recheck, None);
    let [after_close] = plan.after_close.as_slice() else {
        panic!("{plan:?}")
    };
    assert_eq!(
        (after_close.notes[0].finding, &after_close.recheck),
        (TradeFinding::Gone, &None)
    );
    assert!(
        plan.notes.is_empty(),
        "nothing is recorded of the trade before the order is closed"
    );
}

#[test]
fn trades_that_are_being_paid_or_are_too_young_are_queried_later() {
    let at = now() + Duration::from_secs(5);
    for made in [0, 59] {
        let paying = plan_answered(
            Verdict::Later {
                at,
                why: RetryReason::UserPaying,
            },
            made,
        );
        let (recheck, outcome) = only_recheck(&paying);
        assert_eq!(
            (recheck.attempts.made, recheck.when),
            (made, RetryTime::at(at)),
            "waiting is no attempt"
        );
        assert_eq!(outcome, &Outcome::Retried(RetryReason::UserPaying));
    }
    // The longer the customer takes, the less often the trade is queried. After some hours each query counts.
    let after = |waited: Duration, made| {
        let facts = OrderFacts {
            deadline: Deadline::at(now() - waited),
            ..overdue_at_gateway()
        };
        let answer = answer(
            &facts,
            Verdict::Later {
                at,
                why: RetryReason::UserPaying,
            },
        );
        plan(OrderSource::GatewayQueue, &loaded(facts), made, Some(answer))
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
    assert_eq!(parked_for(&after(361 * MINUTE, 59)), ParkReason::PaymentUnknown);

    let young = plan_answered(
        Verdict::Later {
            at,
            why: RetryReason::TooEarly,
        },
        0,
    );
    let (recheck, _) = only_recheck(&young);
    assert_eq!(
        (recheck.attempts.made, recheck.when),
        (0, RetryTime::at(at)),
        "waiting for a known time is no attempt"
    );
}

#[test]
fn an_order_without_its_trade_closes_and_the_trade_is_queried_once_more() {
    let plan = plan_answered(absent(), 0);
    let [after_close] = plan.after_close.as_slice() else {
        panic!("{plan:?}")
    };
    assert_eq!(after_close.notes[0].finding, TradeFinding::Missed);
    assert_eq!(
        after_close.recheck.as_ref().unwrap().when,
        RetryTime::at(now() + 15 * MINUTE)
    );
    assert_eq!(plan.close[0].recheck, None, "a message schedules the recheck");

    for source in [OrderSource::SweepGateway, OrderSource::Request] {
        let facts = overdue_at_gateway();
        let answer = answer(&facts, absent());
        let plan = plan_of(source, facts, answer);
        assert_eq!(
            plan.close[0].recheck,
            Some(15 * MINUTE),
            "{source:?} publishes nothing, so the store schedules the recheck"
        );
        assert_eq!(plan.after_close[0].recheck, None, "{source:?}");
    }
}

fn plan_of(source: OrderSource, facts: OrderFacts, answer: TradeAnswer) -> Plan {
    plan(source, &loaded(facts), 0, Some(answer))
}

#[test]
fn a_trade_that_may_still_appear_is_queried_again() {
    let at = now() + Duration::from_secs(30);
    let plan = plan_answered(Verdict::NotFoundYet(at), 0);
    let (recheck, _) = only_recheck(&plan);
    assert_eq!((recheck.attempts.made, recheck.when.not_before), (1, at));
    assert_eq!(finding(&plan), TradeFinding::NotFound);
}

#[test]
fn an_order_is_parked_if_its_confirmed_trade_is_denied() {
    let missing = Verdict::needs_operator(ParkReason::TradeMissing, String::new());
    assert_eq!(parked_for(&plan_answered(missing, 0)), ParkReason::TradeMissing);
}

#[test]
fn an_order_without_a_clear_answer_is_parked_after_sixty_attempts_with_growing_delays() {
    let unclear = || Verdict::Unclear("timeout".to_owned());
    for (made, back_off_s) in [(0, 2), (1, 4), (5, 64), (30, 600), (58, 600)] {
        let plan = plan_answered(unclear(), made);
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
        assert_eq!(outcome, &Outcome::Retried(RetryReason::Unclear("timeout".to_owned())));
    }
    assert_eq!(parked_for(&plan_answered(unclear(), 59)), ParkReason::PaymentUnknown);
}

#[test]
fn an_unavailable_gateway_costs_no_attempt() {
    let plan = plan_answered(Verdict::Held("wrong key".to_owned()), 7);
    let (recheck, outcome) = only_recheck(&plan);
    assert_eq!(
        (recheck.attempts.made, recheck.when),
        (7, RetryTime::at(now() + Duration::from_secs(30)))
    );
    assert_eq!(outcome, &Outcome::Held("wrong key".to_owned()));
}

#[test]
fn a_wrong_payment_parks_the_order_and_changes_nothing() {
    for reason in [
        ParkReason::PaymentMismatch,
        ParkReason::RefundedAtGateway,
        ParkReason::IllegalTradeNo,
    ] {
        let plan = plan_answered(Verdict::needs_operator(reason, String::new()), 0);
        assert_eq!(parked_for(&plan), reason);
    }
}

// Cases that are not in the table.

#[test]
fn an_order_without_a_payment_closes_by_its_own_status() {
    let plan = plan(OrderSource::PaymentQueue, &loaded(overdue()), 0, None);
    let [closing] = plan.close.as_slice() else {
        panic!("{plan:?}")
    };
    assert_eq!((closing.payments.len(), closing.recheck), (0, None));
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
        assert_eq!((query.queried_at, &query.payment), (now(), &payment_facts()));
    }
    for source in [OrderSource::PaymentQueue, OrderSource::Sweep] {
        let plan = plan(source, &loaded(overdue_at_gateway()), 0, None);
        assert_eq!(ended(&plan), &Outcome::HandedOver(deadline()), "{source:?}");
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
        ended(&plan(OrderSource::PaymentQueue, &loaded(ahead), 0, None)),
        &Outcome::Waiting(due)
    );
    for status in [OrderStatus::Paid, OrderStatus::Closed, OrderStatus::Cancelled] {
        let settled = OrderFacts { status, ..overdue() };
        assert_eq!(
            ended(&plan(OrderSource::PaymentQueue, &loaded(settled), 0, None)),
            &Outcome::Unchanged
        );
    }
}

#[test]
fn an_answer_about_another_trade_or_another_deadline_does_not_count() {
    let queried = overdue_at_gateway();
    let changed: [fn(&mut OrderFacts, &mut PaymentFacts); 3] = [
        |_, payment| payment.trade_no = "842318".to_owned(),
        |_, payment| payment.prepay = Prepay::Created,
        |facts, _| facts.deadline = Deadline::at(now() - MINUTE),
    ];
    for change in changed {
        let (mut facts, mut payment) = (queried.clone(), payment_facts());
        change(&mut facts, &mut payment);
        facts.payments = vec![payment];
        let plan = plan_of(
            OrderSource::GatewayQueue,
            facts.clone(),
            answer(&queried, Verdict::Unpaid),
        );
        assert!(plan.close.is_empty() && plan.queries.len() == 1, "{facts:?}: {plan:?}");
        let plan = plan_of(
            OrderSource::GatewayQueue,
            facts,
            answer(&queried, Verdict::Paid(receipt())),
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
    let noted = |facts: &OrderFacts, verdict, exists| {
        let answer = TradeAnswer {
            exists,
            ..answer(&queried, verdict)
        };
        let plan = plan_of(OrderSource::GatewayQueue, facts.clone(), answer);
        assert_eq!(ended(&plan), &Outcome::Waiting(extended.deadline));
        plan.notes.first().map(|note| note.finding)
    };
    assert_eq!(noted(&extended, Verdict::Unpaid, true), Some(TradeFinding::Gone));
    assert_eq!(
        noted(&extended, Verdict::Unclear("timeout".to_owned()), true),
        Some(TradeFinding::Exists)
    );
    assert_eq!(
        noted(&extended, Verdict::NotFoundYet(now()), false),
        None,
        "it may appear until the new deadline"
    );
    // The shop has begun the payment anew meanwhile.
    let mut anew = extended.clone();
    anew.payments[0].created_at = now();
    assert_eq!(noted(&anew, Verdict::Unpaid, true), None);
}

#[test]
fn the_trade_of_an_ended_order_is_queried_until_it_can_no_longer_appear() {
    let first_missed = |ago: Duration, payable_until: Option<OffsetDateTime>, verdict: Verdict| {
        let payment = PaymentFacts {
            not_found_at: Some(now() - ago),
            payable_until,
            ..payment_facts()
        };
        let facts = OrderFacts {
            status: OrderStatus::Cancelled,
            payments: vec![payment],
            ..overdue()
        };
        let answer = answer(&facts, verdict);
        plan_of(OrderSource::GatewayQueue, facts, answer)
    };
    let early = first_missed(MINUTE, None, absent());
    assert_eq!(
        (finding(&early), ended(&early)),
        (TradeFinding::NotFound, &Outcome::Unchanged)
    );
    assert_eq!(early.rechecks[0].when, RetryTime::at(now() + 14 * MINUTE));
    // The query was a second ago, half a second too early: the trade may have appeared since.
    let barely = first_missed(15 * MINUTE + Duration::from_millis(500), None, absent());
    assert_eq!((finding(&barely), barely.rechecks.len()), (TradeFinding::NotFound, 1));
    // The sweep repeats the query until the trade can no longer appear.
    let late = first_missed(15 * MINUTE + Duration::from_secs(1), None, absent());
    assert_eq!((finding(&late), late.rechecks.len()), (TradeFinding::NotFound, 0));
    let over = Verdict::Absent {
        payable_until: now() - Duration::from_secs(2),
    };
    let last = first_missed(20 * MINUTE, None, over);
    assert_eq!((finding(&last), last.rechecks.len()), (TradeFinding::Absent, 0));
    let denied = || Verdict::needs_operator(ParkReason::TradeMissing, String::new());
    assert_eq!(
        finding(&first_missed(20 * MINUTE, None, denied())),
        TradeFinding::NotFound
    );
    let since = Some(now() - MINUTE);
    assert_eq!(finding(&first_missed(20 * MINUTE, since, denied())), TradeFinding::Gone);
    // Nobody has scanned the code.
    let payment = PaymentFacts {
        not_found_at: Some(now() - 20 * MINUTE),
        prepay: Prepay::Created,
        ..payment_facts()
    };
    let unscanned = OrderFacts {
        status: OrderStatus::Cancelled,
        payments: vec![payment],
        ..overdue()
    };
    let over = answer(
        &unscanned,
        Verdict::Absent {
            payable_until: now() - Duration::from_secs(2),
        },
    );
    assert_eq!(
        finding(&plan_of(OrderSource::GatewayQueue, unscanned, over)),
        TradeFinding::Gone
    );

    let facts = OrderFacts {
        status: OrderStatus::Cancelled,
        ..overdue_at_gateway()
    };
    let answer = answer(&facts, Verdict::Unpaid);
    assert_eq!(
        finding(&plan_of(OrderSource::GatewayQueue, facts, answer)),
        TradeFinding::Gone
    );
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
        let (reason, money) = (ParkReason::PaymentMismatch, Some(Box::new(money.clone())));
        let answer = answer(
            &facts,
            Verdict::Person {
                reason,
                detail: "too little".to_owned(),
                money,
            },
        );
        let plan = plan_of(OrderSource::GatewayQueue, facts, answer);
        let [unmatched] = plan.unmatched.as_slice() else {
            panic!("{plan:?}")
        };
        assert_eq!(
            (unmatched.problem.as_str(), unmatched.payment.money.said.as_slice()),
            ("too little", b"signed".as_slice())
        );
        let parked = matches!(ended(&plan), Outcome::Parked { .. });
        assert_eq!(
            parked,
            status == OrderStatus::Pending,
            "{status}: an ended order is not parked"
        );
        assert_eq!(plan.notes.len(), usize::from(!parked), "the trade is not queried again");
    }
}

/// Returns an order with payments at two gateways.
fn two_payments(status: OrderStatus) -> OrderFacts {
    let other = PaymentFacts {
        gateway: "http".to_owned(),
        ..payment_facts()
    };
    OrderFacts {
        status,
        payments: vec![payment_facts(), other],
        ..overdue()
    }
}

fn plan_of_two(facts: &OrderFacts, verdicts: [Verdict; 2]) -> Plan {
    let mut answers = TradeAnswers::default();
    for (payment, verdict) in facts.payments.iter().zip(verdicts) {
        let query = TradeQuery::new(id("1"), facts.deadline, payment.clone(), now());
        answers.add(TradeAnswer::new(query, verdict));
    }
    let (id, attempts) = (id("1"), attempts(0));
    let orders = [DueOrder {
        id: &id,
        reply: &loaded(facts.clone()),
        attempts: &attempts,
    }];
    rules(OrderSource::GatewayQueue).plan(&orders, &answers, now())
}

#[test]
fn an_order_with_several_payments_closes_if_each_gateway_confirms_that_it_is_unpaid() {
    let facts = two_payments(OrderStatus::Pending);
    let queried = plan(OrderSource::GatewayQueue, &loaded(facts.clone()), 0, None);
    assert_eq!(queried.queries[0].1.len(), 2);
    let closed = plan_of_two(&facts, [Verdict::Unpaid, absent()]);
    assert_eq!(closed.close[0].payments, facts.payments);
    let notes: Vec<TradeFinding> = closed.after_close[0].notes.iter().map(|note| note.finding).collect();
    assert_eq!(notes, [TradeFinding::Gone, TradeFinding::Missed]);
    assert!(closed.after_close[0].recheck.is_some());

    // The finding about one trade is recorded while the other is not clear.
    let waits = plan_of_two(&facts, [Verdict::Unpaid, Verdict::Unclear("timeout".to_owned())]);
    assert_eq!((finding(&waits), waits.close.len()), (TradeFinding::Gone, 0));
    let held = plan_of_two(&facts, [Verdict::Unpaid, Verdict::Held("down".to_owned())]);
    assert_eq!(
        (finding(&held), ended(&held)),
        (TradeFinding::Gone, &Outcome::Held("down".to_owned()))
    );
    for (verdicts, gateway) in [
        (
            [Verdict::Unclear("timeout".to_owned()), Verdict::Paid(receipt())],
            "http",
        ),
        ([Verdict::Paid(receipt()), Verdict::Held("down".to_owned())], "wechat"),
    ] {
        let paid = plan_of_two(&facts, verdicts);
        assert_eq!((paid.pay.len(), paid.pay[0].gateway.as_str()), (1, gateway));
    }
}

#[test]
fn a_trade_that_was_seen_is_recorded_as_existing() {
    let facts = overdue_at_gateway();
    let seen = TradeAnswer {
        exists: true,
        ..answer(&facts, Verdict::Unclear("timeout".to_owned()))
    };
    assert_eq!(
        finding(&plan_of(OrderSource::GatewayQueue, facts, seen)),
        TradeFinding::Exists
    );
}

#[test]
fn an_unknown_order_is_loaded_again_and_then_parked() {
    for (made, back_off_s) in [(0, 1), (3, 8)] {
        let plan = plan(OrderSource::PaymentQueue, &ItemReply::Unknown, made, None);
        let Outcome::ReloadLater { attempts, when } = ended(&plan) else {
            panic!("{plan:?}")
        };
        assert_eq!(
            (attempts.made, when),
            (
                made + 1,
                &RetryTime {
                    not_before: now(),
                    back_off: Duration::from_secs(back_off_s)
                }
            )
        );
    }
    assert_eq!(
        parked_for(&plan(OrderSource::PaymentQueue, &ItemReply::Unknown, 4, None)),
        ParkReason::UnknownOrder
    );

    let paid = answer(&overdue_at_gateway(), Verdict::Paid(receipt()));
    let plan = plan(OrderSource::GatewayQueue, &ItemReply::Unknown, 0, Some(paid));
    let Outcome::Parked { detail, .. } = ended(&plan) else {
        panic!("{plan:?}")
    };
    assert!(detail.contains("4200"), "the detail names the transaction: {detail}");
}

#[test]
fn locked_and_delayed_orders_are_loaded_again() {
    let locked = plan(
        OrderSource::PaymentQueue,
        &ItemReply::Locked("in use".to_owned()),
        1,
        None,
    );
    let Outcome::ReloadLater { attempts, when } = ended(&locked) else {
        panic!("{locked:?}")
    };
    assert_eq!(
        (attempts.made, *when),
        (
            2,
            RetryTime {
                not_before: now(),
                back_off: Duration::from_secs(2)
            }
        )
    );
    let locked = plan(
        OrderSource::PaymentQueue,
        &ItemReply::Locked("in use".to_owned()),
        31,
        None,
    );
    assert_eq!(parked_for(&locked), ParkReason::StaysLocked);

    let later = plan(OrderSource::PaymentQueue, &ItemReply::Later(MINUTE), 1, None);
    let Outcome::ReloadLater { attempts, when } = ended(&later) else {
        panic!("{later:?}")
    };
    assert_eq!((attempts.made, *when), (1, RetryTime::at(now() + MINUTE)));

    assert_eq!(
        plan(OrderSource::PaymentQueue, &ItemReply::Changed, 0, None).reload,
        [id("1")]
    );
    let unreadable = plan(
        OrderSource::PaymentQueue,
        &ItemReply::Refused("no deadline".to_owned()),
        0,
        None,
    );
    assert_eq!(parked_for(&unreadable), ParkReason::UnreadableOrder);
}

#[test]
fn the_same_orders_answers_and_time_give_the_same_plan() {
    let at: OffsetDateTime = now() + MINUTE;
    for verdict in [
        Verdict::Unpaid,
        absent(),
        Verdict::NotFoundYet(at),
        Verdict::Unclear("x".to_owned()),
    ] {
        assert_eq!(
            plan_answered(verdict.clone(), 9),
            plan_answered(verdict, 9),
            "plans are deterministic"
        );
    }
}
