//! `close_orders.sql`: which orders are closed, and which stay pending.

use std::time::Duration;

use order::{PaymentFacts, PaymentState, Prepay};
use store::orders::{Actor, CloseRequest, ItemReply};
use tests::World;
use time::OffsetDateTime;

use crate::rows::{
    arrange, assert_rows, cny, deadline_of, id, insert_orders, insert_paid_trades_with_refunds, query_strings,
};

/// Tries to close these orders without loading them first. Returns the IDs of all closed orders in the database.
async fn close_due(world: &World, ids: &str) -> Vec<String> {
    let ids: Vec<_> = ids.split(' ').map(id).collect();
    world
        .direct_close()
        .close_due(&ids, &Actor::on_timeout("worker"), None)
        .await
        .unwrap();
    query_strings(world, "select id from orders where status = 'closed'").await
}

#[tokio::test]
async fn paid_trade_prevents_the_close_unless_its_transaction_is_being_refunded() {
    let world = World::without_broker().await;
    let ids = "refunded other-gateway other-transaction for-an-operator unplaced shared";
    insert_orders(&world, ids, "pending", "-1 minute").await;
    insert_paid_trades_with_refunds(&world).await;

    assert_eq!(close_due(&world, ids).await, ["refunded"]);
    world.close().await;
}

#[tokio::test]
async fn only_due_pending_orders_without_a_payable_trade_close() {
    let world = World::without_broker().await;
    insert_orders(&world, "due in-cash trade-closed trade-open", "pending", "-1 minute").await;
    insert_orders(&world, "early", "pending", "1 hour").await;
    insert_orders(&world, "cancelled", "cancelled", "-1 minute").await;

    let payments = "
        insert into payments (order_id, gateway, trade_no, state) values
            ('in-cash', 'none', '1', 'open'),
            ('trade-closed', 'wechat', '2', 'closed'),
            ('trade-open', 'wechat', '3', 'open')";
    arrange(&world, payments).await;

    let closed = close_due(&world, "due in-cash trade-closed trade-open early cancelled").await;

    assert_eq!(closed, ["due", "in-cash", "trade-closed"]);
    world.close().await;
}

#[tokio::test]
async fn no_order_closes_shortly_before_its_deadline() {
    let world = World::without_broker().await;
    let ids = (0..=20).map(|number| number.to_string()).collect::<Vec<_>>().join(" ");
    insert_orders(&world, &ids, "pending", "1 hour").await;

    // The deadlines are from now to 17 minutes ahead, so some are near whenever the statement runs.
    let deadlines = "update orders set payment_deadline = clock_timestamp() + (2 ^ id::int - 1) * interval '1 ms'";
    arrange(&world, deadlines).await;
    let closed = close_due(&world, &ids).await;

    assert!(closed.contains(&"0".to_owned()), "{closed:?}");
    assert_rows(&world, "select id from orders where closed_at < payment_deadline", &[]).await;
    world.close().await;
}

/// Returns a world in which Overdue first started an hour ago. `old` was due before that, and `recent` since.
async fn world_after_first_start() -> World {
    let world = World::without_broker().await;
    insert_orders(&world, "old", "pending", "-3 hours").await;
    insert_orders(&world, "recent", "pending", "-1 minute").await;

    let first_start = "
        insert into order_book (is_elsewhere, registered_at, held_before)
        values (false, now() - interval '1 hour', now() - interval '1 hour')";
    arrange(&world, first_start).await;
    world
}

#[tokio::test]
async fn orders_due_before_the_first_start_do_not_count_as_late() {
    let world = world_after_first_start().await;

    let closed = world
        .direct_close()
        .close_due(&[id("old"), id("recent")], &Actor::on_timeout("worker"), None)
        .await
        .unwrap();

    let lateness = |order| match &closed.items[&id(order)] {
        ItemReply::Done(closed) => closed.lateness,
        other => panic!("{order} is {other:?}"),
    };
    assert_eq!(lateness("old"), Duration::ZERO);
    assert!(lateness("recent") >= Duration::from_mins(1));
    world.close().await;
}

#[tokio::test]
async fn old_orders_are_on_hold_after_the_switch() {
    let world = world_after_first_start().await;
    arrange(&world, "update order_book set switched_at = now()").await;

    assert_eq!(close_due(&world, "old recent").await, ["recent"]);
    world.close().await;
}

/// Returns the request to close an order whose trades at these gateways can no longer be paid.
async fn close_request(world: &World, order: &str, gateways: &[&str]) -> CloseRequest {
    let deadline = deadline_of(world, order).await;

    let unpayable = |gateway: &&str| PaymentFacts {
        gateway: (*gateway).to_owned(),
        trade_no: order.to_owned(),
        amount: cny(1999),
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
    let ids = "queried unqueried elsewhere no-trade-number begun beguntwice";
    insert_orders(&world, ids, "pending", "-1 minute").await;

    // An order without a payment may have a trade at the default gateway, if its ID matches the pattern `trade_nos`.
    let rows = "
        insert into gateways (name, trade_nos, is_default, default_since) values ('wechat', '^[a-z]+$', true, now());
        insert into payments (order_id, gateway, trade_no) values
            ('begun', 'alipay', 'begun'),
            ('beguntwice', 'alipay', 'beguntwice'),
            ('beguntwice', 'http', 'beguntwice')";
    arrange(&world, rows).await;

    let requests = [
        close_request(&world, "queried", &["wechat"]).await,
        close_request(&world, "unqueried", &[]).await,
        close_request(&world, "elsewhere", &["alipay"]).await,
        close_request(&world, "no-trade-number", &[]).await,
        close_request(&world, "begun", &["alipay"]).await,
        close_request(&world, "beguntwice", &["alipay"]).await,
    ];

    world
        .store()
        .close(&requests, &Actor::on_timeout("worker"), None)
        .await
        .unwrap();

    let closed = "select id from orders where status = 'closed'";
    assert_rows(&world, closed, &["begun", "no-trade-number", "queried"]).await;
    world.close().await;
}

#[tokio::test]
async fn events_are_written_before_the_stock_is_locked() {
    let world = World::without_broker().await;
    insert_orders(&world, "due", "pending", "-1 minute").await;
    let stock = "
        insert into inventory values ('tea', 0, 2);
        insert into order_items values ('due', 'tea', 2);
        create table writes (position serial, relation text);
        create function note_write() returns trigger language plpgsql
            as $$ begin insert into writes (relation) values (tg_table_name); return new; end $$;
        create trigger noted before update on inventory for each row execute function note_write();
        create trigger noted before insert on outbox for each row execute function note_write()";
    arrange(&world, stock).await;

    assert_eq!(close_due(&world, "due").await, ["due"]);

    let writes = "select string_agg(relation, ' ' order by position) from writes";
    assert_rows(&world, writes, &["outbox inventory"]).await;
    world.close().await;
}

#[tokio::test]
async fn each_order_is_logged_with_its_own_missing_skus() {
    let world = World::without_broker().await;
    insert_orders(&world, "0 1 2", "pending", "-1 minute").await;
    let stock = "
        alter table order_items drop constraint order_items_sku_id_fkey;
        insert into inventory values ('tea', 0, 2);
        insert into order_items values ('0', 'tea', 2), ('1', 'pot', 1), ('1', 'cup', 1), ('2', 'lid', 1)";
    arrange(&world, stock).await;

    close_due(&world, "0 1 2").await;

    let logged = [
        "0 payment timeout",
        "1 payment timeout; no stock came back of: cup, pot",
        "2 payment timeout; no stock came back of: lid",
    ];
    assert_rows(&world, "select order_id || ' ' || reason from order_log", &logged).await;
    world.close().await;
}
