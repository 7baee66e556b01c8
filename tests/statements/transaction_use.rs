//! `overdue_transaction_use(order, gateway, trade, transaction, is_combined)` reports whether a gateway transaction is
//! already recorded for another trade, another order or a refund. `wechat@a` is a replaced account of `wechat`, and a
//! combined payment is one transaction that pays several orders.

use database::Purpose;
use tests::{World, remote_table, scanned_by};

use crate::payment_helpers::payment;
use crate::rows::{arrange, assert_rows, assert_table, id};

#[tokio::test]
async fn transaction_is_counted_if_another_trade_of_the_order_has_it_at_the_same_gateway() {
    let world = World::without_broker().await;
    let rows = "
        insert into payments (order_id, gateway, trade_no, transaction_id, state) select *, 'paid' from (values
            ('other-trade', 'wechat', 'first', 'other-trade'),
            ('replaced-account', 'wechat@a', 'second', 'replaced-account'),
            ('same-trade', 'wechat', 'second', 'same-trade'),
            ('other-gateway', 'alipay', 'first', 'other-gateway'),
            ('other-transaction', 'wechat', 'first', 't-2')
        ) cases (order_id, gateway, trade_no, transaction_id)";
    arrange(&world, rows).await;

    let counted = "
        select order_id from payments, overdue_transaction_use(order_id, 'wechat', 'second', order_id, false)
        where is_counted";
    assert_rows(&world, counted, &["other-trade", "replaced-account"]).await;
    world.close().await;
}

#[tokio::test]
async fn transaction_conflicts_with_another_order_unless_both_payments_are_combined() {
    let world = World::without_broker().await;
    let rows = "
        insert into payments (transaction_id, order_id, gateway, combined, trade_no, state)
        select *, 'trade', 'paid' from (values
            ('single', 'o-1', 'wechat', false),
            ('single-at-other-gateway', 'o-2', 'alipay', false),
            ('single-of-own-order', 'own-1', 'wechat', false),
            ('combined', 'o-3', 'wechat', true),
            ('combined-at-other-gateway', 'o-4', 'alipay', true),
            ('combined-of-own-order', 'own-2', 'wechat', true)
        ) cases (transaction_id, order_id, gateway, combined)";
    arrange(&world, rows).await;

    // Whether the new payment is combined, and its conflicts as `[transaction, other order]`.
    let cases = [
        (false, vec![["combined", "o-3"], ["single", "o-1"]]),
        (true, vec![["single", "o-1"]]),
    ];
    for (is_combined, expected) in cases {
        let conflicts = format!(
            "select transaction_id, other_order
             from payments, overdue_transaction_use(
                 case when order_id like 'own-%' then order_id else 'new' end,
                 'wechat', 'trade', transaction_id, {is_combined})
             where other_order is not null"
        );
        assert_table(&world, &conflicts, &expected).await;
    }
    world.close().await;
}

#[tokio::test]
async fn a_transaction_is_refunded_or_partly_returned_only_by_its_own_refunds() {
    let world = World::without_broker().await;
    // `overdue-` rows are refunds. An `unplaced-` row with `went_back` was partly returned at the gateway by hand.
    let rows = "
        insert into refunds (order_id, refund_no, gateway, transaction_id, went_back, trade_no, reason, state)
        select *, order_id, 'late', 'needs_person' from (values
            ('refunded', 'overdue-1', 'wechat', 't-1', true),
            ('refunded-at-replaced-account', 'overdue-2', 'wechat@a', 't-1', false),
            ('refunded-at-other-gateway', 'overdue-3', 'alipay', 't-1', false),
            ('refunded-other-transaction', 'overdue-4', 'wechat', 't-2', false),
            ('shared', 'shared-5', 'wechat', 't-1', false),
            ('returned', 'unplaced-6', 'wechat', 't-1', true),
            ('returned-at-replaced-account', 'unplaced-7', 'wechat@a', 't-1', true),
            ('returned-at-other-gateway', 'unplaced-8', 'alipay', 't-1', true),
            ('returned-other-transaction', 'unplaced-9', 'wechat', 't-2', true),
            ('not-returned', 'unplaced-10', 'wechat', 't-1', false)
        ) cases (order_id, refund_no, gateway, transaction_id, went_back)";
    arrange(&world, rows).await;

    // A row is found by its order, and for another order of a joint payment by its trade.
    for arguments in [
        "order_id, 'wechat', 'trade', 't-1', false",
        "'other', 'wechat', trade_no, 't-1', true",
    ] {
        let uses = format!("select order_id from refunds, overdue_transaction_use({arguments})");
        let refunded = format!("{uses} where is_refunded");
        assert_rows(&world, &refunded, &["refunded", "refunded-at-replaced-account"]).await;

        let partly_returned = format!("{uses} where is_partly_returned");
        assert_rows(&world, &partly_returned, &["returned", "returned-at-replaced-account"]).await;
    }
    world.close().await;
}

#[tokio::test]
async fn a_new_transaction_is_checked_without_reading_all_payments() {
    let world = World::without_broker().await;
    let rows = "
        insert into payments (order_id, gateway, trade_no, state, transaction_id, combined)
        select 'o-' || n, 'wechat', 'o-' || n, 'paid', 't-' || n, n % 2 = 0 from generate_series(1, 3000) n;
        analyze payments";
    arrange(&world, rows).await;

    let mut transaction = world.pool.begin().await.unwrap();

    let scanned = scanned_by(&mut transaction, "payments", async |connection| {
        let check = "select * from overdue_transaction_use('new', 'wechat', 'new', 't-new', false)";
        sqlx::query(check).execute(connection).await.unwrap();
    })
    .await;
    assert_eq!(scanned, 0);

    transaction.rollback().await.unwrap();
    world.close().await;
}

#[tokio::test]
async fn an_accepted_transaction_is_neither_refunded_nor_partly_returned() {
    let world = World::without_broker().await;
    let rows = "
        insert into refunds (refund_no, kind, order_id, gateway, trade_no, transaction_id, went_back, reason,
                             state, succeeded_at, resolution)
        select kind, kind, 'a', 'wechat', 'a', 't-1', true, 'x', 'succeeded', now(), 'accepted'
        from unnest(array['unmatched', 'disputed']) kind";
    arrange(&world, rows).await;

    let uses = "select is_refunded, is_partly_returned from overdue_transaction_use('a', 'wechat', 'a', 't-1', false)";
    assert_table(&world, uses, &[["false", "false"]]).await;
    world.close().await;
}

#[tokio::test]
async fn a_transaction_of_another_order_is_shared_unless_it_is_the_joint_payment_of_this_trade() {
    let world = World::without_broker().await;
    // The three reported transactions already pay other orders. Only `joint/1` does so under the reported trade number.
    // The other two trades have a payment too, but it is another transaction or is not combined.
    let rows = "
        insert into payments (order_id, trade_no, transaction_id, combined, gateway, state)
        select *, 'paid' from (values
            ('o-1', 'joint/1', 'joint/1', true, 'wechat'),
            ('o-2', 'elsewhere', 'other-transaction/1', true, 'wechat'),
            ('o-3', 'other-transaction/1', 't-2', true, 'wechat'),
            ('o-4', 'elsewhere', 'single/1', true, 'wechat'),
            ('single', 'single/1', 'single/1', false, 'wechat')
        ) cases";
    arrange(&world, rows).await;
    let table = remote_table(world.client(1, Purpose::Settle));

    let reported = ["joint", "other-transaction", "single"].map(|order| payment(order, 1));
    let shared = table.withheld_payments(&reported).await.unwrap();

    assert_eq!(shared, [id("other-transaction"), id("single")].into());
    world.close().await;
}
