//! `overdue watch` and its console page report where Overdue and the shop's own timeout job differ, and list the
//! blockers for going live.

use std::time::Duration;

use database::Purpose;
use gateway_sim::{InjectedFault, Simulator, State};
use store::orders::Blocker;
use store::orders::BlockerKind::{Gateway, Order};
use store::watch::WatchLog;
use tests::{WatchReport, World, eventually, simulator};

use super::{
    SWEEPING, arm_now, assert_blocker, assert_group, close_by_job, insert_order, report, start_watching,
    start_watching_with_gateways, wait_for_count, wait_for_watched_orders,
};
use crate::console::chinese::assert_pages_are_chinese;
use crate::console::stage::TestConsole;

/// Returns the exit code and the text of `overdue watch`.
async fn run_watch_command(world: &World) -> (Option<i32>, String) {
    let output = world.run_cli(&["watch"]).await;
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    (output.status.code(), text)
}

/// IDs of orders with a trade, named after what happens to them during the dry run.
struct Orders {
    /// Unpaid, and closed by the shop's job.
    closed: String,
    /// Unpaid, and never closed.
    forgotten: String,
    /// Paid at the gateway, and then closed by the job.
    closed_paid: String,
    /// Paid after Overdue would have closed it.
    paid_late: String,
    /// Closed by the job, and then paid at the gateway.
    paid_after_close: String,
    /// Paid at the gateway, but still pending in the shop.
    missed: String,
}

impl Orders {
    async fn create(world: &World, simulator: &Simulator) -> Self {
        let create = async || world.order_at_gateway(simulator, &[]).await.id.to_string();

        Self {
            closed: create().await,
            forgotten: create().await,
            closed_paid: create().await,
            paid_late: create().await,
            paid_after_close: create().await,
            missed: create().await,
        }
    }
}

async fn set_all_deadlines(world: &World, due_in: &str) {
    let update = format!("update orders set payment_deadline = now() + interval '{due_in}'");
    world.execute(&update).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn report_lists_each_order_on_which_overdue_and_the_shops_job_differ() {
    let world = World::new().await;
    let simulator = simulator().await;
    world.add_stock("tea", 100).await;
    let (code, text) = run_watch_command(&world).await;
    assert_eq!(code, Some(1));
    assert!(text.contains("has had no dry run"), "{text}");

    let orders = Orders::create(&world, &simulator).await;
    set_all_deadlines(&world, "1 hour").await;
    let process = start_watching_with_gateways(&world, &simulator).await;
    world.backdate_watch_start().await;
    wait_for_watched_orders(&world, 6, "status = 'pending'").await;

    simulate_customers_and_job(&world, &simulator, &orders).await;
    wait_for_watch_to_catch_up(&world, &orders).await;

    assert_json_report(&world, &orders).await;
    assert_eq!(simulator.ledger().trade(&orders.closed).unwrap().state, State::NotPaid);

    let paid_trade = simulator.ledger().trade(&orders.closed_paid).unwrap();
    let transaction = paid_trade.transaction_id.unwrap();
    assert_text_report(&world, &orders.closed_paid, &transaction).await;
    assert_console_report(&world, &transaction).await;
    world.assert_audit_clean().await;

    process.stop().await;
    world.close().await;
}

async fn simulate_customers_and_job(world: &World, simulator: &Simulator, orders: &Orders) {
    assert!(simulator.ledger().pay(&orders.closed_paid));
    assert!(simulator.ledger().pay(&orders.missed));
    set_all_deadlines(world, "-5 minutes").await;
    wait_for_watched_orders(world, 6, "decision is not null").await;

    let paid_late = &orders.paid_late;
    assert!(simulator.ledger().pay(paid_late), "the trade is still open");
    let mark_as_paid = format!("update orders set status = 'paid', paid_at = now() where id = '{paid_late}'");
    world.execute(&mark_as_paid).await;
    world.execute("update inventory set reserved = reserved - 1").await;

    for id in [&orders.closed, &orders.closed_paid, &orders.paid_after_close] {
        close_by_job(world, id).await;
    }

    // Gateways report whole seconds, so the payment must be made in a later second than the close.
    let closed_this_second = "select count(*) from orders where closed_at >= date_trunc('second', clock_timestamp())";
    wait_for_count(world, closed_this_second, 0).await;
    assert!(
        simulator.ledger().pay(&orders.paid_after_close),
        "the trade is still open"
    );
}

/// Skips the minutes until the next reading and gateway query, and waits until the dry run has seen all changes.
async fn wait_for_watch_to_catch_up(world: &World, orders: &Orders) {
    world.execute("update watched_orders set next_read_at = now()").await;

    // Runs repeatedly, because a response from before a payment postpones the next query by 15 minutes.
    let query_now = "
        update watched_orders set next_query_at = now() where order_id in (
            select order_id from watched_orders where next_query_at > now() + '5 minutes' for update skip locked)";
    let payments = "select count(transaction_id) from watched_orders";
    eventually("all four payments are found", async || {
        world.execute(query_now).await;
        world.query_i64(payments).await == 4
    })
    .await;

    wait_for_watched_orders(world, 2, "status = 'pending'").await;
    eventually("the forgotten order is reported", async || {
        report(world).await.has("never_closed", &[&orders.forgotten])
    })
    .await;
}

async fn assert_json_report(world: &World, orders: &Orders) {
    let Orders {
        closed,
        forgotten,
        closed_paid,
        paid_late,
        paid_after_close,
        missed,
    } = orders;
    let report = report(world).await;

    assert_group(
        &report,
        "would_close",
        &[closed, forgotten, paid_late, paid_after_close],
    );
    assert_group(&report, "also_closed", &[closed, paid_after_close]);
    assert_group(&report, "closed_although_paid", &[closed_paid]);
    assert_group(&report, "paid_after_close", &[paid_after_close]);
    assert_group(&report, "paid_afterwards", &[paid_late, paid_after_close]);
    assert_group(&report, "missed_payments", &[missed]);
    assert_eq!(report.blockers().lines().count(), 1, "{}", report.blockers());

    let longest_delay_ms = "
        select extract(epoch from max(closed_at - payment_deadline) * 1000)::bigint
        from orders where transaction_id is null";
    let reported_ms = report.0["job_delays"]["max_s"].as_f64().unwrap() * 1000.0;
    assert_eq!(reported_ms.round() as i64, world.query_i64(longest_delay_ms).await);
}

async fn assert_text_report(world: &World, closed_paid: &str, transaction: &str) {
    let (code, text) = run_watch_command(world).await;

    assert_eq!(code, Some(1));
    for part in [
        "2 pending orders seen, 2 in the table",
        "1 that your job never closed",
        "1 that your job closed although the customer had paid",
        &format!("19.99 CNY, wechat trade {closed_paid}, transaction {transaction}"),
        "min after the deadline",
        "97 -> 98",
        "1 order that came due in the last hour would close immediately",
        "1 more would not: paid at the gateway",
        "block going live:\n",
    ] {
        assert!(text.contains(part), "{part}: {text}");
    }
}

async fn assert_console_report(world: &World, transaction: &str) {
    let stage = TestConsole::start_with(world, &["run", "--watch", "--only", "console"], &[]).await;

    let page = stage.page("/console/watch").await;
    for part in [
        "Dry run: Overdue changes no order",
        "Never closed by your job: 1",
        "Order ended unpaid: 1. Customers waited at least",
        transaction,
        "97 -&#62; 98",
        "Fix these blockers",
    ] {
        assert!(page.contains(part), "{part}: {page}");
    }
    assert!(!stage.page("/console").await.contains("past their deadline"));
    assert_pages_are_chinese(&stage).await;

    stage.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn report_has_no_blockers_only_after_the_watch_has_seen_a_due_order() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let process = start_watching(&world, &SWEEPING).await;

    let order = world.create_order("tea", Duration::from_hours(1)).await;
    wait_for_watched_orders(&world, 1, "has_timeout").await;
    let early = report(&world).await;
    assert_blocker(&early, "has not seen an order");
    assert_eq!(early.0["pending"]["seen"], 1);
    assert_eq!(early.0["pending"]["with_timeout"], 1);

    // A deadline from before the dry run is excluded from the delay statistics, so a busy machine causes no blocker.
    world.set_deadline(&order.id, -600.0).await;
    wait_for_watched_orders(&world, 1, "decision = 'close'").await;
    let (code, text) = run_watch_command(&world).await;
    assert_eq!(code, Some(0), "{text}");
    assert!(text.ends_with("\nnothing blocks going live\n"), "{text}");

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn missing_timeouts_parked_orders_gateway_outages_and_wrong_stock_are_blockers() {
    let world = World::new().await;
    let simulator = simulator().await;
    world.add_stock("tea", 10).await;
    let process = start_watching_with_gateways(&world, &simulator).await;

    insert_order(&world, "unarmed", "0").await;
    let underpaid = world.order_without_trade("wechat").await.id.to_string();
    simulator.ledger().open(&underpaid, 5, "CNY");
    simulator.ledger().pay(&underpaid);
    arm_now(&world, &underpaid).await;
    wait_for_watched_orders(&world, 2, "decision = 'close' or problem like 'payment_mismatch%'").await;

    simulator.set_outage(Some(InjectedFault::Html(502)));
    let unanswered = world.order_at_gateway(&simulator, &[]).await.id.to_string();
    arm_now(&world, &unanswered).await;
    world.execute("update inventory set reserved = 0").await;
    eventually("the gateway outage is reported", async || {
        report(&world).await.ids("unanswered").contains(&unanswered)
    })
    .await;

    let found = report(&world).await;
    assert_group(&found, "without_timeout", &["unarmed"]);
    assert_group(&found, "would_park", &[&underpaid]);
    for part in [
        "without a message",
        "would need attention",
        "no usable response",
        "less reserved stock",
    ] {
        assert_blocker(&found, part);
    }

    simulator.set_outage(None);
    eventually("the gateway responds again", async || {
        report(&world).await.has("unanswered", &[])
    })
    .await;

    let recent = WatchReport::of(world.command(&["watch", "--since", "1ms"])).await;
    assert_group(&recent, "without_timeout", &[]);

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn gateway_outage_does_not_hide_that_an_order_would_be_parked() {
    let world = World::without_topology(&[]).await;
    let log = WatchLog::new(world.client(1, Purpose::Settle));
    let blocker = |id: &str, kind, detail: &str| Blocker {
        id: id.parse().unwrap(),
        kind,
        detail: detail.to_owned(),
    };
    let parked = |id| blocker(id, Order, "payment_mismatch");
    let outage = |id| blocker(id, Gateway, "HTTP 502");

    log.record_blockers(&[parked("a"), outage("b"), outage("c"), parked("c")])
        .await
        .unwrap();
    log.record_blockers(&[outage("a"), parked("b"), outage("d")])
        .await
        .unwrap();

    let recorded = "select order_id || ' ' || problem_kind || ' ' || problem from watched_orders order by order_id";
    assert_eq!(
        sqlx::query_scalar::<_, String>(recorded)
            .fetch_all(&world.pool)
            .await
            .unwrap(),
        [
            "a order payment_mismatch",
            "b order payment_mismatch",
            "c order payment_mismatch",
            "d gateway HTTP 502"
        ]
    );
    world.close().await;
}

/// Marks an order as paid with the shop's own SQL.
async fn mark_as_paid(world: &World, id: &str, transaction: &str) {
    let paid = format!("status = 'paid', paid_at = now(), transaction_id = '{transaction}'");
    world
        .execute(&format!("update orders set {paid} where id = '{id}'"))
        .await;
    world.execute("update inventory set reserved = reserved - 1").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn problems_with_orders_that_the_shop_has_ended_are_blockers_too() {
    let world = World::new().await;
    let simulator = simulator().await;
    world.add_stock("tea", 20).await;
    let disputed = world.order_at_gateway(&simulator, &[]).await.id.to_string();
    let plain = world.order_at_gateway(&simulator, &[]).await.id.to_string();
    set_all_deadlines(&world, "1 hour").await;
    let process = start_watching_with_gateways(&world, &simulator).await;
    world.backdate_watch_start().await;

    // An order becomes due without a timeout. Cancelling it causes a message, which must not count as one.
    simulator.ledger().open("unarmed", 1999, "CNY");
    let unarmed = "
        insert into orders (id, amount_minor, currency, payment_deadline)
        values ('unarmed', 1999, 'CNY', now() - interval '1 minute');
        insert into payments (order_id, gateway) values ('unarmed', 'wechat')";
    world.execute(unarmed).await;
    wait_for_watched_orders(&world, 1, "was_due and not has_timeout").await;
    world
        .execute("update orders set status = 'cancelled' where id = 'unarmed'")
        .await;

    // The shop records one payment with a wrong transaction ID, and one correctly.
    assert!(simulator.ledger().pay(&disputed));
    assert!(simulator.ledger().pay(&plain));
    mark_as_paid(&world, &disputed, "own-1").await;
    let transaction = simulator.ledger().trade(&plain).unwrap().transaction_id.unwrap();
    mark_as_paid(&world, &plain, &transaction).await;

    // Alipay has none of these five trades. The successful queries at WeChat Pay must not hide that.
    for id in (0..5).map(|n| format!("A{n}")) {
        insert_order(&world, &id, "1 hour").await;
        let statements = format!("insert into payments (order_id, gateway) values ('{id}', 'alipay')");
        world.execute(&statements).await;
        mark_as_paid(&world, &id, &id).await;
    }
    let queried = "status <> 'pending' and order_id in (select order_id from watched_trades) or paid_at is not null";
    wait_for_watched_orders(&world, 8, queried).await;

    insert_order(&world, "without-items", "1 hour").await;
    world
        .execute("delete from order_items where order_id = 'without-items'")
        .await;

    let found = report(&world).await;
    assert_group(&found, "without_timeout", &["unarmed"]);
    assert_group(&found, "would_park", &[&disputed]);
    for part in [
        "another transaction, own-1",
        "payment gateway alipay",
        "no pending order has items",
    ] {
        assert_blocker(&found, part);
    }

    let (_, text) = run_watch_command(&world).await;
    assert!(text.contains("wechat has the trades of 2 of 2 orders"), "{text}");

    process.stop().await;
    world.close().await;
}
