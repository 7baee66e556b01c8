//! `count_backlog.sql`: the progress of released old orders, and when they are reported as late.

use database::Purpose;
use order::{Deadline, Money};
use shop_types::ShopOrder;
use store::orders::backlog::Backlog;
use store::orders::remote::ShopSearch;
use store::sql::REPORTING_GRACE;
use tests::World;
use time::{Duration, OffsetDateTime};

use crate::rows::{arrange, assert_rows, id, insert_orders};

const STALL: &str = "update order_book set backlog_progress_at = now() - interval '6 minutes'";

/// Returns a database with a backlog of three orders, and one order that became overdue later.
async fn released_backlog() -> (World, Backlog) {
    let world = World::without_broker().await;
    insert_orders(&world, "old-1 old-2 old-3", "pending", "-3 hours").await;
    insert_orders(&world, "recent", "pending", "-20 minutes").await;
    let hold = "insert into order_book (is_elsewhere, held_before) values (false, now() - interval '1 hour')";
    arrange(&world, hold).await;
    world.execute("select overdue_close_held(true)").await;

    let backlog = Backlog::new(world.client(1, Purpose::Shop));
    (world, backlog)
}

async fn late_count(world: &World) -> i64 {
    let counts = doctor::health::overdue_counts(&world.client(1, Purpose::Shop), REPORTING_GRACE).await;
    counts.unwrap().without_trade
}

#[tokio::test]
async fn old_orders_are_late_only_while_the_backlog_is_stuck() {
    let (world, backlog) = released_backlog().await;
    assert_eq!(late_count(&world).await, 1);

    world.execute(STALL).await;
    backlog.count().await.unwrap();
    assert_eq!(late_count(&world).await, 4);

    arrange(&world, "delete from orders where id = 'old-1'").await;
    backlog.count().await.unwrap();
    assert_eq!(late_count(&world).await, 1);

    let state = backlog.state().await.unwrap();
    assert_eq!((state.remaining, state.total), (2, 3));
    world.close().await;
}

#[tokio::test]
async fn a_paused_backlog_is_neither_finished_nor_stuck() {
    let (world, backlog) = released_backlog().await;
    store::pause::pause(&world.client(1, Purpose::Shop)).await.unwrap();
    world.execute(STALL).await;

    backlog.count().await.unwrap();

    let state = backlog.state().await.unwrap();
    assert_eq!((state.remaining, state.is_moving), (3, true));
    world.close().await;
}

#[tokio::test]
async fn trades_are_counted_only_for_the_backlog() {
    let (world, backlog) = released_backlog().await;
    let payments = "insert into payments (order_id, gateway, trade_no)
                    values ('old-1', 'wechat', 'a'), ('old-2', 'none', 'b'), ('recent', 'wechat', 'c')";
    arrange(&world, payments).await;

    assert_eq!(backlog.trades().await.unwrap(), [("wechat".to_owned(), 1)]);
    world.close().await;
}

#[tokio::test]
async fn the_search_creates_no_timeouts_for_a_large_backlog() {
    let world = World::without_broker().await;
    let client = world.client(1, Purpose::Shop);
    let hold = "insert into order_book (is_elsewhere, place, old_before, old_orders)
                values (true, 'shop', now() - interval '1 hour', 50000)";
    arrange(&world, hold).await;
    assert_eq!(
        store::orders::held_orders::close_held_shop_orders(&client)
            .await
            .unwrap(),
        Some(50_000)
    );

    let orders = [("old", -3), ("new", 1)].map(|(name, hours)| {
        let deadline = Deadline::at(OffsetDateTime::now_utc() + Duration::hours(hours));
        let currency = "CNY".to_owned();
        ShopOrder::pending(id(name), deadline, Money { minor: 1, currency })
    });
    ShopSearch::new(client).record(&orders, None).await.unwrap();

    assert_rows(&world, "select distinct order_id from outbox", &["new"]).await;
    world.close().await;
}
