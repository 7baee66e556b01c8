//! A clock is wrong: nothing is settled by it, and what waits goes on by itself when the clocks agree again.

use std::time::Duration;

use database::Purpose;
use order::{Deadline, OrderId, TimeoutId, TimeoutKind, TimerState};
use reqwest::StatusCode;
use shop::OrderError;
use sqlx::{Connection, PgConnection};
use store::{
    Actor, CloseRequest, EarlyTimeout, FireRequest, ItemReply, OrderLocation, RefundProgress, Refunds, StoreError,
    SweepLock, Timers, register_order_location,
};
use tests::{Stock, World, eventually};
use time::OffsetDateTime;

use crate::timers::{arm, id, look};

const HOUR: Duration = Duration::from_hours(1);

/// Lets [`set_clock`] set the clock of this world's database: functions of a schema that is searched before PostgreSQL's.
async fn make_settable(world: &World) {
    let clock = |name: &str, volatility: &str| {
        format!(
            "create function clock.{name}() returns timestamptz language sql {volatility} as
             $$ select pg_catalog.{name}() + seconds * interval '1 second' from clock.ahead $$;"
        )
    };
    let functions = [
        clock("clock_timestamp", "volatile"),
        clock("statement_timestamp", "stable"),
    ]
    .concat();
    let path = format!(
        "alter database {} set search_path = clock, pg_catalog, public",
        world.vhost
    );
    world
        .execute(&format!(
            "create schema clock; create table clock.ahead as select 0 as seconds; {functions} {path}"
        ))
        .await;
}

async fn set_clock(world: &World, ahead_s: i32) {
    world
        .execute(&format!("update clock.ahead set seconds = {ahead_s}"))
        .await;
}

#[track_caller]
fn names_both_clocks<T>(result: Result<T, StoreError>) {
    let Err(StoreError::Unavailable(text)) = result else {
        panic!("the clocks differ")
    };
    assert!(
        text.contains("database's clock shows") && text.contains("this process"),
        "{text}"
    );
}

/// All that was decided by the right clock is refused inside the statement, since the clock is set in between.
#[tokio::test(flavor = "multi_thread")]
async fn no_statement_settles_anything_while_the_clocks_differ() {
    let world = World::new().await;
    make_settable(&world).await;
    world.add_stock("tea", 10).await;
    let due = world.overdue_order("tea").await;
    let later = world.create_order("tea", HOUR).await;
    arm(&world, "receipt:1", Duration::ZERO).await;
    let (store, client) = (world.store(), world.client(2, Purpose::Settle));
    let mut shop = PgConnection::connect(&world.database_url).await.unwrap();
    let (timers, by) = (Timers::new(client.clone()), Actor::on_timeout("test"));
    let ids: [OrderId; 2] = [due.id.clone(), later.id.clone()];
    let loaded = store.load(&ids, None).await.unwrap();
    assert_eq!(loaded.items.len(), 2);
    let close = [CloseRequest {
        id: due.id.clone(),
        deadline: due.deadline,
        revision: None,
        payments: vec![],
        recheck: None,
    }];
    let timer = look(&world, "receipt:1").await;
    let fire = [FireRequest {
        id: id("receipt:1"),
        due: Deadline::at(timer.due_at),
        revision: timer.revision,
    }];
    let early = [EarlyTimeout {
        id: TimeoutId::from(later.id.clone()),
        kind: TimeoutKind::Payment,
        due: OffsetDateTime::now_utc() + HOUR,
        wait: HOUR,
        trace: None,
    }];
    let rows = world.query_i64("select count(*) from outbox").await;
    for ahead_s in [7200, -7200, 301, -301] {
        set_clock(&world, ahead_s).await;
        names_both_clocks(store.settle(&close, &by, None).await);
        names_both_clocks(store.close_due(&ids, &by, None).await);
        names_both_clocks(timers.fire(&fire, None).await);
        names_both_clocks(store.return_to_outbox(&early).await);
        names_both_clocks(store.load(&ids, None).await);
        names_both_clocks(timers.load(&[id("receipt:1")]).await);
        names_both_clocks(store.ready().await);
        names_both_clocks(SweepLock::acquire(&client).await);
        names_both_clocks(register_order_location(&client, OrderLocation::Database).await);
        if ahead_s == 7200 {
            // A payment in time is not refused for good.
            assert!(matches!(
                shop::pay(&mut shop, &later.id, None).await,
                Err(OrderError::Database(_))
            ));
        }
        assert_eq!(
            (
                world.status(&due.id).await.as_str(),
                world.status(&later.id).await.as_str()
            ),
            ("pending", "pending")
        );
        assert_eq!(look(&world, "receipt:1").await.state, TimerState::Armed);
        assert_eq!(
            (
                world.stock_levels("tea").await,
                world.query_i64("select count(*) from outbox").await
            ),
            (Stock::available(8).reserved(2), rows)
        );
    }
    // Clocks that are some minutes apart are no fault.
    set_clock(&world, 290).await;
    let closed = store.settle(&close, &by, None).await.unwrap();
    assert!(matches!(closed.items[&due.id], ItemReply::Done(_)), "{closed:?}");
    assert!(matches!(
        timers.fire(&fire, None).await.unwrap().items[&id("receipt:1")],
        ItemReply::Done(_)
    ));
    assert!(SweepLock::acquire(&client).await.unwrap().is_some());
    assert!(
        register_order_location(&client, OrderLocation::Database)
            .await
            .unwrap()
            .is_none()
    );
    world.close().await;
}

/// A wrong clock would postpone the next step of the refund by its error.
#[tokio::test(flavor = "multi_thread")]
async fn no_refund_is_claimed_or_moved_on_while_the_clocks_differ() {
    let world = World::without_broker().await;
    make_settable(&world).await;
    let refund =
        "insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency, reason)
                  values ('overdue-1', 'o-1', 'wechat', 'o-1', 't-1', 1999, 'CNY', 'late')";
    world.execute(refund).await;
    let refunds = Refunds::new(world.client(1, Purpose::Settle));
    for (ahead_s, agrees) in [(7200, false), (0, true)] {
        set_clock(&world, ahead_s).await;
        let claimed = refunds.claim(&["wechat".to_owned()], 10, HOUR).await.unwrap();
        assert_eq!(claimed.len(), usize::from(agrees));
        assert_eq!(
            refunds
                .record("overdue-1", &RefundProgress::Succeeded(None))
                .await
                .unwrap(),
            agrees
        );
    }
    world.close().await;
}

/// The steps of an order show the time of each attempt, also of those that changed nothing.
#[tokio::test(flavor = "multi_thread")]
async fn a_reply_without_rows_has_the_latest_known_time() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let order = world.overdue_order("tea").await;
    let ids = [order.id.clone()];
    let (store, timers) = (world.store(), Timers::new(world.client(1, Purpose::Settle)));
    let holder = world.lock_order(&order.id).await;
    let close = [CloseRequest {
        id: order.id,
        deadline: order.deadline,
        revision: None,
        payments: vec![],
        recheck: None,
    }];
    let by = Actor::on_timeout("test");
    let times = [
        store.close_due(&ids, &by, None).await.unwrap().time,
        store.settle(&close, &by, None).await.unwrap().time,
        store.pay(&[], &by, None).await.unwrap().time,
        store.load(&[], None).await.unwrap().time,
        timers.load(&[]).await.unwrap().time,
        timers.fire(&[], None).await.unwrap().time,
        timers.command(&[], None).await.unwrap().time,
    ];
    for time in times {
        assert!((OffsetDateTime::now_utc() - time.now()).abs() < HOUR, "{times:?}");
    }
    holder.rollback().await.unwrap();
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_jump_of_the_databases_clock_the_orders_close_at_their_deadlines() {
    let world = World::new().await;
    make_settable(&world).await;
    world.add_stock("tea", 10).await;
    let order = world.create_order("tea", HOUR).await;
    arm(&world, "receipt:1", HOUR).await;
    let process = world.start(&[
        "run",
        "--listen",
        "127.0.0.1:0",
        "--sweep-every",
        "200ms",
        "--sweep-grace",
        "0s",
    ]);
    process.wait_for_log("sweeping").await;
    let base = process.http_base().await;
    let readyz = async || {
        let answer = reqwest::get(format!("{base}/readyz")).await.unwrap();
        (answer.status(), answer.text().await.unwrap())
    };
    eventually("it is ready", async || readyz().await.0 == StatusCode::OK).await;

    set_clock(&world, 7200).await;
    let foreign = world.amqp_client().await;
    foreign.publish_due(order.id.as_str().as_bytes()).await;
    foreign
        .publish("overdue.due", "30m.timer", b"receipt:1", Default::default())
        .await;
    process.wait_for_log("orders cannot be loaded").await;
    process.wait_for_log("timers cannot be looked up").await;
    process.wait_for_log("stops leading the sweep").await;
    assert!(
        process.log_text().contains("the database's clock shows"),
        "{}",
        process.log_text()
    );
    let differs = async || readyz().await.1.contains("the database's clock shows");
    eventually("it is not ready", differs).await;
    let doctor = world.run_cli(&["doctor"]).await;
    let text = String::from_utf8_lossy(&doctor.stdout).into_owned();
    assert!(
        text.contains("it shows 20") && text.contains("the database's 20") && text.contains("NTP"),
        "{text}"
    );
    assert_eq!(
        (world.status(&order.id).await.as_str(), world.stock_levels("tea").await),
        ("pending", Stock::available(9).reserved(1))
    );
    assert_eq!(look(&world, "receipt:1").await.state, TimerState::Armed);

    set_clock(&world, 0).await;
    eventually("it is ready again", async || readyz().await.0 == StatusCode::OK).await;
    assert_eq!(
        (world.status(&order.id).await.as_str(), world.stock_levels("tea").await),
        ("pending", Stock::available(9).reserved(1))
    );
    world.set_deadline(&order.id, 0.0).await;
    world.wait_for_status(&order.id, "closed").await;
    foreign.wait_for_message_count("overdue.v1.parked", 0).await;
    process.stop().await;
    world.close().await;
}
