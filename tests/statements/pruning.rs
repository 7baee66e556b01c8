//! `pruning.sql`: which old records are deleted, and which are kept.

use tests::World;

use crate::rows::{arrange, assert_rows, insert_orders, query_strings};

/// Returns a world with these orders, which were due and paid 60 days ago.
async fn world_with_old_paid_orders(ids: &str) -> World {
    let world = World::without_broker().await;
    insert_orders(&world, ids, "paid", "-60 days").await;
    let update = "update orders set created_at = payment_deadline, paid_at = payment_deadline";
    arrange(&world, update).await;
    world
}

/// Returns the orders that may be deleted if records are kept for 30 days.
async fn prunable(world: &World) -> Vec<String> {
    let query = "select unnest(overdue_prunable(array_agg(id), now() - interval '30 days')) from orders";
    query_strings(world, query).await
}

#[tokio::test]
async fn order_is_kept_until_its_retention_has_passed_and_its_timeout_has_arrived() {
    let world = world_with_old_paid_orders("old paid-recently just-due pending").await;
    let rows = "
        update orders set paid_at = now() - interval '29 days' where id = 'paid-recently';
        update orders set payment_deadline = now() - interval '1 minute' where id = 'just-due';
        update orders set status = 'pending', paid_at = null where id = 'pending'";
    arrange(&world, rows).await;

    assert_eq!(prunable(&world).await, ["old"]);
    world.close().await;
}

#[tokio::test]
async fn an_order_stays_while_a_trade_is_open_or_a_refund_is_unfinished_or_recent() {
    let ids = "open-trade closed-trade no-gateway refunding refunded-recently refunded-long-ago";
    let world = world_with_old_paid_orders(ids).await;
    let rows = "
        insert into payments (order_id, gateway, trade_no, state) values
            ('open-trade', 'wechat', 't-1', 'open'),
            ('closed-trade', 'wechat', 't-2', 'closed'),
            ('no-gateway', 'none', 't-3', 'open');
        insert into refunds (order_id, state, succeeded_at, refund_no, gateway, trade_no, reason)
        select *, order_id, 'wechat', order_id, 'late' from (values
            ('refunding', 'needs_person', null),
            ('refunded-recently', 'succeeded', now() - interval '29 days'),
            ('refunded-long-ago', 'succeeded', now() - interval '31 days')
        ) cases (order_id, state, succeeded_at)";
    arrange(&world, rows).await;

    assert_eq!(
        prunable(&world).await,
        ["closed-trade", "no-gateway", "refunded-long-ago"]
    );
    world.close().await;
}

#[tokio::test]
async fn order_is_kept_while_it_is_parked_has_unsettled_stock_or_is_being_closed() {
    let world = world_with_old_paid_orders("parked dropped missing-stock stock-due stock-settled closing").await;
    let rows = "
        insert into parked (orders, state, changed_at, fingerprint, reason, routing_key, body, first_at, last_at)
        select array[id], state, changed_at, id::bytea, 'unknown_order', 'due', '', now(), now()
        from (values ('parked', 'held', null), ('dropped', 'dropped', now())) cases (id, state, changed_at);
        insert into missing_stock values ('missing-stock', 'tea', 1);
        insert into unreserved_orders (order_id, is_due) values ('stock-due', true), ('stock-settled', false);
        insert into shop_closes values ('closing', gen_random_uuid(), now())";
    arrange(&world, rows).await;

    assert_eq!(prunable(&world).await, ["dropped", "stock-settled"]);
    world.close().await;
}

#[tokio::test]
async fn pruning_a_page_of_idempotency_keys_deletes_only_old_keys_of_settled_orders() {
    let world = world_with_old_paid_orders("settled").await;
    insert_orders(&world, "pending", "pending", "1 hour").await;
    let rows = "
        insert into idempotency_keys (key, order_id, outcome, created_at)
        select key, id, 'closed', now() - days * interval '1 day' from (values
            ('1-previous-page', 'settled', 60),
            ('2-old', 'settled', 60),
            ('3-recent', 'settled', 29),
            ('4-pending', 'pending', 60),
            ('5-next-page', 'settled', 60)) cases (key, id, days)";
    arrange(&world, rows).await;

    // The page has the keys 2 to 4. The dry run must report the same count as the real run.
    for is_dry_run in [true, false] {
        let prune = format!(
            "select deleted
             from overdue_prune('idempotency_keys', '1-previous-page', now() - interval '30 days',
                                is_dry_run => {is_dry_run}, rows_max => 3)"
        );
        assert_eq!(
            query_strings(&world, &prune).await,
            [r#"[{"idempotency_keys": 1}]"#],
            "dry run: {is_dry_run}"
        );
    }

    let left = "select key from idempotency_keys";
    let expected = ["1-previous-page", "3-recent", "4-pending", "5-next-page"];
    assert_rows(&world, left, &expected).await;
    world.close().await;
}

#[tokio::test]
async fn pruning_time_is_updated_only_if_the_cutoff_advances() {
    let world = world_with_old_paid_orders("first second third").await;

    let prune_one = async |before: &str| {
        let prune = format!("select overdue_prune('orders', '', {before}, is_dry_run => false, rows_max => 1)");
        world.execute(&prune).await;
        query_strings(&world, "select pruned_at from order_policy").await
    };

    let first = prune_one("now() - interval '40 days'").await;

    assert_eq!(prune_one("(select pruned_before from order_policy)").await, first);
    assert_ne!(prune_one("now() - interval '30 days'").await, first);
    assert_eq!(world.query_i64("select count(*) from orders").await, 0);
    world.close().await;
}

#[tokio::test]
async fn deleting_an_order_keeps_its_open_trades_and_unfinished_refunds() {
    let world = world_with_old_paid_orders("old").await;
    let rows = "
        insert into payments (order_id, gateway, trade_no, state) values
            ('old', 'wechat', 'open', 'open'),
            ('old', 'wechat', 'closed', 'closed'),
            ('old', 'none', 'no-gateway', 'open')";
    arrange(&world, rows).await;

    let refunds = "
        insert into refunds (refund_no, state, succeeded_at, order_id, gateway, trade_no, reason)
        select *, 'old', 'wechat', 'closed', 'late' from (values
            ('arrived', 'succeeded', now()),
            ('open', 'needs_person', null)
        ) cases (refund_no, state, succeeded_at)";
    arrange(&world, refunds).await;

    world.execute("select overdue_delete_orders('{old}')").await;

    assert_rows(&world, "select trade_no from payments", &["open"]).await;
    assert_rows(&world, "select refund_no from refunds", &["open"]).await;
    assert_eq!(world.query_i64("select count(*) from orders").await, 0);
    world.close().await;
}

#[tokio::test]
async fn pruning_through_a_view_deletes_only_overdues_own_records() {
    let world = world_with_old_paid_orders("old").await;
    let rows = "
        insert into order_items values ('old', 'tea', 1);
        insert into order_log (order_id, to_status, reason, actor) values ('old', 'pending', 'created', 'shop');
        alter table orders rename to shop_orders;
        create view orders as select * from shop_orders";
    arrange(&world, rows).await;

    world.execute("select overdue_delete_orders('{old}')").await;

    let count = "select count(*) from orders join order_items on order_id = id";
    assert_eq!(world.query_i64(count).await, 1);
    assert_eq!(world.query_i64("select count(*) from order_log").await, 0);
    world.close().await;
}

#[tokio::test]
async fn an_undecided_payment_is_never_pruned() {
    let world = world_with_old_paid_orders("decided undecided").await;
    let rows = "
        insert into received_payments (trade_no, gateway, transaction_id, account, order_id, paid_at, decide_by)
        select id, 'wechat', id, 'wechat', id, paid_at, case id when 'undecided' then now() end from orders";
    arrange(&world, rows).await;

    assert_eq!(prunable(&world).await, ["decided"]);

    // The payment may also arrive after its order was selected for deletion.
    world
        .execute("select overdue_delete_orders('{decided, undecided}')")
        .await;
    assert_rows(&world, "select order_id from received_payments", &["undecided"]).await;
    world.close().await;
}

#[tokio::test]
async fn an_order_stays_while_one_of_its_payments_is_recent() {
    let ids = "recent no-time joint-recent legacy-recent reported-late legacy-old cash unpaid";
    let world = world_with_old_paid_orders(ids).await;
    let rows = "
        insert into received_payments (order_id, trade_no, transaction_id, gateway, account, paid_at)
        select id, id, id, 'wechat', 'wechat', now() - days * interval '1 day'
        from (values ('recent', 29), ('no-time', null), ('reported-late', 31)) cases (id, days);
        insert into payments (order_id, gateway, trade_no, transaction_id, state, paid_at)
        select id, gateway, trade, trade, 'paid', now() - days * interval '1 day' from (values
            ('joint-recent', 'wechat@old', 'recent', 31),
            ('legacy-recent', 'wechat', 't-1', 29),
            ('legacy-old', 'wechat', 't-2', 31),
            ('cash', 'none', 't-3', 29)) cases (id, gateway, trade, days);
        insert into payments (order_id, gateway, trade_no, state) values ('unpaid', 'wechat', 't-4', 'closed')";
    arrange(&world, rows).await;

    assert_eq!(
        prunable(&world).await,
        ["cash", "legacy-old", "reported-late", "unpaid"]
    );
    world.close().await;
}

#[tokio::test]
async fn a_payment_that_arrives_during_the_deletion_of_its_order_stays() {
    let world = world_with_old_paid_orders("old").await;

    let in_one_transaction = "
        insert into received_payments (trade_no, gateway, transaction_id, account, order_id)
        values ('new', 'wechat', 'new', 'wechat', 'old');
        select overdue_delete_orders('{old}')";
    arrange(&world, in_one_transaction).await;

    assert_rows(&world, "select trade_no from received_payments", &["new"]).await;
    world.close().await;
}
