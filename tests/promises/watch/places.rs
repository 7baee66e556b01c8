//! Watching orders behind views and in a shop's HTTP service. `tests/shops/watch.rs` covers MySQL.

use gateway_sim::{Simulator, State};
use serde_json::json;
use tests::{DatabaseRoles, Process, ShopService, WatchReport, World, eventually, fast_gateway_command, simulator};

use super::{
    SWEEPING, assert_blocker, assert_group, wait_for_count, wait_for_initial_listing, wait_for_watched_orders,
};
use crate::own_tables::{insert_shop_order, world_with_shop_tables};
use crate::remote_orders::with_service;

#[tokio::test(flavor = "multi_thread")]
async fn watching_views_needs_only_read_privileges() {
    let world = world_with_shop_tables("bigint").await;
    world
        .execute("create index on shop.orders (state, (pay_until at time zone 'UTC'), (no::text))")
        .await;
    let roles = DatabaseRoles::create(&world).await;
    let worker = format!("{}_worker", world.vhost);
    world
        .execute(&format!("revoke update on orders, inventory from {worker}"))
        .await;

    let unpaid = insert_shop_order(&world, "1", -60).await;
    let closed = insert_shop_order(&world, "2", -60).await;
    let later = insert_shop_order(&world, "3", 3600).await;
    let before = world.table_digests().await;

    let start = |role, only, mode| roles.start(role, &[&["run", "--only", only, mode], &SWEEPING[..]].concat());

    // A slow write to Overdue's own tables must not postpone the next check of the privileges.
    world
        .execute(
            "create function stall() returns trigger language plpgsql as 'begin perform pg_sleep(2); return new; end';
             create trigger stall before update of closing_problem on watch_mode
             for each row when (new.closing_problem is not null) execute function stall()",
        )
        .await;
    let processes = [
        start("worker", "worker,sweep", "--watch"),
        start("relay", "relay", "--watch"),
    ];
    wait_for_watched_orders(&world, 2, "decision = 'close'").await;
    wait_for_watched_orders(&world, 3, "has_timeout").await;

    for command in [&["stock", "add", "tea", "1"][..], &["order", "cancel", later.as_str()]] {
        let output = world.run_cli(command).await;
        assert!(
            String::from_utf8_lossy(&output.stderr).contains(store::sql::WATCHING),
            "{output:?}"
        );
    }

    let mut command = world.command(&["watch"]);
    command.env("OVERDUE_DATABASE_URL", roles.url("operator"));
    let report = WatchReport::of(command).await;
    assert_group(&report, "would_close", &[unpaid.as_str(), closed.as_str()]);
    assert_blocker(&report, "cannot close orders: permission denied");
    assert_eq!(report.0["stock"]["changes"][0]["change"], "87 -> 88");
    assert_eq!(world.table_digests().await, before);

    // The shop's job closes an order without storing the time.
    world
        .execute("update shop.orders set state = 'closed' where no = 2")
        .await;
    world
        .execute("update shop.stock set available = available + 1, reserved = reserved - 1")
        .await;
    wait_for_watched_orders(&world, 1, "status = 'closed' and ended_at > decided_at").await;

    // Granting the missing privileges clears the blocker.
    world
        .execute(&format!("grant update on orders, inventory to {worker}"))
        .await;
    let problems = "select count(closing_problem) from watch_mode";
    wait_for_count(&world, problems, 0).await;
    for process in processes {
        process.stop().await;
    }

    // After the switch, only the overdue order closes.
    let process = start("worker", "worker,sweep", "--watch=false");
    world.wait_for_status(&unpaid, "closed").await;
    let available = world.query_i64("select available::bigint from inventory").await;
    assert_eq!(world.status(&later).await.as_str(), "pending");
    assert_eq!(available, 89);

    process.stop().await;
    roles.drop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn shop_service_is_only_read_until_the_switch() {
    let world = World::new().await;
    let simulator = simulator().await;
    let shop = ShopService::default();
    let server = shop.listen().await;
    let with_shop = |command| with_service(command, &server);
    let start = |mode: &str| -> Process {
        let mut command = with_shop(fast_gateway_command(&world, &simulator, "relay,worker,sweep"));
        command.args([mode, "--gateway", "wechat"]);
        world.start_command(command)
    };
    add_service_orders(&shop, &simulator);
    let before = world.table_digests().await;

    // During the dry run, the shop closes one order and deletes another.
    let process = start("--watch");
    wait_for_initial_listing(&world).await;
    wait_for_watched_orders(&world, 4, "decision is not null").await;
    shop.change("closed-1", |order| order.status = "closed".to_owned());
    let _ = shop.remove_order("in-cash");
    wait_for_watched_orders(&world, 2, "status in ('closed', 'deleted')").await;

    let report = WatchReport::of(with_shop(world.command(&["watch"]))).await;
    assert_report_of_service_orders(&report);
    process.stop().await;

    assert_eq!(shop.calls("/orders/settle"), 0);
    assert_eq!(shop.calls("/orders/note"), 0);
    assert_eq!(simulator.ledger().trade("unpaid-1").unwrap().state, State::NotPaid);
    assert_eq!(world.table_digests().await, before);

    // After the switch, recent orders are settled and the old one is put on hold.
    let process = start("--watch=false");
    process
        .wait_for_log("1 order was due in the last hour and closes immediately; 1 is older")
        .await;
    eventually("the recent orders are settled", async || {
        shop.status("unpaid-1") == "closed" && shop.status("missed-1") == "paid"
    })
    .await;
    wait_for_count(&world, "select count(*) from orders where id = 'old-order'", 1).await;

    assert_order_on_hold_is_not_reloaded(&shop).await;
    assert_operator_can_close_the_old_order(&world, &shop).await;
    assert_eq!(shop.status("later-1"), "pending");

    process.stop().await;
    world.close().await;
}

fn add_service_orders(shop: &ShopService, simulator: &Simulator) {
    // An order without a reported payment has a trade at the default gateway, under its own ID.
    for (id, due_in_s) in [
        ("unpaid-1", -1),
        ("missed-1", -1),
        ("closed-1", -1),
        ("old-order", -7200),
        ("later-1", 3600),
    ] {
        shop.add_order(id, due_in_s);
        simulator.ledger().open(id, 1999, "CNY");
    }
    assert!(simulator.ledger().pay("missed-1"));
    assert!(simulator.ledger().pay("closed-1"));

    shop.add_order("in-cash", -1);
    shop.change("in-cash", |order| order.payments = json!([{ "gateway": "none" }]));
}

fn assert_report_of_service_orders(report: &WatchReport) {
    assert_group(report, "would_close", &["unpaid-1", "in-cash"]);
    assert_group(report, "also_closed", &["in-cash"]);
    assert_group(report, "closed_although_paid", &["closed-1"]);
    assert_group(report, "missed_payments", &["missed-1"]);

    let pending = json!({
        "in_shop": 4, "seen": 4, "with_timeout": 3, "missed": 0, "held": 1,
        "close_at_once": 1, "closing_ids": ["unpaid-1"], "not_closing": 1,
    });
    assert_eq!(report.0["pending"], pending);
    assert_eq!(report.blockers(), "");
}

async fn assert_order_on_hold_is_not_reloaded(shop: &ShopService) {
    const SWEEPS: usize = 20;
    const PAGES_PER_SWEEP: usize = 2;
    let lists_before = shop.calls("/orders/overdue");
    let loads_before = shop.calls("/orders/load");

    eventually("the sweeps have run", async || {
        shop.calls("/orders/overdue") > lists_before + SWEEPS * PAGES_PER_SWEEP
    })
    .await;

    // The orders that were just settled may still cause some loads.
    let loads = shop.calls("/orders/load") - loads_before;
    assert!(loads < 15, "the order on hold is loaded in every sweep");
}

async fn assert_operator_can_close_the_old_order(world: &World, shop: &ShopService) {
    let rejected = world.run_cli(&["order", "close-old", "--without-stock"]).await;
    assert_eq!(rejected.status.code(), Some(2));
    assert_eq!(shop.status("old-order"), "pending");

    let output = world.run_cli(&["order", "close-old"]).await;
    assert!(
        String::from_utf8_lossy(&output.stdout).contains("close 1 order in"),
        "{output:?}"
    );
    eventually("the old one closes", async || shop.status("old-order") == "closed").await;
}

/// The dry run has consumed the order's message, and no sweep can find the order, so the switch must arm it again.
#[tokio::test(flavor = "multi_thread")]
async fn watched_orders_close_at_the_switch_even_if_the_service_cannot_list_them() {
    let world = World::new().await;
    let shop = ShopService::default();
    let server = shop.listen().await;
    shop.without_sweep();
    shop.add_order("due", -1);

    let process = world.start_command(with_service(world.command(&["run", "--watch"]), &server));
    world.amqp_client().await.publish_due(b"due").await;
    wait_for_watched_orders(&world, 1, "decision = 'close' and has_timeout").await;

    let report = WatchReport::of(with_service(world.command(&["watch"]), &server)).await;
    assert_eq!(report.0["pending"]["in_shop"], json!(null));
    assert_eq!(report.0["pending"]["close_at_once"], 1);
    assert_blocker(&report, "cannot list overdue orders");
    process.stop().await;

    let process = world.start_command(with_service(world.command(&["run"]), &server));
    eventually("the order closes", async || shop.status("due") == "closed").await;

    process.stop().await;
    world.close().await;
}
