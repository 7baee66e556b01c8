//! `functions/watch.sql`: starting and ending a dry run, and the guard that rejects Overdue's writes during it.

use database::Purpose;
use dry_run::{OrderReader, WatchingStore};
use sqlx::AssertSqlSafe;
use store::StoreError;
use store::mode::Mode;
use store::orders::Orders as _;
use store::watch::WatchLog;
use tests::World;

use crate::rows::{HOUR, OrderLocation, arrange, assert_rows, insert_orders, query_strings, set_order_location};

/// Two refunds in progress and one that waits for an operator, each with its state as its number.
const REFUNDS: &str = "
    insert into refunds (refund_no, state, order_id, gateway, trade_no, transaction_id,
                         amount_minor, currency, reason)
    select state, state, state, 'wechat', state, state, 1999, 'CNY', 'late'
    from unnest('{requested, processing, needs_person}'::text[]) state";

async fn switch_to(world: &World, mode: Mode) {
    let client = world.client(1, Purpose::Shop);
    assert!(store::mode::switch_mode(&client, mode, HOUR).await.unwrap());
}

/// Runs a statement in a session that is marked as Overdue's, and returns true if the dry run rejects it.
async fn is_rejected(world: &World, statement: &str) -> bool {
    let statements = format!("select set_config('overdue.is_program', 'on', true); {statement}");
    let Err(error) = sqlx::raw_sql(AssertSqlSafe(statements)).execute(&world.pool).await else {
        return false;
    };

    assert_eq!(
        error.as_database_error().and_then(|error| error.code()).as_deref(),
        Some("OV007"),
        "{error}"
    );
    true
}

#[tokio::test]
async fn watch_follows_open_trades_only_if_overdue_was_live_before() {
    let world = World::without_broker().await;
    let rows = "
        insert into payments (order_id, gateway, trade_no, state) values
            ('open', 'wechat', '1', 'open'),
            ('closed', 'wechat', '2', 'closed'),
            ('without-gateway', 'none', '3', 'open')";
    arrange(&world, rows).await;

    // A settled order or a refund shows that Overdue was live.
    let settled = "insert into idempotency_keys (key, order_id, outcome) values ('close:open', 'open', 'closed')";
    for (history, expected) in [("", vec![]), (settled, vec!["open"]), (REFUNDS, vec!["open"])] {
        arrange(&world, &format!("delete from idempotency_keys; {history}")).await;
        switch_to(&world, Mode::Watching).await;
        assert_eq!(
            query_strings(&world, "select order_id from watched_orders").await,
            expected,
            "{history}"
        );
        switch_to(&world, Mode::Closing).await;
    }
    world.close().await;
}

#[tokio::test]
async fn ending_a_watch_counts_orders_that_close_immediately_and_orders_on_hold() {
    let world = World::without_broker().await;
    insert_orders(&world, "recent", "pending", "-1 minute").await;
    insert_orders(&world, "old older", "pending", "-2 hours").await;
    insert_orders(&world, "not-due", "pending", "1 hour").await;
    insert_orders(&world, "paid", "paid", "-1 minute").await;

    // Remote orders are counted from the records of the dry run, which lack `older`.
    let records = "
        insert into watched_orders (order_id, status, payment_deadline)
        select id, status, payment_deadline from orders where id <> 'older'";
    for (location, expected_on_hold) in [(OrderLocation::Local, "2"), (OrderLocation::Remote, "1")] {
        switch_to(&world, Mode::Watching).await;
        set_order_location(&world, location).await;
        arrange(&world, records).await;

        switch_to(&world, Mode::Closing).await;

        assert_rows(&world, "select closed_at_once from watch_mode", &["1"]).await;
        assert_rows(&world, "select held from watch_mode", &[expected_on_hold]).await;
    }
    world.close().await;
}

#[tokio::test]
async fn watch_rejects_all_writes_except_to_refunds_in_progress() {
    let world = World::without_broker().await;
    arrange(&world, REFUNDS).await;

    let retry = |state| format!("update refunds set attempts = attempts + 1 where state = '{state}'");
    let tables = [
        "orders",
        "order_items",
        "inventory",
        "payments",
        "order_log",
        "idempotency_keys",
        "refunds",
    ];
    let mut changes = tables.map(|table| format!("delete from {table} where false")).to_vec();
    changes.push(retry("needs_person"));

    for mode in [Mode::Watching, Mode::Closing] {
        switch_to(&world, mode).await;
        for change in &changes {
            assert_eq!(
                is_rejected(&world, change).await,
                mode == Mode::Watching,
                "{mode:?}: {change}"
            );
        }

        for state in ["requested", "processing"] {
            assert!(!is_rejected(&world, &retry(state)).await, "{mode:?}: {state}");
        }
    }
    world.close().await;
}

#[tokio::test]
async fn guard_skips_views_and_tables_without_the_trigger_privilege() {
    let world = World::without_broker().await;

    let role = &world.vhost;
    let add_guards = format!(
        r#"alter table inventory rename to shop_stock;
           create view inventory as select * from shop_stock;
           create role "{role}";
           grant execute on function overdue_add_guard, overdue_watch_guard to "{role}";
           grant trigger on inventory, payments to "{role}";
           set local role "{role}";
           do $$ begin while overdue_add_guard() loop end loop; end $$"#
    );

    // The rollback drops the role, also if the test fails.
    let mut transaction = world.pool.begin().await.unwrap();
    sqlx::raw_sql(AssertSqlSafe(add_guards))
        .execute(&mut *transaction)
        .await
        .unwrap();

    let find = sqlx::query_scalar("select tgrelid::regclass::text from pg_trigger where tgname = 'watch_guard'");
    let tables: Vec<String> = find.fetch_all(&mut *transaction).await.unwrap();
    transaction.rollback().await.unwrap();

    assert_eq!(tables, ["payments"]);
    world.close().await;
}

/// An operator's watch is stored by `set_mode`. Older versions call the two SQL functions below instead.
#[tokio::test]
async fn older_versions_cannot_end_a_stored_watch() {
    let world = World::without_broker().await;

    let client = world.client(1, Purpose::Shop);
    store::mode::set_mode(&client, Mode::Watching).await.unwrap();

    switch_to(&world, Mode::Watching).await;
    assert!(is_rejected(&world, "select overdue_switch_mode(false, '0')").await);
    assert!(is_rejected(&world, "select overdue_end_watch()").await);

    store::mode::set_mode(&client, Mode::Closing).await.unwrap();
    let ended = store::mode::watch_period(&client).await.unwrap().unwrap();
    assert_eq!(ended.mode(), Mode::Closing);

    // Ending the dry run again changes nothing.
    store::mode::set_mode(&client, Mode::Closing).await.unwrap();
    assert_eq!(store::mode::watch_period(&client).await.unwrap(), Some(ended));
    world.close().await;
}

#[tokio::test]
async fn process_that_follows_the_mode_blocks_the_start_of_a_watch_but_not_its_end() {
    let world = World::without_broker().await;

    switch_to(&world, Mode::Watching).await;
    let follower = "
        insert into processes (id, host, pid, version, roles, started_at, follows_mode)
        values (gen_random_uuid(), 'host', 7, '1', '{relay}', now(), true)";
    arrange(&world, follower).await;

    switch_to(&world, Mode::Closing).await;

    let client = world.client(1, Purpose::Shop);
    assert!(!store::mode::switch_mode(&client, Mode::Watching, HOUR).await.unwrap());
    world.close().await;
}

#[tokio::test]
async fn paid_and_parked_orders_do_not_count_as_closing_at_the_end_of_a_watch() {
    let world = World::without_broker().await;
    insert_orders(&world, "unpaid paid parked", "pending", "-1 minute").await;

    switch_to(&world, Mode::Watching).await;
    let records = "
        insert into watched_orders (order_id, transaction_id, problem_kind)
        values ('unpaid', null, 'gateway'), ('paid', 't', null), ('parked', null, 'order')";
    arrange(&world, records).await;

    switch_to(&world, Mode::Closing).await;

    assert_eq!(world.query_i64("select closed_at_once from watch_mode").await, 1);
    world.close().await;
}

#[tokio::test]
async fn process_that_missed_the_end_of_a_watch_records_nothing() {
    let world = World::without_broker().await;
    let client = world.client(1, Purpose::Settle);
    insert_orders(&world, "due", "pending", "-1 minute").await;

    switch_to(&world, Mode::Watching).await;
    let stale = store::mode::watch_period(&client).await.unwrap().unwrap();
    switch_to(&world, Mode::Closing).await;

    WatchLog::new(client.clone()).record_armed(&stale).await.unwrap();
    assert_eq!(world.query_i64("select count(armed_at) from watch_mode").await, 0);

    let loaded = WatchingStore::for_messages(OrderReader::new(&client, None))
        .sync(&["due".parse().unwrap()], None)
        .await;
    assert!(matches!(loaded, Err(StoreError::Unavailable(_))), "{loaded:?}");
    world.close().await;
}
