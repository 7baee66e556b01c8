//! While the clocks of the database and the process differ, nothing is settled. Work resumes once they agree.

use std::time::Duration;

use database::Purpose;
use order::{Deadline, OrderId, TimeoutId, TimeoutKind, TimerState};
use reqwest::StatusCode;
use shop::OrderError;
use sqlx::{Connection, PgConnection};
use store::StoreError;
use store::money::{RefundProgress, Refunds};
use store::orders::order_location::{OrderLocation, register_order_location};
use store::orders::sweep_lock::{SweepLock, has_sweep_leader};
use store::orders::{Actor, EarlyTimeout, ItemReply};
use tests::{Stock, World, eventually};
use time::OffsetDateTime;
use worker::timers::{FireRequest, Timers};

use crate::closing::close_request;
use crate::sweep::start_sweep_process;
use crate::timers::{arm_after, load_timer, timer_id};

const HOUR: Duration = Duration::from_hours(1);
const TWO_HOURS_S: i32 = 7200;

/// The largest difference between the clocks that Overdue tolerates.
const SKEW_MAX_S: i32 = 300;

/// Shadows PostgreSQL's clock functions through the search path, so that [`set_clock_offset`] can shift them.
async fn install_fake_clock(world: &World) {
    let setup = format!(
        "create schema clock;
         create table clock.ahead as select 0 as seconds;
         create function clock.clock_timestamp() returns timestamptz language sql volatile as
             $$ select pg_catalog.clock_timestamp() + seconds * interval '1 second' from clock.ahead $$;
         create function clock.statement_timestamp() returns timestamptz language sql stable as
             $$ select pg_catalog.statement_timestamp() + seconds * interval '1 second' from clock.ahead $$;
         alter function overdue_is_payable set search_path = clock, pg_catalog, public;
         alter database {} set search_path = clock, pg_catalog, public",
        world.vhost
    );
    world.execute(&setup).await;
}

async fn set_clock_offset(world: &World, ahead_s: i32) {
    world
        .execute(&format!("update clock.ahead set seconds = {ahead_s}"))
        .await;
}

#[track_caller]
fn assert_clock_error<T>(result: Result<T, StoreError>) {
    let Err(StoreError::Unavailable(text)) = result else {
        panic!("expected an error about the clocks")
    };
    assert!(text.contains("database's clock shows"), "{text}");
    assert!(text.contains("this process"), "{text}");
}

/// The clock jumps after the requests are prepared, so each statement must detect the skew itself.
#[tokio::test(flavor = "multi_thread")]
async fn no_statement_settles_anything_while_the_clocks_differ() {
    let world = World::without_broker().await;
    install_fake_clock(&world).await;
    world.add_stock("tea", 10).await;
    let due = world.overdue_order("tea").await;
    let later = world.create_order("tea", HOUR).await;
    arm_after(&world, "receipt:1", Duration::ZERO).await;

    let store = world.store();
    let direct = store.capabilities().direct_close.unwrap();
    let client = world.client(2, Purpose::Settle);
    let mut shop = PgConnection::connect(&world.database_url).await.unwrap();
    let timers = Timers::new(client.clone());
    let actor = Actor::on_timeout("test");
    let ids: [OrderId; 2] = [due.id.clone(), later.id.clone()];
    let loaded = store.sync(&ids, None).await.unwrap();
    assert_eq!(loaded.items.len(), 2);

    let close = [close_request(&due)];
    let timer = load_timer(&world, "receipt:1").await;
    let fire = [FireRequest {
        id: timer_id("receipt:1"),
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
    let outbox_rows = world.query_i64("select count(*) from outbox").await;

    for ahead_s in [TWO_HOURS_S, -TWO_HOURS_S, SKEW_MAX_S + 1, -SKEW_MAX_S - 1] {
        set_clock_offset(&world, ahead_s).await;
        assert_clock_error(store.close(&close, &actor, None).await);
        assert_clock_error(direct.close_due(&ids, &actor, None).await);
        assert_clock_error(timers.fire(&fire, None).await);
        assert_clock_error(store.return_to_outbox(&early).await);
        assert_clock_error(store.sync(&ids, None).await);
        assert_clock_error(timers.load(&[timer_id("receipt:1")]).await);
        assert_clock_error(store.ready().await);
        assert_clock_error(SweepLock::acquire(&client).await);
        assert_clock_error(register_order_location(&client, OrderLocation::Database).await);

        if ahead_s == TWO_HOURS_S {
            // The order only appears overdue, so its payment fails with a retryable error.
            let result = shop::pay(&mut shop, &later.id, None).await;
            assert!(matches!(result, Err(OrderError::Database(_))));
        }

        assert_eq!(world.status(&due.id).await, "pending");
        assert_eq!(world.status(&later.id).await, "pending");
        assert_eq!(load_timer(&world, "receipt:1").await.state, TimerState::Armed);
        assert_eq!(world.stock_levels("tea").await, Stock::available(8).reserved(2));
        assert_eq!(world.query_i64("select count(*) from outbox").await, outbox_rows);
    }

    // A skew within the limit is tolerated.
    set_clock_offset(&world, SKEW_MAX_S - 10).await;
    let closed = store.close(&close, &actor, None).await.unwrap();
    assert!(matches!(closed.items[&due.id], ItemReply::Done(_)), "{closed:?}");
    let fired = timers.fire(&fire, None).await.unwrap();
    assert!(matches!(fired.items[&timer_id("receipt:1")], ItemReply::Done(_)));
    assert!(SweepLock::acquire(&client).await.unwrap().is_some());
    let conflict = register_order_location(&client, OrderLocation::Database).await.unwrap();
    assert!(conflict.is_none());

    world.close().await;
}

/// A wrong clock would delay the refund's next step by the size of the skew.
#[tokio::test(flavor = "multi_thread")]
async fn no_refund_is_claimed_or_updated_while_the_clocks_differ() {
    let world = World::without_broker().await;
    install_fake_clock(&world).await;
    let refund =
        "insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency, reason)
         values ('overdue-1', 'o-1', 'wechat', 'o-1', 't-1', 1999, 'CNY', 'late')";
    world.execute(refund).await;
    let refunds = Refunds::new(world.client(1, Purpose::Settle));
    let gateways = ["wechat".to_owned()];
    let success = RefundProgress::Succeeded(None);

    set_clock_offset(&world, TWO_HOURS_S).await;
    assert!(refunds.claim(&gateways, 10, HOUR).await.unwrap().is_empty());
    assert!(!refunds.record("overdue-1", &success).await.unwrap());

    set_clock_offset(&world, 0).await;
    assert_eq!(refunds.claim(&gateways, 10, HOUR).await.unwrap().len(), 1);
    assert!(refunds.record("overdue-1", &success).await.unwrap());

    world.close().await;
}

#[tokio::test]
async fn no_follow_up_of_a_refund_is_claimed_while_the_clocks_differ() {
    let world = World::without_broker().await;
    install_fake_clock(&world).await;
    let refund = "
        insert into refunds (refund_no, kind, order_id, gateway, trade_no, transaction_id, amount_minor, currency,
                             reason, state, succeeded_at, recheck_at)
        values ('overdue-1', 'refund', 'o-1', 'wechat', 'o-1', 't-1', 1999, 'CNY', 'late', 'succeeded', now(), now())";
    world.execute(refund).await;
    let follow_ups = Refunds::new(world.client(1, Purpose::Settle)).follow_ups();
    let confirmations = async || follow_ups.claim_confirmations("wechat", HOUR, 10).await.unwrap();

    set_clock_offset(&world, TWO_HOURS_S).await;
    assert!(confirmations().await.is_empty());
    assert!(follow_ups.claim_rechecks(10).await.unwrap().is_empty());

    set_clock_offset(&world, 0).await;
    assert_eq!(confirmations().await, ["overdue-1"]);
    assert_eq!(follow_ups.claim_rechecks(10).await.unwrap().len(), 1);

    world.close().await;
}

#[tokio::test]
async fn no_review_of_an_entry_is_claimed_while_the_clocks_differ() {
    let world = World::without_broker().await;
    install_fake_clock(&world).await;
    let entry = "
        insert into refunds (refund_no, order_id, gateway, trade_no, reason, state, created_at)
        values ('unplaced-1', 'o-1', 'wechat', 'o-1', 'x', 'needs_person', now() - interval '1 minute')";
    world.execute(entry).await;
    let groups = Refunds::new(world.client(1, Purpose::Settle)).groups();

    for (offset_s, expected) in [(TWO_HOURS_S, 0), (0, 1)] {
        set_clock_offset(&world, offset_s).await;
        let claimed = groups.claim_reviews(&["wechat".to_owned()], 10, 10).await.unwrap();
        assert_eq!(claimed.len(), expected, "{offset_s}");
    }
    world.close().await;
}

/// An order's trail shows the time of each attempt, including attempts that changed nothing.
#[tokio::test(flavor = "multi_thread")]
async fn a_reply_without_rows_has_the_latest_known_time() {
    let world = World::without_broker().await;
    world.add_stock("tea", 10).await;
    let order = world.overdue_order("tea").await;
    let ids = [order.id.clone()];
    let store = world.store();
    let direct = store.capabilities().direct_close.unwrap();
    let timers = Timers::new(world.client(1, Purpose::Settle));
    let lock = world.lock_order(&order.id).await;
    let close = [close_request(&order)];
    let actor = Actor::on_timeout("test");

    let times = [
        direct.close_due(&ids, &actor, None).await.unwrap().time,
        store.close(&close, &actor, None).await.unwrap().time,
        store.pay(&[], &actor, None).await.unwrap().time,
        store.sync(&[], None).await.unwrap().time,
        timers.load(&[]).await.unwrap().time,
        timers.fire(&[], None).await.unwrap().time,
        timers.command(&[], None).await.unwrap().time,
    ];

    for time in times {
        assert!((OffsetDateTime::now_utc() - time.now()).abs() < HOUR, "{times:?}");
    }

    lock.rollback().await.unwrap();
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_jump_of_the_databases_clock_the_orders_close_at_their_deadlines() {
    let world = World::new().await;
    install_fake_clock(&world).await;
    world.add_stock("tea", 10).await;
    let order = world.create_order("tea", HOUR).await;
    arm_after(&world, "receipt:1", HOUR).await;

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
        let response = tests::http::get(format!("{base}/readyz")).await.unwrap();
        (response.status(), response.text().await.unwrap())
    };
    eventually("the process is ready", async || readyz().await.0 == StatusCode::OK).await;

    // A consumer that starts after the jump would not take its message.
    let amqp = world.amqp_client().await;
    for queue in ["payment", "payment.0", "timer", "timer.0"] {
        amqp.wait_for_consumer(&format!("overdue.v1.due.{queue}")).await;
    }

    // The clock jumps past both deadlines: every role reports it, and nothing is settled.
    set_clock_offset(&world, TWO_HOURS_S).await;
    amqp.publish_due(order.id.as_str().as_bytes()).await;
    amqp.publish("overdue.due", "30m.timer", b"receipt:1", Default::default())
        .await;

    process.wait_for_log("orders cannot be loaded").await;
    process.wait_for_log("timers cannot be looked up").await;
    process.wait_for_log("stops leading the sweep").await;
    assert!(
        process.log_text().contains("the database's clock shows"),
        "{}",
        process.log_text()
    );

    let reports_skew = async || readyz().await.1.contains("the database's clock shows");
    eventually("the readiness check reports the skew", reports_skew).await;
    let doctor = world.run_cli(&["doctor"]).await;
    let text = String::from_utf8_lossy(&doctor.stdout).into_owned();
    assert!(text.contains("it shows 20"), "{text}");
    assert!(text.contains("the database's 20"), "{text}");
    assert!(text.contains("NTP"), "{text}");

    assert_eq!(world.status(&order.id).await, "pending");
    assert_eq!(world.stock_levels("tea").await, Stock::available(9).reserved(1));
    assert_eq!(load_timer(&world, "receipt:1").await.state, TimerState::Armed);

    // The clock is corrected: the process recovers without a restart.
    set_clock_offset(&world, 0).await;
    eventually("the process is ready again", async || {
        readyz().await.0 == StatusCode::OK
    })
    .await;
    assert_eq!(world.status(&order.id).await, "pending");
    assert_eq!(world.stock_levels("tea").await, Stock::available(9).reserved(1));

    world.set_deadline(&order.id, 0.0).await;
    world.wait_for_status(&order.id, "closed").await;
    amqp.wait_for_message_count("overdue.v1.parked", 0).await;

    process.stop().await;
    world.close().await;
}

/// A round retries a page for up to a minute. It must not keep other processes from sweeping meanwhile.
#[tokio::test(flavor = "multi_thread")]
async fn the_sweep_gives_up_its_lock_if_the_clock_jumps_during_a_round() {
    let world = World::without_broker().await;
    install_fake_clock(&world).await;
    world.add_stock("tea", 10).await;
    let client = world.client(1, Purpose::Settle);
    let process = start_sweep_process(&world);
    process.wait_for_log("sweeping as the leader").await;

    world.execute("alter table timers rename to hidden_timers").await;
    process.wait_for_log("timers past their time cannot be looked up").await;
    set_clock_offset(&world, TWO_HOURS_S).await;

    process.wait_for_log("stops leading the sweep").await;
    eventually("the lock is free", async || !has_sweep_leader(&client).await.unwrap()).await;
    assert!(!process.log_text().contains("no time is left for another retry"));

    // The round ends, and the process takes the lead again.
    set_clock_offset(&world, 0).await;
    world.execute("alter table hidden_timers rename to timers").await;
    eventually("the lock is held", async || has_sweep_leader(&client).await.unwrap()).await;
    let order = world.overdue_order("tea").await;
    world.wait_for_status(&order.id, "closed").await;

    process.stop().await;
    world.close().await;
}
