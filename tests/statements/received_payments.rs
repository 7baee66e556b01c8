//! `received_payments.sql` and `unmatched_payments.sql`: reports that are stored without changing an order.

use order::ReportedPayment;
use store::orders::{Mismatch, ReceivedPayment, UnmatchedPayment};
use tests::World;

use crate::rows::{HOUR, arrange, assert_rows, assert_table, cny, id, insert_orders};

/// Returns a report from WeChat Pay whose trade number and transaction ID are the order's ID.
fn report(order: &str) -> ReceivedPayment {
    ReceivedPayment {
        id: Some(id(order)),
        gateway: "wechat".to_owned(),
        trade_no: order.to_owned(),
        money: ReportedPayment {
            transaction_id: Some(order.to_owned()),
            paid_at: None,
            amount: Some(cny(1999)),
            said: Vec::new(),
        },
        other_ids: Vec::new(),
    }
}

/// Returns true if the payment needs an operator.
async fn record_unmatched(world: &World, payment: ReceivedPayment, mismatch: Mismatch) -> bool {
    let unmatched = UnmatchedPayment {
        payment,
        mismatch,
        problem: "details".to_owned(),
    };
    world.store().record_unmatched(&unmatched).await.unwrap()
}

#[tokio::test]
async fn a_report_is_stored_unless_its_transaction_is_recorded_at_the_same_gateway() {
    let world = World::without_broker().await;
    let rows = "
        insert into payments (order_id, gateway, transaction_id, trade_no, state)
        select *, order_id, 'paid' from (values
            ('recorded', 'wechat', 'recorded'),
            ('replaced-account', 'wechat@a', 'replaced-account'),
            ('other-gateway', 'alipay', 'other-gateway'),
            ('other-transaction', 'wechat', 't-2')
        ) cases (order_id, gateway, transaction_id)";
    arrange(&world, rows).await;

    let reports = ["recorded", "replaced-account", "other-gateway", "other-transaction"].map(report);
    world.store().receive_payments(&reports, HOUR).await.unwrap();

    let stored = "select order_id from received_payments";
    assert_rows(&world, stored, &["other-gateway", "other-transaction"]).await;
    world.close().await;
}

#[tokio::test]
async fn a_payment_without_an_order_adds_no_trade_to_an_order_whose_id_is_its_trade_number() {
    let world = World::without_broker().await;
    insert_orders(&world, "unrelated underpaid", "pending", "1 hour").await;
    let without_order = ReceivedPayment {
        id: None,
        ..report("unrelated")
    };

    for (payment, mismatch) in [
        (without_order, Mismatch::UnknownOrder),
        (report("underpaid"), Mismatch::WrongAmount),
    ] {
        assert!(record_unmatched(&world, payment, mismatch).await);
    }

    assert_rows(&world, "select order_id from payments", &["underpaid"]).await;
    world.close().await;
}

#[tokio::test]
async fn a_later_report_that_names_an_order_assigns_the_payment() {
    let world = World::without_broker().await;
    let reported_for = |order| ReceivedPayment {
        id: order,
        ..report("trade")
    };

    record_unmatched(&world, reported_for(None), Mismatch::UnknownOrder).await;
    record_unmatched(&world, reported_for(Some(id("a"))), Mismatch::WrongAmount).await;

    assert_rows(&world, "select order_id from received_payments", &["a"]).await;
    world.close().await;
}

#[tokio::test]
async fn a_repeated_report_keeps_a_final_outcome_and_follows_an_operators_decision() {
    let world = World::without_broker().await;
    for order in ["applied", "resolved"] {
        record_unmatched(&world, report(order), Mismatch::WrongAmount).await;
    }
    let decisions = "
        insert into payments (order_id, gateway, trade_no, state, transaction_id)
        values ('applied', 'wechat', 'applied', 'paid', 'applied');
        update received_payments set outcome = order_id where order_id = 'applied';
        select overdue_end_entry(refund_no, 'resolved', 'x') from refunds;
        select overdue_add_notice('notice', 'resolved_but_waiting', 'resolved', 'wechat', 'resolved', 'resolved', 1999,
                                  'CNY', 'x', null)";
    arrange(&world, decisions).await;

    for order in ["applied", "resolved"] {
        assert!(!record_unmatched(&world, report(order), Mismatch::WrongAmount).await);
    }

    let expected = [["applied", "applied"], ["resolved", "left_to_shop"]];
    assert_table(&world, "select order_id, outcome from received_payments", &expected).await;
    world.close().await;
}
