//! `pruning.sql`: the records that are deleted, and those that stay.

use tests::World;

use crate::rows::{arrange, orders, texts};

/// Returns a world with these orders, which were due and paid 60 days ago.
async fn paid_long_ago(ids: &str) -> World {
    let world = World::without_broker().await;
    orders(&world, ids, "paid", "-60 days").await;
    arrange(
        &world,
        "update orders set created_at = payment_deadline, paid_at = payment_deadline",
    )
    .await;
    world
}

/// Returns the orders that may be deleted if records are kept for 30 days.
async fn prunable(world: &World) -> Vec<String> {
    texts(
        world,
        "select unnest(overdue_prunable(array_agg(id), now() - interval '30 days')) from orders",
    )
    .await
}

#[tokio::test]
async fn an_order_stays_until_it_has_ended_long_ago_and_its_message_has_arrived() {
    let world = paid_long_ago("old paid-recently just-due pending").await;
    arrange(
        &world,
        "update orders set paid_at = now() - interval '29 days' where id = 'paid-recently';
         update orders set payment_deadline = now() - interval '1 minute' where id = 'just-due';
         update orders set status = 'pending', paid_at = null where id = 'pending'",
    )
    .await;
    assert_eq!(prunable(&world).await, ["old"]);
    world.close().await;
}

#[tokio::test]
async fn an_order_stays_while_a_trade_is_open_or_a_refund_is_unfinished_or_recent() {
    let world = paid_long_ago("open-trade closed-trade no-gateway refunding refunded-recently refunded-long-ago").await;
    arrange(
        &world,
        "insert into payments (order_id, gateway, trade_no, state)
         values ('open-trade', 'wechat', 't-1', 'open'), ('closed-trade', 'wechat', 't-2', 'closed'), ('no-gateway', 'none', 't-3', 'open');
         insert into refunds (order_id, state, succeeded_at, refund_no, gateway, trade_no, reason)
         select *, column1, 'wechat', column1, 'late' from (values
             ('refunding', 'needs_person', null),
             ('refunded-recently', 'succeeded', now() - interval '29 days'),
             ('refunded-long-ago', 'succeeded', now() - interval '31 days')) cases",
    )
    .await;
    assert_eq!(
        prunable(&world).await,
        ["closed-trade", "no-gateway", "refunded-long-ago"]
    );
    world.close().await;
}

#[tokio::test]
async fn an_order_stays_while_its_message_its_stock_or_its_close_needs_work() {
    let world = paid_long_ago("parked dropped missing-stock stock-due stock-settled closing").await;
    arrange(
        &world,
        "insert into parked (orders, state, changed_at, fingerprint, reason, routing_key, body, first_at, last_at)
         select array[id], state, changed_at, id::bytea, 'unknown_order', 'due', '', now(), now()
         from (values ('parked', 'held', null), ('dropped', 'dropped', now())) cases (id, state, changed_at);
         insert into missing_stock values ('missing-stock', 'tea', 1);
         insert into unreserved_orders (order_id, is_due) values ('stock-due', true), ('stock-settled', false);
         insert into shop_closes values ('closing', gen_random_uuid(), now())",
    )
    .await;
    assert_eq!(prunable(&world).await, ["dropped", "stock-settled"]);
    world.close().await;
}

#[tokio::test]
async fn a_page_of_idempotency_keys_loses_only_its_old_keys_of_settled_orders_as_the_dry_run_reports() {
    let world = paid_long_ago("settled").await;
    orders(&world, "pending", "pending", "1 hour").await;
    arrange(
        &world,
        "insert into idempotency_keys (key, order_id, outcome, created_at)
         select key, id, 'closed', now() - days * interval '1 day' from (values
             ('1-previous-page', 'settled', 60), ('2-old', 'settled', 60), ('3-recent', 'settled', 29), ('4-pending', 'pending', 60),
             ('5-next-page', 'settled', 60)) cases (key, id, days)",
    )
    .await;
    for is_dry_run in [true, false] {
        let prune = format!(
            "select deleted from overdue_prune('idempotency_keys', '1-previous-page', now() - interval '30 days', {is_dry_run}, 3)"
        );
        assert_eq!(
            texts(&world, &prune).await,
            [r#"[{"idempotency_keys": 1}]"#],
            "dry run: {is_dry_run}"
        );
    }
    let left = texts(&world, "select key from idempotency_keys").await;
    assert_eq!(left, ["1-previous-page", "3-recent", "4-pending", "5-next-page"]);
    world.close().await;
}

#[tokio::test]
async fn pruning_is_recorded_only_if_it_reaches_further_than_before() {
    let world = paid_long_ago("first second third").await;
    let prune_one = async |before: &str| {
        world
            .execute(&format!("select overdue_prune('orders', '', {before}, false, 1)"))
            .await;
        texts(&world, "select pruned_at from order_policy").await
    };
    let first = prune_one("now() - interval '40 days'").await;
    assert_eq!(prune_one("(select pruned_before from order_policy)").await, first);
    assert_ne!(prune_one("now() - interval '30 days'").await, first);
    assert_eq!(world.query_i64("select count(*) from orders").await, 0);
    world.close().await;
}

#[tokio::test]
async fn a_trade_or_refund_that_was_opened_meanwhile_outlives_its_order() {
    let world = paid_long_ago("old").await;
    arrange(
        &world,
        "insert into payments (order_id, gateway, trade_no, state)
         values ('old', 'wechat', 'open', 'open'), ('old', 'wechat', 'closed', 'closed'), ('old', 'none', 'no-gateway', 'open')",
    )
    .await;
    let refunds = "insert into refunds (refund_no, state, succeeded_at, order_id, gateway, trade_no, reason)
        select *, 'old', 'wechat', 'closed', 'late' from (values ('arrived', 'succeeded', now()), ('open', 'needs_person', null)) cases";
    arrange(&world, refunds).await;
    world.execute("select overdue_delete_orders('{old}')").await;
    assert_eq!(texts(&world, "select trade_no from payments").await, ["open"]);
    assert_eq!(texts(&world, "select refund_no from refunds").await, ["open"]);
    assert_eq!(world.query_i64("select count(*) from orders").await, 0);
    world.close().await;
}

#[tokio::test]
async fn orders_in_a_view_stay_with_their_items_and_lose_only_their_records() {
    let world = paid_long_ago("old").await;
    arrange(
        &world,
        "insert into order_items values ('old', 'tea', 1);
         insert into order_log (order_id, to_status, reason, actor) values ('old', 'pending', 'created', 'shop');
         alter table orders rename to shop_orders;
         create view orders as select * from shop_orders",
    )
    .await;
    world.execute("select overdue_delete_orders('{old}')").await;
    assert_eq!(
        world
            .query_i64("select count(*) from orders join order_items on order_id = id")
            .await,
        1
    );
    assert_eq!(world.query_i64("select count(*) from order_log").await, 0);
    world.close().await;
}
