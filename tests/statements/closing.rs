//! `close_orders.sql`: the orders that close, and those that stay open.

use std::time::Duration;

use order::{Deadline, Money, PaymentFacts, PaymentState, Prepay};
use store::{Actor, CloseRequest, ItemReply};
use tests::World;
use time::OffsetDateTime;

use crate::rows::{arrange, id, orders, texts};

/// Closes these orders without loading them, and returns all that are closed.
async fn close_due(world: &World, ids: &str) -> Vec<String> {
    let ids: Vec<_> = ids.split(' ').map(id).collect();
    world
        .store()
        .close_due(&ids, &Actor::on_timeout("worker"), None)
        .await
        .unwrap();
    texts(world, "select id from orders where status = 'closed'").await
}

#[tokio::test]
async fn a_paid_trade_keeps_its_order_open_unless_its_own_money_goes_back() {
    let world = World::without_broker().await;
    let ids = "refunded other-gateway other-transaction for-a-person unplaced shared";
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
    assert_eq!(close_due(&world, ids).await, ["refunded"]);
    world.close().await;
}

#[tokio::test]
async fn only_a_pending_order_that_is_due_and_cannot_be_paid_closes() {
    let world = World::without_broker().await;
    orders(&world, "due in-cash trade-closed trade-open", "pending", "-1 minute").await;
    orders(&world, "early", "pending", "1 hour").await;
    orders(&world, "cancelled", "cancelled", "-1 minute").await;
    let payments = "insert into payments (order_id, gateway, trade_no, state)
        values ('in-cash', 'none', '1', 'open'), ('trade-closed', 'wechat', '2', 'closed'), ('trade-open', 'wechat', '3', 'open')";
    arrange(&world, payments).await;
    let closed = close_due(&world, "due in-cash trade-closed trade-open early cancelled").await;
    assert_eq!(closed, ["due", "in-cash", "trade-closed"]);
    world.close().await;
}

#[tokio::test]
async fn a_switch_holds_older_orders_and_a_first_start_does_not_count_them_as_late() {
    let world = World::without_broker().await;
    orders(&world, "old older", "pending", "-3 hours").await;
    orders(&world, "recent", "pending", "-1 minute").await;
    let first_start = "insert into order_book (is_elsewhere, registered_at, held_before)
        values (false, now() - interval '1 hour', now() - interval '1 hour')";
    arrange(&world, first_start).await;
    let closed = world
        .store()
        .close_due(&[id("old"), id("recent")], &Actor::on_timeout("worker"), None)
        .await
        .unwrap();
    let lateness = |order| match &closed.items[&id(order)] {
        ItemReply::Done(closed) => closed.lateness,
        other => panic!("{order} is {other:?}"),
    };
    assert_eq!(lateness("old"), Duration::ZERO);
    assert!(lateness("recent") >= Duration::from_mins(1));
    arrange(&world, "update order_book set switched_at = now()").await;
    assert_eq!(close_due(&world, "older").await, ["old", "recent"]);
    world.close().await;
}

/// Returns the request to close an order whose trades at these gateways can no longer be paid.
async fn request(world: &World, order: &str, gateways: &[&str]) -> CloseRequest {
    let deadline = sqlx::query_scalar("select payment_deadline from orders where id = $1").bind(order);
    let deadline = Deadline::at(deadline.fetch_one(&world.pool).await.unwrap());
    let unpayable = |gateway: &&str| PaymentFacts {
        gateway: (*gateway).to_owned(),
        trade_no: order.to_owned(),
        amount: Money {
            minor: 1999,
            currency: "CNY".to_owned(),
        },
        prepay: Prepay::Attempted,
        created_at: OffsetDateTime::now_utc(),
        not_found_at: None,
        payable_until: None,
        state: PaymentState::Open,
    };
    let payments = gateways.iter().map(unpayable).collect();
    CloseRequest {
        id: id(order),
        deadline,
        revision: None,
        payments,
        recheck: None,
    }
}

#[tokio::test]
async fn an_order_that_may_have_a_trade_closes_only_if_that_trade_was_queried() {
    let world = World::without_broker().await;
    orders(
        &world,
        "queried unqueried elsewhere no-trade-number begun beguntwice",
        "pending",
        "-1 minute",
    )
    .await;
    arrange(
        &world,
        "insert into gateways (name, trade_nos, is_default, default_since) values ('wechat', '^[a-z]+$', true, now());
         insert into payments (order_id, gateway, trade_no)
         values ('begun', 'alipay', 'begun'), ('beguntwice', 'alipay', 'beguntwice'), ('beguntwice', 'http', 'beguntwice')",
    )
    .await;
    let requests = [
        request(&world, "queried", &["wechat"]).await,
        request(&world, "unqueried", &[]).await,
        request(&world, "elsewhere", &["alipay"]).await,
        request(&world, "no-trade-number", &[]).await,
        request(&world, "begun", &["alipay"]).await,
        request(&world, "beguntwice", &["alipay"]).await,
    ];
    world
        .store()
        .settle(&requests, &Actor::on_timeout("worker"), None)
        .await
        .unwrap();
    let closed = texts(&world, "select id from orders where status = 'closed'").await;
    assert_eq!(closed, ["begun", "no-trade-number", "queried"]);
    world.close().await;
}
