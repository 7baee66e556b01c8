//! Orders that meet no condition of the shop file.

use store::orders::RecordedTrade;

use super::*;

fn unclassified(trade_age: Duration, trades_open_until: Deadline) -> LoadedOrder {
    let trade = PaymentFacts {
        created_at: now() - trade_age,
        ..payment_facts()
    };
    let recorded = RecordedTrade {
        gateway: trade.gateway.clone(),
        trade_no: trade.trade_no.clone(),
        is_abandoned: true,
        ..RecordedTrade::default()
    };

    LoadedOrder {
        facts: OrderFacts {
            status: OrderStatus::Cancelled,
            payments: vec![trade],
            ..overdue()
        },
        creation: None,
        revision: None,
        hold: None,
        is_unclassified: true,
        is_paused: false,
        trades_open_until: Some(trades_open_until),
        trades: vec![recorded],
    }
}

#[test]
fn a_trade_closes_only_after_its_time_and_keeps_its_authorization() {
    for (until, closes) in [
        (Deadline::NEVER, false),
        (Deadline::at(now() + MINUTE), false),
        (deadline(), true),
    ] {
        let plan = plan(
            OrderSource::GatewayQueue,
            &ItemReply::Done(unclassified(MINUTE, until)),
            0,
            None,
        );

        let query = &plan.queries[0].1[0];
        assert_eq!((query.closes, query.is_abandoned), (closes, false), "{until}");
        assert_eq!(plan.trade_closes(), []);
    }
}

#[test]
fn an_open_trade_is_queried_less_and_less_often_and_needs_no_message() {
    for (age_minutes, until, is_under_way, pause_minutes) in [
        (0, Deadline::NEVER, false, 1),
        (10_000, Deadline::NEVER, false, 5000),
        (10_000, Deadline::NEVER, true, 360),
        (20, Deadline::at(now() + 3 * MINUTE), false, 3),
    ] {
        let order = unclassified(age_minutes * MINUTE, until);
        let mut response = response(&order.facts, later(now(), RetryReason::TooEarly));
        response.exists = true;
        response.observed.is_under_way = is_under_way;

        let plan = plan(OrderSource::GatewayQueue, &ItemReply::Done(order), 0, Some(response));

        assert_eq!(plan.notes[0].next_query, Some(pause_minutes * MINUTE));
        assert_eq!(only_outcome(&plan), &OrderOutcome::Unchanged);
        assert_eq!(plan.rechecks, []);
    }
}

#[test]
fn the_queries_end_when_the_trade_has_expired() {
    let mut order = unclassified(3000 * MINUTE, Deadline::NEVER);
    order.facts.payments[0].not_found_at = Some(now() - 60 * MINUTE);
    let expired = Verdict::Absent {
        payable_until: now() - MINUTE,
    };

    for verdict in [Verdict::Unpaid, expired] {
        let response = response(&order.facts, verdict);
        let plan = plan(
            OrderSource::SweepGateway,
            &ItemReply::Done(order.clone()),
            0,
            Some(response),
        );
        assert!(
            matches!(finding(&plan), TradeFinding::Gone | TradeFinding::Absent),
            "{plan:?}"
        );
    }
}
