//! Nothing that Overdue does during a watch changes an order, stock or money.

use std::collections::BTreeSet;
use std::time::Duration;

use database::Purpose;
use gateway_sim::Simulator;
use order::OrderId;
use serde_json::json;
use sqlx::{AssertSqlSafe, Connection as _};
use store::{Actor, Mode, StoreError};
use tests::{World, fast_gateway_command, simulator, wait_for_zero};

use super::{SWEEPING, has_listed, insert_order, report};
use crate::api::{Server, problem};
use crate::console::stage::Stage;

const ORDERS: u32 = 10_000;

/// Orders by what Overdue has to make of them.
#[derive(Default)]
struct Expected {
    unpaid: BTreeSet<String>,
    paid_at_gateway: BTreeSet<String>,
    closed_although_paid: BTreeSet<String>,
}

/// Creates random orders, all due within the last hour or the next seconds. Some have a trade, some no message.
async fn random_orders(world: &World, simulator: &Simulator) -> Expected {
    let seed = tests::seed();
    let (mut random, mut expected, mut rows) = (fastrand::Rng::with_seed(seed), Expected::default(), Vec::new());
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
        // Nothing points to an order that has ended without a message.
        let has_message = status != "pending" || random.u8(..10) > 0;
        match (status, is_paid) {
            ("pending", false) => drop(expected.unpaid.insert(id.clone())),
            ("pending", true) => drop(expected.paid_at_gateway.insert(id.clone())),
            ("cancelled" | "closed", true) => drop(expected.closed_although_paid.insert(id.clone())),
            _ => {}
        }
        let (due_in_s, sku, quantity) = (random.i32(-600..5), random.u8(..20), random.u8(1..4));
        rows.push(format!(
            "('{id}', '{status}', {due_in_s}, '{gateway}', {has_message}, 'sku-{sku}', {quantity})"
        ));
    }
    let rows = rows.join(", ");
    let statements = format!(
        "create temporary table new (id, status, due_in_s, gateway, has_message, sku, quantity) on commit drop as values {rows};
         set local overdue.keeps_attempt = on;
         insert into inventory select sku, 1000, coalesce(sum(quantity) filter (where status = 'pending'), 0) from new group by sku;
         insert into orders (id, status, amount_minor, currency, created_at, payment_deadline, paid_at, closed_at)
         select id, status, 1999, 'CNY', now() - interval '1 hour', now() + due_in_s * interval '1 second',
                case status when 'paid' then now() end, case status when 'closed' then now() end from new;
         insert into order_items select id, sku, quantity from new;
         insert into payments (order_id, gateway, trade_no, created_at)
         select id, gateway, id, now() - interval '1 hour' from new where gateway <> 'none';
         insert into outbox (order_id, due_at) select id, now() + due_in_s * interval '1 second' from new where has_message"
    );
    world.execute(&statements).await;
    expected
}

/// Returns all that the gateways have, but for the number of queries.
fn ledger(simulator: &Simulator) -> String {
    let trades = simulator.ledger().trades().into_iter();
    let trades: Vec<_> = trades
        .map(|(no, trade)| (no, trade.state, trade.calls[1], trade.calls[2]))
        .collect();
    format!("{trades:?} {:?}", simulator.ledger().refunds())
}

#[tokio::test(flavor = "multi_thread")]
async fn ten_thousand_random_orders_and_their_trades_stay_as_they_are() {
    let (world, simulator) = (World::new().await, simulator().await);
    let expected = random_orders(&world, &simulator).await;
    let (tables, trades) = (world.table_digests().await, ledger(&simulator));
    let mut command = fast_gateway_command(&world, &simulator, "relay,worker,sweep");
    command.env("OVERDUE_WATCH", "true");
    let process = world.start_command(command);
    has_listed(&world).await;
    let left =
        "select (select count(*) from outbox) + count(*) from orders o left join watched_orders w on w.order_id = o.id
                where w.status is distinct from o.status or o.status = 'pending' and w.decision is null
                   or o.status <> 'pending' and w.next_query_at < now() + interval '5 minutes'";
    wait_for_zero("orders that the watch has yet to see", async || {
        world.query_i64(left).await.unsigned_abs()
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
    assert_eq!(
        [&report.0["pending"]["seen"], &report.0["pending"]["in_shop"]],
        [pending; 2]
    );
    process.stop().await;
    assert_eq!(world.table_digests().await, tables);
    assert_eq!(ledger(&simulator), trades);

    // After the switch, Overdue does what it has said.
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
async fn api_console_commands_and_repairs_change_nothing_while_timers_go_on() {
    let (world, simulator) = (World::new().await, simulator().await);
    world.add_stock("tea", 10).await;
    let due = world.order_at_gateway(&simulator, &[]).await.id.to_string();
    let later = world.create_order("tea", Duration::from_hours(1)).await.id.to_string();
    let [revived, deleted] = [world.overdue_order("tea").await.id, world.overdue_order("tea").await.id];
    simulator.ledger().pay(&due);
    close_and_revive(&world, &revived, &deleted).await;
    let before = world.table_digests().await;

    let mut settings = tests::wechat_environment(&simulator);
    settings.push(("OVERDUE_WATCH", "1".to_owned()));
    let settings: Vec<(&str, &str)> = settings.iter().map(|(name, value)| (*name, value.as_str())).collect();
    let stage = Stage::with(&world, &[&["run"], &SWEEPING[..]].concat(), &settings).await;
    let api = Server::start(&world, &settings).await;
    assert_eq!(api.get(&format!("/orders/{due}")).await.1["status"], "pending");
    let new = json!({ "id": "new", "amount_minor": 1, "currency": "CNY", "items": [{ "sku": "tea", "quantity": 1 }] });
    for answer in [
        api.post("/orders", new).await,
        api.post(&format!("/orders/{later}/pay"), json!({})).await,
        api.post(&format!("/orders/{later}/cancel"), json!({})).await,
        api.close(&later, "key", "a test").await,
    ] {
        problem(&answer, 503, "watching");
    }
    let (headers, body) = simulator.notification(&due);
    let notified = api
        .client
        .post(format!("{}/payments/wechat/notify", api.base))
        .headers(headers)
        .body(body);
    assert_eq!(notified.send().await.unwrap().status(), 503);

    for (action, form) in [
        ("order-close", vec![("order", later.as_str())]),
        ("order-extend", vec![("order", later.as_str()), ("minutes", "5")]),
        ("refund-resolve", vec![("refund_no", "overdue-1"), ("note", "by hand")]),
        ("refund-retry", vec![("refund_no", "overdue-1")]),
    ] {
        let page = stage.done(action, &form).await;
        assert!(
            page.contains("changes no order, stock, payment or refund"),
            "{action}: {page}"
        );
    }
    for command in [
        "order create new --item tea=1".to_owned(),
        format!("order pay {later}"),
        format!("order cancel {later}"),
        "order close-old --with-stock".to_owned(),
        "stock add tea 1".to_owned(),
        "refunds retry overdue-1".to_owned(),
        "refunds resolve overdue-1 --note done".to_owned(),
    ] {
        let output = world.run_cli(&command.split(' ').collect::<Vec<_>>()).await;
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(
            output.status.code() == Some(1) && errors.contains(store::WATCHING),
            "{command}: {errors}"
        );
    }

    let foreign = world.amqp_client().await;
    foreign.subscribe("listener", "#").await;
    world
        .execute("select overdue_arm('review', 'A-1', now() + interval '3 seconds')")
        .await;
    assert!(String::from_utf8_lossy(&foreign.take("listener", 1).await[0].body).contains("timer.review"));
    assert_eq!(world.table_digests().await, before);
    assert!(
        !stage.process.log_text().contains("cannot settle the stock"),
        "{}",
        stage.process.log_text()
    );
    stage.end().await;
    api.process.kill().await;
    world.close().await;
}

/// Leaves work for the sweep's repairs and for an operator: an order that is paid after its close, one that is deleted,
/// and a refund.
async fn close_and_revive(world: &World, revived: &OrderId, deleted: &OrderId) {
    super::close_by_job(world, revived.as_str()).await;
    world
        .execute(&format!(
            "update orders set status = 'paid', paid_at = now(), closed_at = null where id = '{revived}';
             delete from orders where id = '{deleted}';
             insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency, reason, state)
             values ('overdue-1', 'old', 'wechat', 'old', 't-1', 1, 'CNY', 'late', 'needs_person')"
        ))
        .await;
    assert_eq!(
        world
            .query_i64("select (select count(*) from unreserved_orders) + (select count(*) from freed_stock)")
            .await,
        2
    );
}

/// A process may be cut off during the switch, and come back. Older programs know no watch at all.
#[tokio::test(flavor = "multi_thread")]
async fn the_database_refuses_every_process_that_still_closes_but_not_the_shop() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let order = world.overdue_order("tea").await;
    assert!(
        store::switch_mode(&world.client(1, Purpose::Shop), Mode::Watching, store::SILENT_AFTER)
            .await
            .unwrap()
    );
    let refusal = world
        .store()
        .close_due(&[order.id], &Actor::on_timeout("worker"), None)
        .await
        .unwrap_err();
    assert_eq!(refusal, StoreError::Misconfigured(store::WATCHING.to_owned()));

    // Sessions in which `aa13692` and `2ad2fce` settle orders.
    let mut old = sqlx::PgConnection::connect(&world.database_url).await.unwrap();
    let settings = "set enable_material = off; set enable_mergejoin = off; set lock_timeout = 300";
    sqlx::raw_sql(settings).execute(&mut old).await.unwrap();
    for table in [
        "orders",
        "order_items",
        "inventory",
        "payments",
        "refunds",
        "order_log",
        "idempotency_keys",
    ] {
        let refusal = sqlx::raw_sql(AssertSqlSafe(format!("delete from {table}")))
            .execute(&mut old)
            .await
            .unwrap_err();
        assert_eq!(refusal.as_database_error().unwrap().code().unwrap(), "OV007", "{table}");
    }
    // Older programs do not start, even after another migration.
    assert!(world.run_cli(&["migrate"]).await.status.success());
    assert_eq!(
        world
            .query_i64("select max(oldest_program) from overdue_migrations")
            .await,
        29
    );

    insert_order(&world, "of-the-shop", "1 hour").await;
    assert!(
        store::switch_mode(&world.client(1, Purpose::Shop), Mode::Closing, store::SILENT_AFTER)
            .await
            .unwrap()
    );
    assert_eq!(
        world
            .query_i64("select max(oldest_program) from overdue_migrations")
            .await,
        18
    );
    old.close().await.unwrap();
    world.close().await;
}
