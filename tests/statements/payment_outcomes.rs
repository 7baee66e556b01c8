//! `payment_outcomes.sql`: which records count for a payment's outcome, amount and transaction ID.

use tests::World;

use crate::rows::{ENTRIES, arrange, assert_rows, assert_table, insert_orders};

#[tokio::test]
async fn only_the_payments_own_entries_decide_its_outcome() {
    let world = World::without_broker().await;
    let rows = "
        insert into refunds (trade_no, gateway, transaction_id, kind, resolution, state,
                             refund_no, order_id, reason, succeeded_at)
        select *, trade_no, trade_no, 'x', case state when 'succeeded' then now() end from (values
            ('refunded',          'wechat', 't-1', 'refund',    null,       'succeeded'),
            ('resolved',          'wechat', 't-1', 'refund',    'resolved', 'succeeded'),
            ('other-gateway',     'alipay', 't-1', 'refund',    null,       'succeeded'),
            ('other-transaction', 'wechat', 't-2', 'refund',    null,       'succeeded'),
            ('notice',            'wechat', 't-1', 'notice',    null,       'needs_person'),
            ('matched',           'wechat', 't-1', 'unmatched', 'matched',  'succeeded')
        ) cases (trade_no, gateway, transaction_id, kind, resolution, state)";
    arrange(&world, rows).await;

    let outcomes = "select trade_no, outcome from refunds, overdue_payment_outcome(trade_no, 'wechat', 't-1', '0')";
    assert_table(
        &world,
        outcomes,
        &[["refunded", "refunded"], ["resolved", "left_to_shop"]],
    )
    .await;
    world.close().await;
}

#[tokio::test]
async fn a_payment_is_applied_only_if_a_paid_order_has_its_transaction_at_its_gateway() {
    let world = World::without_broker().await;
    insert_orders(&world, "same other-gateway other-transaction", "paid", "0").await;
    let rows = "
        insert into payments (order_id, trade_no, gateway, transaction_id, state)
        select id, id, 'wechat', id, 'paid' from orders;
        update payments set gateway = 'alipay' where order_id = 'other-gateway';
        update payments set transaction_id = 't-2' where order_id = 'other-transaction'";
    arrange(&world, rows).await;

    let outcomes = "select id, outcome from orders, overdue_payment_outcome(id, 'wechat', id, '0')";
    assert_table(&world, outcomes, &[["same", "applied"]]).await;
    world.close().await;
}

#[tokio::test]
async fn a_joint_amount_includes_only_other_orders_with_the_same_gateway_and_currency() {
    let world = World::without_broker().await;
    insert_orders(&world, "own included other-gateway other-currency", "pending", "0").await;
    let rows = "
        insert into payments (order_id, gateway, trade_no) select id, 'wechat', 'joint' from orders;
        update payments set gateway = 'alipay' where order_id = 'other-gateway';
        update orders set currency = 'USD' where id = 'other-currency'";
    arrange(&world, rows).await;

    let amount = "select others_minor from overdue_joint_amount('own', 'wechat', 'joint', 'CNY')";
    assert_rows(&world, amount, &["1999"]).await;
    world.close().await;
}

#[tokio::test]
async fn another_id_of_a_payment_is_resolved_only_at_the_orders_gateway() {
    let world = World::without_broker().await;
    let rows = "
        insert into payments (order_id, gateway, trade_no) values ('a', 'stripe', 'trade'), ('b', 'wechat', 'trade');
        insert into received_payments (trade_no, gateway, transaction_id, account, order_id, other_ids)
        values ('trade', 'stripe', 'pi_1', 'stripe', 'a', '{ch_1}')";
    arrange(&world, rows).await;

    let resolved = "select gateway, overdue_transaction_named(order_id, 'ch_1') from payments";
    assert_table(&world, resolved, &[["stripe", "pi_1"], ["wechat", "ch_1"]]).await;
    world.close().await;
}

#[tokio::test]
async fn the_outcome_of_an_ended_entry_shows_what_became_of_its_money() {
    let world = World::without_broker().await;
    insert_orders(&world, "free reduced returned kept-too kept-instead", "paid", "0").await;
    let rows = format!(
        "{ENTRIES};
         update orders set transaction_id = 'other';
         select overdue_end_entry(id, case when id like 'kept-%' then 'accepted' else 'resolved' end, 'x') from orders;
         update refunds set amount_minor = 0 where order_id in ('free', 'returned');
         update refunds set went_back = true where order_id in ('reduced', 'returned');
         update refunds set obstacle = 'kept_payment_changed' where order_id = 'kept-instead'"
    );
    arrange(&world, &rows).await;

    let outcomes = "select id, coalesce(reason, outcome)
                    from orders, overdue_payment_outcome(id || '/1', 'wechat', id || '/1', '0')";
    let expected = [
        ["free", "left_by_operator"],
        ["kept-instead", "applied"],
        ["kept-too", "left_by_operator"],
        ["reduced", "left_by_operator"],
        ["returned", "returned_by_shop"],
    ];
    assert_table(&world, outcomes, &expected).await;
    world.close().await;
}

#[tokio::test]
async fn the_payment_of_a_cancelled_order_is_left_to_the_shop_only_if_the_order_was_paid_before() {
    let world = World::without_broker().await;
    insert_orders(&world, "paid pending", "cancelled", "0").await;
    let rows = "
        insert into payments (order_id, trade_no, gateway, transaction_id, state)
        select id, id, 'wechat', id, 'paid' from orders;
        insert into order_log (order_id, from_status, to_status, reason, actor)
        select id, id, 'cancelled', 'x', 'shop' from orders";
    arrange(&world, rows).await;

    let outcomes = "select id, outcome from orders, overdue_payment_outcome(id, 'wechat', id, '0')";
    assert_table(&world, outcomes, &[["paid", "left_to_shop"]]).await;
    world.close().await;
}
