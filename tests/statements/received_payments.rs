//! `received_payments.sql` and `unmatched_payments.sql`: reports that are stored without changing an order.

use order::ReportedPayment;
use store::{Mismatch, ReceivedPayment, UnmatchedPayment};
use tests::World;

use crate::rows::{HOUR, arrange, assert_rows, cny, id, insert_orders};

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
        let unmatched = UnmatchedPayment {
            payment,
            mismatch,
            problem: "details".to_owned(),
        };
        assert!(world.store().record_unmatched(&unmatched).await.unwrap());
    }

    assert_rows(&world, "select order_id from payments", &["underpaid"]).await;
    world.close().await;
}
