//! Calls whose result Overdue does not receive. A lock on the order keeps each call running in the shop.

use sqlx::PgConnection;
use tests::{World, eventually, simulator};

use crate::application::Application;
use crate::command::output_of;
use crate::hook_proxy::HookProxy;
use crate::overdue::Overdue;
use crate::shop::{Setup, Shop};

/// Exit code of `order check` for a due order that it could not close.
const UNFINISHED: i32 = 5;

pub(crate) async fn hooks_settle_each_order_once_despite_crashes_timeouts_and_concurrent_payments(
    world: &World,
    application: &'static Application,
) {
    let gateway = simulator().await;
    let shop = Shop::open_with(world, application, Setup::Hooks).await;
    let proxy = HookProxy::start(&shop).await;
    let mut overdue = Overdue::with_hooks(world, &shop, &gateway, &proxy.url).await;
    let mut locks = Vec::new();

    // Overdue is killed during a payment, and then during a close.
    let killed_payment = shop.place_with_missed_payment(&gateway).await;
    locks.push(shop.lock(&killed_payment).await);
    kill_during_call(world, &overdue, &proxy, &killed_payment).await;

    let killed_close = shop.place_at(&gateway, "plain").await;
    locks.push(shop.lock(&killed_close).await);
    kill_during_call(world, &overdue, &proxy, &killed_close).await;

    // The calls for these orders time out.
    let slow_payment = shop.place_with_missed_payment(&gateway).await;
    let paid_first = shop.place_at(&gateway, "plain").await;
    let closed_first = shop.place_at(&gateway, "plain").await;
    let retried = shop.place_at(&gateway, "plain").await;
    for id in [&slow_payment, &paid_first, &closed_first] {
        locks.push(shop.lock(id).await);
    }
    let retried_lock = shop.lock(&retried).await;
    let all = [
        &killed_payment,
        &killed_close,
        &slow_payment,
        &paid_first,
        &closed_first,
        &retried,
    ];

    // Sessions get a lock in the order of their arrival, so one payment precedes its close, and the other follows it.
    let early_payment = start_blocked_payment(&shop, &paid_first, 3).await;
    overdue.set("OVERDUE_SHOP_CALL_TIMEOUT", "1s");
    let process = overdue.run().await;
    for id in [&slow_payment, &paid_first, &closed_first, &retried] {
        wait_for_timeout(world, id).await;
    }
    shop.database.wait_for_blocked_sessions(all.len() + 1).await;
    let late_payment = start_blocked_payment(&shop, &closed_first, all.len() + 2).await;

    // Another process tries to close orders whose calls are still running.
    for id in [&killed_close, &closed_first] {
        let check = output_of(overdue.command(&["order", "check", id])).await;
        assert_eq!(check.status.code(), Some(UNFINISHED), "{check:?}");
    }

    drop(locks);
    assert!(early_payment.await);
    assert!(!late_payment.await);

    fail_blocked_call(retried_lock, &proxy, &retried).await;
    review_failed_call(world, &retried).await;
    skip_hold(world, &retried).await;

    let closed = [&killed_close, &closed_first, &retried].map(String::clone);
    let paid = [&killed_payment, &slow_payment].map(String::clone);
    overdue.assert_events(&closed, &paid).await;
    process.stop().await;

    for id in all {
        proxy.wait_until(id, "has ended", |calls| calls.in_flight == 0).await;
        let calls = proxy.calls(id);
        let expected_count = if *id == retried { 2 } else { 1 };

        assert_eq!(calls.in_flight_max, 1, "order {id}");
        assert_eq!(calls.ids, vec![calls.ids[0].clone(); expected_count], "order {id}");
        assert_eq!(shop.is_cancelled(id).await, closed.contains(id), "order {id}");
    }
    shop.assert_stock_matches_orders().await;
    assert_eq!(world.query_i64("select count(*) from refunds").await, 0);

    shop.close().await;
}

async fn kill_during_call(world: &World, overdue: &Overdue<'_>, proxy: &HookProxy, id: &str) {
    let process = overdue.run().await;
    proxy.wait_until(id, "has begun", |calls| calls.in_flight > 0).await;

    process.kill().await;
    world.expire_leases().await;

    // On a slow machine, the test blocks this call for longer than a claim lasts.
    let extend = "update hook_calls set held_until = held_until + interval '10 minutes' where held_until > now()";
    world.execute(extend).await;
}

/// Starts a payment by the shop's staff, and returns it when it has raised the number of blocked sessions to `blocked`.
async fn start_blocked_payment(shop: &Shop, id: &str, blocked: usize) -> impl Future<Output = bool> {
    let mut payment = Box::pin(shop.pay(id));

    tokio::select! {
        _ = &mut payment => panic!("the payment of order {id} has ignored the lock"),
        () = shop.database.wait_for_blocked_sessions(blocked) => payment,
    }
}

/// Cancels the statement of the call that waits for this lock, and then releases the lock.
async fn fail_blocked_call(mut lock: PgConnection, proxy: &HookProxy, id: &str) {
    let cancel =
        "select pg_cancel_backend(pid) from pg_stat_activity where pg_backend_pid() = any(pg_blocking_pids(pid))";
    sqlx::raw_sql(cancel).execute(&mut lock).await.unwrap();

    proxy.wait_until(id, "has failed", |calls| calls.in_flight == 0).await;
}

async fn wait_for_timeout(world: &World, id: &str) {
    let held = format!("select count(*) from hook_calls where order_id = '{id}' and state = 'unfinished'");
    eventually("the timeout is recorded", async || world.query_i64(&held).await == 1).await;
}

/// Brings the review of a failed call forward. After the retry, it would find the order closed and report the call.
async fn review_failed_call(world: &World, id: &str) {
    let calls = format!("select count(*) from unconfirmed_calls where order_id = '{id}'");
    eventually("the failure is recorded", async || world.query_i64(&calls).await == 1).await;

    let due = format!("update unconfirmed_calls set report_at = now() where order_id = '{id}'");
    world.execute(&due).await;
    eventually("the call is reviewed", async || world.query_i64(&calls).await == 0).await;
}

/// Ends the wait that follows a call with an unknown result.
async fn skip_hold(world: &World, id: &str) {
    let age = format!(
        "update hook_calls
         set begun_at = begun_at - interval '10 minutes', held_until = held_until - interval '10 minutes',
             retry_at = null
         where order_id = '{id}'"
    );
    world.execute(&age).await;
}
