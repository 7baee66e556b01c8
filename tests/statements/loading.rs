//! `load.sql`: the order and payment data that the worker loads before it decides about an order.

use database::Purpose;
use order::PaymentState;
use store::orders::{Hold, ItemReply, LoadedOrder, PostgresStore};
use tests::{World, read_by};

use crate::rows::{arrange, id, insert_orders, insert_paid_trades_with_refunds};

/// Loads these orders, and returns the IDs of those that exist and match the predicate.
async fn load_matching<'a>(world: &World, ids: &'a str, predicate: fn(&LoadedOrder) -> bool) -> Vec<&'a str> {
    let wanted: Vec<_> = ids.split(' ').map(id).collect();
    let reply = world.store().sync(&wanted, None).await.unwrap();

    let matches = |order_id: &&str| match &reply.items[&id(order_id)] {
        ItemReply::Done(order) => predicate(order),
        ItemReply::Unknown => false,
        other => panic!("{order_id}: {other:?}"),
    };
    ids.split(' ').filter(matches).collect()
}

#[tokio::test]
async fn default_gateway_is_assumed_only_if_the_id_is_a_valid_trade_number() {
    let world = World::without_broker().await;
    let ids = "accepted not.accepted";
    insert_orders(&world, ids, "pending", "-1 minute").await;
    let gateway = "
        insert into gateways (name, trade_nos, is_default, default_since)
        values ('wechat', '^[a-z]+$', true, now())";
    arrange(&world, gateway).await;

    assert_eq!(
        load_matching(&world, ids, |order| !order.facts.payments.is_empty()).await,
        ["accepted"]
    );
    world.close().await;
}

#[tokio::test]
async fn paid_trade_loads_as_closed_only_if_its_transaction_is_being_refunded() {
    let world = World::without_broker().await;
    let ids = "refunded kept other-gateway other-transaction for-an-operator unplaced shared";
    insert_orders(&world, ids, "pending", "-1 minute").await;
    insert_paid_trades_with_refunds(&world).await;

    let closed = load_matching(&world, ids, |order| {
        order.facts.payments[0].state == PaymentState::Closed
    })
    .await;

    assert_eq!(closed, ["refunded"]);
    world.close().await;
}

#[tokio::test]
async fn loading_an_order_without_a_paid_trade_reads_no_refunds() {
    let world = World::without_broker().await;
    insert_orders(&world, "unpaid", "pending", "-1 minute").await;
    let rows = "
        insert into payments (order_id, gateway, trade_no) values ('unpaid', 'wechat', 'second');
        insert into refunds (order_id, refund_no, gateway, trade_no, transaction_id, amount_minor, currency, reason)
        values ('unpaid', 'overdue-1', 'wechat', 'first', 't-1', 1999, 'CNY', 'late')";
    arrange(&world, rows).await;

    let client = world.client(1, Purpose::Settle);

    let load = async {
        PostgresStore::new(client.clone())
            .load(&[id("unpaid")], None)
            .await
            .unwrap()
    };
    let reads = read_by(&client, "refunds", load).await;

    assert_eq!(reads.scanned_rows, 0);
    assert_eq!(reads.index_entries, 0);
    world.close().await;
}

#[tokio::test]
async fn not_found_response_is_ignored_if_the_order_was_still_payable_afterwards() {
    let world = World::without_broker().await;
    insert_orders(&world, "overdue", "pending", "-2 hours").await;
    insert_orders(&world, "extended", "pending", "-1 minute").await;
    insert_orders(&world, "cancelled", "cancelled", "-1 minute").await;
    let missing = "
        insert into payments (order_id, gateway, trade_no, not_found_at)
        select id, 'wechat', id, now() - interval '1 hour' from orders";
    arrange(&world, missing).await;

    let ids = "overdue extended cancelled";
    let missing = load_matching(&world, ids, |order| order.facts.payments[0].not_found_at.is_some()).await;

    assert_eq!(missing, ["overdue", "cancelled"]);
    world.close().await;
}

#[tokio::test]
async fn orphaned_payment_loads_as_a_deleted_order_only_after_a_grace_period() {
    let world = World::without_broker().await;
    // `young` is dated in the future, so that it stays within the grace period however long the test takes.
    let rows = "
        insert into payments (order_id, gateway, trade_no, created_at) values
            ('old', 'wechat', 'old', now() - interval '1 minute'),
            ('young', 'wechat', 'young', now() + interval '1 hour'),
            ('no-gateway', 'none', 'no-gateway', now() - interval '1 minute')";
    arrange(&world, rows).await;

    assert_eq!(load_matching(&world, "old young no-gateway", |_| true).await, ["old"]);
    world.close().await;
}

#[tokio::test]
async fn old_pending_orders_are_on_hold_after_a_watch_until_they_change() {
    let world = World::without_broker().await;
    insert_orders(&world, "old changed-before changed-since", "pending", "-3 hours").await;
    insert_orders(&world, "recent", "pending", "-1 minute").await;
    insert_orders(&world, "paid", "paid", "-3 hours").await;

    let rows = "
        insert into order_book (is_elsewhere, held_before, switched_at)
        values (false, now() - interval '2 hours', now() - interval '1 hour');
        insert into order_log (order_id, from_status, to_status, reason, actor, at) values
            ('changed-before', 'pending', 'pending', 'moved', 'shop', now() - interval '4 hours'),
            ('changed-since', 'pending', 'pending', 'moved', 'shop', now())";
    arrange(&world, rows).await;

    let ids = "old changed-before changed-since recent paid";
    assert_eq!(
        load_matching(&world, ids, |order| order.hold == Some(Hold::Switch)).await,
        ["old", "changed-before"]
    );
    world.close().await;
}

#[tokio::test]
async fn a_trade_is_under_way_only_after_its_gateway_has_reported_that() {
    let world = World::without_broker().await;
    let ids = "reported unpaid";
    insert_orders(&world, ids, "pending", "-1 minute").await;
    let trades = "
        insert into payments (order_id, gateway, trade_no, under_way_at)
        select id, 'stripe', id, case id when 'reported' then now() end from orders";
    arrange(&world, trades).await;

    let under_way = load_matching(&world, ids, LoadedOrder::has_payment_under_way).await;

    assert_eq!(under_way, ["reported"]);
    world.close().await;
}

#[tokio::test]
async fn trades_with_the_same_number_at_different_gateways_are_independent() {
    let world = World::without_broker().await;
    insert_orders(&world, "closed", "closed", "-1 minute").await;
    insert_orders(&world, "paid", "paid", "-1 minute").await;
    let rows = "
        insert into payments (order_id, gateway, trade_no) values ('closed', 'stripe', '1'), ('paid', 'wechat', '1');
        insert into received_payments (trade_no, gateway, transaction_id, account, order_id)
        values ('1', 'wechat', 't-1', 'wechat', 'paid')";
    arrange(&world, rows).await;

    let abandoned = load_matching(&world, "closed paid", |order| order.trades[0].is_abandoned).await;
    let received = load_matching(&world, "closed paid", |order| order.trades[0].transaction_id.is_some()).await;

    assert_eq!(abandoned, ["closed"]);
    assert_eq!(received, ["paid"]);
    world.close().await;
}

#[tokio::test]
async fn a_disputed_payment_that_an_operator_has_accepted_loads_as_paid() {
    let world = World::without_broker().await;
    insert_orders(&world, "a", "pending", "-1 minute").await;
    let rows = "
        insert into payments (order_id, gateway, trade_no, state, transaction_id)
        values ('a', 'wechat', 'a', 'paid', 't-1');
        insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id, reason,
                             state, succeeded_at, resolution)
        values ('disputed-1', 'a', 'wechat', 'a', 't-1', 'x', 'succeeded', now(), 'accepted')";
    arrange(&world, rows).await;

    let paid = load_matching(&world, "a", |order| order.facts.payments[0].state == PaymentState::Paid).await;

    assert_eq!(paid, ["a"]);
    world.close().await;
}
