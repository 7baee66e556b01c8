//! `load.sql`: the facts on which the worker decides about an order.

use database::Purpose;
use order::PaymentState;
use store::{Hold, ItemReply, LoadedOrder, OrderStore, PostgresStore};
use tests::{World, read_by};

use crate::rows::{arrange, id, orders};

/// Loads these orders, and returns those that are found and have a property.
async fn loaded_with<'a>(world: &World, ids: &'a str, has_property: fn(&LoadedOrder) -> bool) -> Vec<&'a str> {
    let wanted: Vec<_> = ids.split(' ').map(id).collect();
    let reply = world.store().load(&wanted, None).await.unwrap();
    let matches = |text: &&str| match &reply.items[&id(text)] {
        ItemReply::Done(order) => has_property(order),
        ItemReply::Unknown => false,
        other => panic!("{text}: {other:?}"),
    };
    ids.split(' ').filter(matches).collect()
}

#[tokio::test]
async fn the_default_gateway_is_assumed_only_for_an_id_that_it_accepts_as_a_trade_number() {
    let world = World::without_broker().await;
    let ids = "accepted not.accepted";
    orders(&world, ids, "pending", "-1 minute").await;
    let gateway = "insert into gateways (name, trade_nos, is_default, default_since)
                   values ('wechat', '^[a-z]+$', true, now())";
    arrange(&world, gateway).await;
    assert_eq!(
        loaded_with(&world, ids, |order| !order.facts.payments.is_empty()).await,
        ["accepted"]
    );
    world.close().await;
}

#[tokio::test]
async fn a_paid_trade_of_a_pending_order_counts_as_closed_only_if_its_own_money_goes_back() {
    let world = World::without_broker().await;
    let ids = "refunded kept other-gateway other-transaction for-a-person unplaced shared";
    orders(&world, ids, "pending", "-1 minute").await;
    arrange(
        &world,
        "insert into payments (order_id, gateway, trade_no, state, transaction_id) select id, 'wechat', id, 'paid', id from orders;
         insert into refunds (order_id, refund_no, gateway, transaction_id, state, trade_no, amount_minor, currency, reason)
         select *, column1, 1999, 'CNY', 'late' from (values
             ('refunded', 'overdue-1', 'wechat', 'refunded', 'requested'),
             ('other-gateway', 'overdue-2', 'alipay', 'other-gateway', 'requested'),
             ('other-transaction', 'overdue-3', 'wechat', 't-2', 'requested'),
             ('for-a-person', 'overdue-4', 'wechat', 'for-a-person', 'needs_person'),
             ('unplaced', 'unplaced-5', 'wechat', 'unplaced', 'requested'),
             ('shared', 'shared-6', 'wechat', 'shared', 'requested')) cases",
    )
    .await;
    let closed = loaded_with(&world, ids, |order| {
        order.facts.payments[0].state == PaymentState::Closed
    })
    .await;
    assert_eq!(closed, ["refunded"]);
    world.close().await;
}

#[tokio::test]
async fn loading_an_order_without_a_paid_trade_reads_no_refunds() {
    let world = World::without_broker().await;
    orders(&world, "unpaid", "pending", "-1 minute").await;
    arrange(
        &world,
        "insert into payments (order_id, gateway, trade_no) values ('unpaid', 'wechat', 'second');
         insert into refunds (order_id, refund_no, gateway, trade_no, transaction_id, amount_minor, currency, reason)
         values ('unpaid', 'overdue-1', 'wechat', 'first', 't-1', 1999, 'CNY', 'late')",
    )
    .await;
    let client = world.client(1, Purpose::Settle);
    let load = async {
        PostgresStore::new(client.clone())
            .load(&[id("unpaid")], None)
            .await
            .unwrap()
    };
    assert_eq!(read_by(&client, "refunds", load).await, (0, 0));
    world.close().await;
}

#[tokio::test]
async fn the_report_of_a_missing_trade_is_ignored_if_the_order_could_still_be_paid_after_it() {
    let world = World::without_broker().await;
    orders(&world, "overdue", "pending", "-2 hours").await;
    orders(&world, "extended", "pending", "-1 minute").await;
    orders(&world, "cancelled", "cancelled", "-1 minute").await;
    let missing = "insert into payments (order_id, gateway, trade_no, not_found_at)
                   select id, 'wechat', id, now() - interval '1 hour' from orders";
    arrange(&world, missing).await;
    let ids = "overdue extended cancelled";
    let missing = loaded_with(&world, ids, |order| order.facts.payments[0].not_found_at.is_some()).await;
    assert_eq!(missing, ["overdue", "cancelled"]);
    world.close().await;
}

#[tokio::test]
async fn a_payment_without_an_order_stands_for_a_deleted_order_only_after_a_while() {
    let world = World::without_broker().await;
    // The young payment begins in the future, so that it stays young however long the test takes.
    arrange(
        &world,
        "insert into payments (order_id, gateway, trade_no, created_at) values
             ('old', 'wechat', 'old', now() - interval '1 minute'),
             ('young', 'wechat', 'young', now() + interval '1 hour'),
             ('no-gateway', 'none', 'no-gateway', now() - interval '1 minute')",
    )
    .await;
    assert_eq!(loaded_with(&world, "old young no-gateway", |_| true).await, ["old"]);
    world.close().await;
}

#[tokio::test]
async fn the_end_of_a_watch_holds_old_pending_orders_until_they_change() {
    let world = World::without_broker().await;
    orders(&world, "old changed-before changed-since", "pending", "-3 hours").await;
    orders(&world, "recent", "pending", "-1 minute").await;
    orders(&world, "paid", "paid", "-3 hours").await;
    arrange(
        &world,
        "insert into order_book (is_elsewhere, held_before, switched_at)
         values (false, now() - interval '2 hours', now() - interval '1 hour');
         insert into order_log (order_id, from_status, to_status, reason, actor, at) values
             ('changed-before', 'pending', 'pending', 'moved', 'shop', now() - interval '4 hours'),
             ('changed-since', 'pending', 'pending', 'moved', 'shop', now())",
    )
    .await;
    let ids = "old changed-before changed-since recent paid";
    assert_eq!(
        loaded_with(&world, ids, |order| order.hold == Some(Hold::Switch)).await,
        ["old", "changed-before"]
    );
    world.close().await;
}
