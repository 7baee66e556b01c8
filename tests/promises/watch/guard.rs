//! During a dry run, Overdue changes no order, stock level, payment or refund.

use std::collections::BTreeSet;
use std::time::Duration;

use database::Purpose;
use gateway_sim::Simulator;
use order::OrderId;
use serde_json::json;
use sqlx::{AssertSqlSafe, Connection as _};
use store::StoreError;
use store::mode::Mode;
use store::orders::Actor;
use tests::{World, fast_gateway_command, simulator, wait_for_zero};

use super::{SWEEPING, insert_order, report, wait_for_initial_listing};
use crate::api::{Server, assert_problem};
use crate::console::stage::TestConsole;

const ORDERS: u32 = 10_000;

/// IDs of the random orders, by the way in which the dry run must report them.
#[derive(Default)]
struct Expected {
    unpaid: BTreeSet<String>,
    paid_at_gateway: BTreeSet<String>,
    closed_although_paid: BTreeSet<String>,
}

/// Creates random orders with deadlines from ten minutes ago to a few seconds ahead. One in 20 has a gateway, and one
/// in 10 pending orders has no timeout message.
async fn create_random_orders(world: &World, simulator: &Simulator) -> Expected {
    let mut random = fastrand::Rng::with_seed(tests::seed());
    let mut expected = Expected::default();
    let mut rows = Vec::new();

    for number in 0..ORDERS {
        let id = format!("order_{number}");
        let status = random
            .choice(["pending", "pending", "pending", "paid", "cancelled", "closed"])
            .unwrap();
        let gateway = if random.u8(..20) == 0 {
            random.choice(["wechat", "alipay", "http"]).unwrap()
        } else {
            "none"
        };

        // One trade in four has not reached its gateway.
        let exists = gateway != "none" && random.u8(..4) > 0;
        if exists {
            simulator.ledger().open(&id, 1999, "CNY");
        }
        let is_paid = exists && random.bool() && simulator.ledger().pay(&id);
        match status {
            "pending" if is_paid => {
                expected.paid_at_gateway.insert(id.clone());
            }
            "pending" => {
                expected.unpaid.insert(id.clone());
            }
            "cancelled" | "closed" if is_paid => {
                expected.closed_although_paid.insert(id.clone());
            }
            _ => {}
        }

        // Ended orders always get a message, because the dry run could not find them otherwise.
        let has_message = status != "pending" || random.u8(..10) > 0;

        let due_in_s = random.i32(-600..5);
        let sku = random.u8(..20);
        let quantity = random.u8(1..4);
        rows.push(format!(
            "('{id}', '{status}', {due_in_s}, '{gateway}', {has_message}, 'sku-{sku}', {quantity})"
        ));
    }

    insert_order_rows(world, &rows.join(", ")).await;
    expected
}

/// Inserts orders with their stock, trades and timeouts. `rows` are SQL values for the temporary table `new`.
async fn insert_order_rows(world: &World, rows: &str) {
    let statements = format!(
        "create temporary table new (id, status, due_in_s, gateway, has_message, sku, quantity) on commit drop as
         values {rows};
         set local overdue.keeps_attempt = on;
         insert into inventory
         select sku, 1000, coalesce(sum(quantity) filter (where status = 'pending'), 0) from new group by sku;
         insert into orders (id, status, amount_minor, currency, created_at, payment_deadline, paid_at, closed_at)
         select id, status, 1999, 'CNY', now() - interval '1 hour', now() + due_in_s * interval '1 second',
                case status when 'paid' then now() end, case status when 'closed' then now() end from new;
         insert into order_items select id, sku, quantity from new;
         insert into payments (order_id, gateway, trade_no, created_at)
         select id, gateway, id, now() - interval '1 hour' from new where gateway <> 'none';
         insert into outbox (order_id, due_at)
         select id, now() + due_in_s * interval '1 second' from new where has_message"
    );
    world.execute(&statements).await;
}

/// Returns the state of all trades and refunds at the gateways, without the query counters.
fn ledger_snapshot(simulator: &Simulator) -> String {
    let mut trades = Vec::new();
    for (trade_no, trade) in simulator.ledger().trades() {
        let [_queries, closes, refunds, _refund_queries] = trade.calls;
        trades.push(format!(
            "{trade_no}: {:?}, {closes} closes, {refunds} refunds",
            trade.state
        ));
    }

    format!("{trades:?} {:?}", simulator.ledger().refunds())
}

#[tokio::test(flavor = "multi_thread")]
async fn watch_leaves_ten_thousand_random_orders_and_their_trades_unchanged() {
    let _permit = tests::heavy_load_permit().await;
    let world = World::new().await;
    let simulator = simulator().await;
    let expected = create_random_orders(&world, &simulator).await;
    let tables = world.table_digests().await;
    let trades = ledger_snapshot(&simulator);

    let mut command = fast_gateway_command(&world, &simulator, "relay,worker,sweep");
    command.env("OVERDUE_WATCH", "true");
    let process = world.start_command(command);
    wait_for_initial_listing(&world).await;
    let unprocessed = "
        select (select count(*) from outbox) + count(*) from orders o left join watched_orders w on w.order_id = o.id
        where w.status is distinct from o.status or o.status = 'pending' and w.decision is null
           or o.status <> 'pending' and w.next_query_at < now() + interval '5 minutes'";
    wait_for_zero("orders that the watch has yet to see", async || {
        world.query_i64(unprocessed).await.unsigned_abs()
    })
    .await;

    let report = report(&world).await;
    assert_eq!(report.ids("would_close"), expected.unpaid);
    assert_eq!(report.ids("missed_payments"), expected.paid_at_gateway);
    let groups = ["closed_although_paid", "cancelled_with_payment", "paid_around_close"];
    let mut ended: Vec<_> = groups.iter().flat_map(|group| report.ids(group)).collect();
    ended.sort();
    assert_eq!(ended, Vec::from_iter(expected.closed_although_paid.clone()));

    let pending = expected.unpaid.len() + expected.paid_at_gateway.len();
    assert_eq!(report.0["pending"]["seen"], pending);
    assert_eq!(report.0["pending"]["in_shop"], pending);

    process.stop().await;
    assert_eq!(world.table_digests().await, tables);
    assert_eq!(ledger_snapshot(&simulator), trades);

    // After the switch, Overdue does exactly what it reported.
    let process = world.start_command(fast_gateway_command(&world, &simulator, "relay,worker,sweep"));
    let pending = "select count(*) from orders where status = 'pending'";
    wait_for_zero("pending orders", async || world.query_i64(pending).await.unsigned_abs()).await;

    for (status, expected) in [("closed", &expected.unpaid), ("paid", &expected.paid_at_gateway)] {
        let find = "select order_id from order_log where from_status = 'pending' and to_status = $1";
        let found: Vec<String> = sqlx::query_scalar(find)
            .bind(status)
            .fetch_all(&world.pool)
            .await
            .unwrap();
        assert_eq!(&found.into_iter().collect::<BTreeSet<_>>(), expected, "{status}");
    }

    process.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn watch_rejects_writes_from_api_console_and_cli_but_fires_timers() {
    let world = World::new().await;
    let simulator = simulator().await;
    world.add_stock("tea", 10).await;
    let due = world.order_at_gateway(&simulator, &[]).await.id.to_string();
    let later = world.create_order("tea", Duration::from_hours(1)).await.id.to_string();
    let revived = world.overdue_order("tea").await.id;
    let deleted = world.overdue_order("tea").await.id;
    simulator.ledger().pay(&due);
    create_pending_repairs(&world, &revived, &deleted).await;
    let before = world.table_digests().await;

    let mut settings = tests::wechat_environment(&simulator);
    settings.push(("OVERDUE_WATCH", "1".to_owned()));
    let settings: Vec<(&str, &str)> = settings.iter().map(|(name, value)| (*name, value.as_str())).collect();
    let stage = TestConsole::start_with(&world, &[&["run"], &SWEEPING[..]].concat(), &settings).await;
    let api = Server::start(&world, &settings).await;

    assert_eq!(api.get(&format!("/orders/{due}")).await.1["status"], "pending");
    assert_api_rejects_writes(&api, &later).await;
    assert_api_rejects_notification(&api, &simulator, &due).await;
    assert_console_rejects_writes(&stage, &later).await;
    assert_cli_rejects_writes(&world, &later).await;
    assert_timer_fires(&world).await;

    assert_eq!(world.table_digests().await, before);
    let log = stage.process.log_text();
    assert!(!log.contains("cannot settle the stock"), "{log}");

    stage.stop().await;
    api.process.kill().await;
    world.close().await;
}

async fn assert_api_rejects_writes(api: &Server, id: &str) {
    let new = json!({ "id": "new", "amount_minor": 1, "currency": "CNY", "items": [{ "sku": "tea", "quantity": 1 }] });

    for response in [
        api.post("/orders", new).await,
        api.post(&format!("/orders/{id}/pay"), json!({})).await,
        api.post(&format!("/orders/{id}/cancel"), json!({})).await,
        api.close(id, "key", "a test").await,
    ] {
        assert_problem(&response, 503, "watching");
    }
}

async fn assert_api_rejects_notification(api: &Server, simulator: &Simulator, trade_no: &str) {
    let (headers, body) = simulator.notification(trade_no);
    let request = api
        .client
        .post(format!("{}/payments/wechat/notify", api.base))
        .headers(headers)
        .body(body);

    assert_eq!(request.send().await.unwrap().status(), 503);
}

async fn assert_console_rejects_writes(stage: &TestConsole, id: &str) {
    for (action, form) in [
        ("order-close", vec![("order", id)]),
        ("order-extend", vec![("order", id), ("minutes", "5")]),
        ("refund-resolve", vec![("refund_no", "overdue-1"), ("note", "by hand")]),
        ("refund-retry", vec![("refund_no", "overdue-1")]),
    ] {
        let page = stage.perform(action, &form).await;
        assert!(
            page.contains("changes no order, stock, payment or refund"),
            "{action}: {page}"
        );
    }
}

async fn assert_cli_rejects_writes(world: &World, id: &str) {
    for command in [
        "order create new --item tea=1".to_owned(),
        format!("order pay {id}"),
        format!("order cancel {id}"),
        format!("order extend {id} --by 5m"),
        format!("order close {id}"),
        "order close-old --with-stock".to_owned(),
        "stock add tea 1".to_owned(),
        "refunds retry overdue-1".to_owned(),
        "refunds resolve overdue-1 --note done".to_owned(),
    ] {
        let output = world.run_cli(&command.split(' ').collect::<Vec<_>>()).await;

        let stderr = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(1), "{command}: {stderr}");
        assert!(stderr.contains(store::sql::WATCHING), "{command}: {stderr}");
    }
}

async fn assert_timer_fires(world: &World) {
    let amqp = world.amqp_client().await;
    amqp.subscribe("listener", "#").await;

    world
        .execute("select overdue_arm('review', 'A-1', now() + interval '3 seconds')")
        .await;

    let events = amqp.take("listener", 1).await;
    assert!(String::from_utf8_lossy(&events[0].body).contains("timer.review"));
}

/// Leaves work for the sweep's repairs and for an operator: an order that is paid after its close, one that is deleted,
/// and a refund.
async fn create_pending_repairs(world: &World, revived: &OrderId, deleted: &OrderId) {
    super::close_by_job(world, revived.as_str()).await;
    let statements = format!(
        "update orders set status = 'paid', paid_at = now(), closed_at = null where id = '{revived}';
         delete from orders where id = '{deleted}';
         insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id,
                              amount_minor, currency, reason, state)
         values ('overdue-1', 'old', 'wechat', 'old', 't-1', 1, 'CNY', 'late', 'needs_person')"
    );
    world.execute(&statements).await;

    let repairs = "select (select count(*) from unreserved_orders) + (select count(*) from freed_stock)";
    assert_eq!(world.query_i64(repairs).await, 2);
}

/// A process can miss the switch while it is disconnected, and older versions do not support the dry run at all.
#[tokio::test(flavor = "multi_thread")]
async fn database_rejects_writes_from_stale_processes_but_not_from_the_shop() {
    let world = World::without_broker().await;
    world.add_stock("tea", 10).await;
    let order = world.overdue_order("tea").await;
    switch_to(&world, Mode::Watching).await;

    let error = world
        .direct_close()
        .close_due(&[order.id], &Actor::on_timeout("worker"), None)
        .await
        .unwrap_err();
    assert_eq!(error, StoreError::Watching);
    assert_eq!(error.to_string(), store::sql::WATCHING);

    // The guard recognizes the sessions of older versions by these settings.
    let mut old_session = sqlx::PgConnection::connect(&world.database_url).await.unwrap();
    let settings = "set enable_material = off; set enable_mergejoin = off; set lock_timeout = 300";
    sqlx::raw_sql(settings).execute(&mut old_session).await.unwrap();
    for table in [
        "orders",
        "order_items",
        "inventory",
        "payments",
        "refunds",
        "order_log",
        "idempotency_keys",
    ] {
        let error = sqlx::raw_sql(AssertSqlSafe(format!("delete from {table}")))
            .execute(&mut old_session)
            .await
            .unwrap_err();
        assert_eq!(error.as_database_error().unwrap().code().unwrap(), "OV007", "{table}");
    }

    insert_order(&world, "of-the-shop", "1 hour").await;

    old_session.close().await.unwrap();
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn versions_without_watch_support_cannot_start_during_a_watch() {
    const FIRST_SCHEMA_WITH_WATCH: i64 = 29;
    const OLDEST_SUPPORTED_SCHEMA: i64 = 18;
    let required_schema = "select max(oldest_program) from overdue_migrations";
    let world = World::without_broker().await;

    // Running the migrations again must not reset the requirement.
    switch_to(&world, Mode::Watching).await;
    assert!(world.run_cli(&["migrate"]).await.status.success());
    assert_eq!(world.query_i64(required_schema).await, FIRST_SCHEMA_WITH_WATCH);

    switch_to(&world, Mode::Closing).await;
    assert_eq!(world.query_i64(required_schema).await, OLDEST_SUPPORTED_SCHEMA);
    world.close().await;
}

async fn switch_to(world: &World, mode: Mode) {
    let client = world.client(1, Purpose::Shop);
    assert!(
        store::mode::switch_mode(&client, mode, store::monitoring::SILENT_AFTER)
            .await
            .unwrap()
    );
}
