//! Plans for orders with trades at two gateways.

use super::*;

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
    let mut responses = TradeResponses::default();
    for (payment, verdict) in facts.payments.iter().zip(verdicts) {
        let query = TradeQuery::new(id("1"), facts.deadline, payment.clone(), now());
        responses.add(TradeResponse::new(query, verdict));
    }

    let id = id("1");
    let attempts = attempts(0);
    let orders = [DueOrder {
        id: &id,
        reply: &loaded(facts.clone()),
        attempts: &attempts,
    }];
    rules(OrderSource::GatewayQueue).plan(&orders, &responses, now())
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
}

#[test]
fn a_closed_trade_is_recorded_while_another_is_unclear() {
    let facts = two_payments(OrderStatus::Pending);

    let retried = plan_of_two(&facts, [Verdict::Unpaid, Verdict::Unclear("timeout".to_owned())]);
    assert_eq!(finding(&retried), TradeFinding::Gone);
    assert_eq!(retried.close.len(), 0);

    let deferred = plan_of_two(&facts, [Verdict::Unpaid, Verdict::Held("down".to_owned())]);
    assert_eq!(finding(&deferred), TradeFinding::Gone);
    assert_eq!(only_outcome(&deferred), &OrderOutcome::Deferred("down".to_owned()));
}

#[test]
fn a_paid_trade_pays_the_order_while_another_is_unclear() {
    let facts = two_payments(OrderStatus::Pending);

    for (verdicts, gateway) in [
        (
            [Verdict::Unclear("timeout".to_owned()), Verdict::Paid(receipt())],
            "http",
        ),
        ([Verdict::Paid(receipt()), Verdict::Held("down".to_owned())], "wechat"),
    ] {
        let paid = plan_of_two(&facts, verdicts);
        assert_eq!(paid.pay.len(), 1);
        assert_eq!(paid.pay[0].gateway.as_str(), gateway);
    }
}

#[test]
fn only_trades_that_the_same_gateway_has_reported_count_as_seen() {
    let queried = payment_facts();
    let ItemReply::Done(mut order) = loaded(overdue_at_gateway()) else {
        unreachable!()
    };

    for (gateway, trade_no, is_seen, expected) in [
        ("wechat", queried.trade_no.as_str(), true, (true, false)),
        ("wechat", queried.trade_no.as_str(), false, (false, false)),
        ("wechat", "other", true, (false, true)),
        ("wechat", "other", false, (false, false)),
        ("alipay", "other", true, (false, false)),
    ] {
        order.trades = vec![store::orders::RecordedTrade {
            gateway: gateway.to_owned(),
            trade_no: trade_no.to_owned(),
            is_seen,
            ..Default::default()
        }];

        let query = trade_query(&id("1"), &order, &queried, now());

        assert_eq!((query.is_seen, query.is_other_seen), expected, "{:?}", order.trades);
    }
}
