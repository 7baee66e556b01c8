//! `functions/watch.sql`: the beginning and the end of a watch, and the changes that are refused meanwhile.

use database::Purpose;
use sqlx::AssertSqlSafe;
use store::{Mode, OrderStore as _, StoreError, WatchLog};
use tests::World;
use watch::{OrderReader, WatchingStore};

use crate::rows::{HOUR, arrange, orders, texts};

/// Two refunds that have begun and one that waits for an operator, each with its state as its number.
const REFUNDS: &str = "
    insert into refunds (refund_no, state, order_id, gateway, trade_no, transaction_id, amount_minor, currency, reason)
    select state, state, state, 'wechat', state, state, 1999, 'CNY', 'late'
    from unnest('{requested, processing, needs_person}'::text[]) state";

async fn switch(world: &World, mode: Mode) {
    assert!(
        store::switch_mode(&world.client(1, Purpose::Shop), mode, HOUR)
            .await
            .unwrap()
    );
}

/// Returns true if the watch refuses this statement in a session of Overdue.
async fn is_refused(world: &World, statement: &str) -> bool {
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
async fn a_watch_follows_the_open_trades_at_gateways_if_overdue_has_settled_or_refunded_before() {
    let world = World::without_broker().await;
    arrange(
        &world,
        "insert into payments (order_id, gateway, trade_no, state)
         values ('open', 'wechat', '1', 'open'), ('closed', 'wechat', '2', 'closed'), ('without-gateway', 'none', '3', 'open')",
    )
    .await;
    let settled = "insert into idempotency_keys (key, order_id, outcome) values ('close:open', 'open', 'closed')";
    let pasts: [(&str, &[&str]); 3] = [("", &[]), (settled, &["open"]), (REFUNDS, &["open"])];
    for (past, expected) in pasts {
        arrange(&world, &format!("delete from idempotency_keys; {past}")).await;
        switch(&world, Mode::Watching).await;
        assert_eq!(
            texts(&world, "select order_id from watched_orders").await,
            expected,
            "{past}"
        );
        switch(&world, Mode::Closing).await;
    }
    world.close().await;
}

#[tokio::test]
async fn the_end_of_a_watch_counts_the_overdue_pending_orders_that_close_at_once_and_that_are_held() {
    let world = World::without_broker().await;
    orders(&world, "recent", "pending", "-1 minute").await;
    orders(&world, "old older", "pending", "-2 hours").await;
    orders(&world, "not-due", "pending", "1 hour").await;
    orders(&world, "paid", "paid", "-1 minute").await;
    for (is_remote, expected) in [(false, "(1,2)"), (true, "(1,1)")] {
        switch(&world, Mode::Watching).await;
        let book = format!(
            "delete from order_book; insert into order_book (is_elsewhere) values ({is_remote});
             insert into watched_orders (order_id, status, payment_deadline)
             select id, status, payment_deadline from orders where id <> 'older'"
        );
        arrange(&world, &book).await;
        switch(&world, Mode::Closing).await;
        let counts = texts(&world, "select (closed_at_once, held)::text from watch_mode").await;
        assert_eq!(counts, [expected], "remote: {is_remote}");
    }
    world.close().await;
}

#[tokio::test]
async fn overdue_changes_only_refunds_that_have_begun_until_the_watch_ends() {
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
        switch(&world, mode).await;
        for change in &changes {
            assert_eq!(
                is_refused(&world, change).await,
                mode == Mode::Watching,
                "{mode:?}: {change}"
            );
        }
        for state in ["requested", "processing"] {
            assert!(!is_refused(&world, &retry(state)).await, "{mode:?}: {state}");
        }
    }
    world.close().await;
}

#[tokio::test]
async fn a_watch_adds_no_trigger_to_a_view_or_to_a_table_for_which_its_user_lacks_the_privilege() {
    let world = World::without_broker().await;
    let role = &world.vhost;
    let begin = format!(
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
    sqlx::raw_sql(AssertSqlSafe(begin))
        .execute(&mut *transaction)
        .await
        .unwrap();
    let find = sqlx::query_scalar("select tgrelid::regclass::text from pg_trigger where tgname = 'watch_guard'");
    let tables: Vec<String> = find.fetch_all(&mut *transaction).await.unwrap();
    transaction.rollback().await.unwrap();
    assert_eq!(tables, ["payments"]);
    world.close().await;
}

#[tokio::test]
async fn the_switch_that_older_programs_call_does_not_end_a_stored_watch() {
    let world = World::without_broker().await;
    let client = world.client(1, Purpose::Shop);
    store::set_mode(&client, Mode::Watching).await.unwrap();

    switch(&world, Mode::Watching).await;
    assert!(is_refused(&world, "select overdue_switch_mode(false, '0')").await);
    assert!(is_refused(&world, "select overdue_end_watch()").await);

    store::set_mode(&client, Mode::Closing).await.unwrap();
    let ended = store::watch_period(&client).await.unwrap().unwrap();
    assert_eq!(ended.mode(), Mode::Closing);

    store::set_mode(&client, Mode::Closing).await.unwrap();
    assert_eq!(store::watch_period(&client).await.unwrap(), Some(ended));
    world.close().await;
}

#[tokio::test]
async fn a_following_process_prevents_only_the_start_of_a_watch() {
    let world = World::without_broker().await;
    switch(&world, Mode::Watching).await;
    let follower = "insert into processes (id, host, pid, version, roles, started_at, follows_mode)
                    values (gen_random_uuid(), 'host', 7, '1', '{relay}', now(), true)";
    arrange(&world, follower).await;

    switch(&world, Mode::Closing).await;
    assert!(
        !store::switch_mode(&world.client(1, Purpose::Shop), Mode::Watching, HOUR)
            .await
            .unwrap()
    );
    world.close().await;
}

#[tokio::test]
async fn paid_and_parked_orders_do_not_count_as_closing_at_the_end_of_a_watch() {
    let world = World::without_broker().await;
    orders(&world, "unpaid paid parked", "pending", "-1 minute").await;
    switch(&world, Mode::Watching).await;
    let records = "insert into watched_orders (order_id, transaction_id, problem_kind)
                   values ('unpaid', null, 'gateway'), ('paid', 't', null), ('parked', null, 'order')";
    arrange(&world, records).await;

    switch(&world, Mode::Closing).await;
    assert_eq!(world.query_i64("select closed_at_once from watch_mode").await, 1);
    world.close().await;
}

#[tokio::test]
async fn a_process_that_has_not_yet_followed_the_end_of_a_watch_records_nothing() {
    let world = World::without_broker().await;
    let client = world.client(1, Purpose::Settle);
    orders(&world, "due", "pending", "-1 minute").await;
    switch(&world, Mode::Watching).await;
    let stale = store::watch_period(&client).await.unwrap().unwrap();
    switch(&world, Mode::Closing).await;

    WatchLog::new(client.clone()).record_armed(&stale).await.unwrap();
    assert_eq!(world.query_i64("select count(armed_at) from watch_mode").await, 0);

    let loaded = WatchingStore::for_messages(OrderReader::new(&client, None))
        .load(&["due".parse().unwrap()], None)
        .await;
    assert!(matches!(loaded, Err(StoreError::Unavailable(_))), "{loaded:?}");
    world.close().await;
}
