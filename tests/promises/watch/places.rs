//! The watch over views and over a service of the shop. `tests/shops/watch.rs` has that over MySQL.

use gateway_sim::State;
use serde_json::json;
use tests::{Process, ShopService, WatchReport, World, eventually, fast_gateway_command, simulator};

use super::{SWEEPING, has_listed, has_recorded};
use crate::own_tables::{order, world_over};
use crate::remote_orders::with_service;
use crate::rights::DatabaseRoles;

#[tokio::test(flavor = "multi_thread")]
async fn views_are_watched_by_users_who_may_only_read_them() {
    let world = world_over("bigint").await;
    world
        .execute("create index on shop.orders (state, (pay_until at time zone 'UTC'), (no::text))")
        .await;
    let roles = DatabaseRoles::create(&world).await;
    let worker = format!("{}_worker", world.vhost);
    world
        .execute(&format!("revoke update on orders, inventory from {worker}"))
        .await;
    let [unpaid, closed, later] = [
        order(&world, "1", -60).await,
        order(&world, "2", -60).await,
        order(&world, "3", 3600).await,
    ];
    let before = world.table_digests().await;
    let start = |role, only, mode| roles.start(role, &[&["run", "--only", only, mode], &SWEEPING[..]].concat());
    let processes = [
        start("worker", "worker,sweep", "--watch"),
        start("relay", "relay", "--watch"),
    ];
    has_recorded(&world, 2, "decision = 'close'").await;
    has_recorded(&world, 3, "has_timeout").await;
    for command in [&["stock", "add", "tea", "1"][..], &["order", "cancel", later.as_str()]] {
        let output = world.run_cli(command).await;
        assert!(
            String::from_utf8_lossy(&output.stderr).contains(store::WATCHING),
            "{output:?}"
        );
    }
    let mut command = world.command(&["watch"]);
    command.env("OVERDUE_DATABASE_URL", roles.url("operator"));
    let report = WatchReport::of(command).await;
    assert!(
        report.has("would_close", &[unpaid.as_str(), closed.as_str()]),
        "{report:#?}"
    );
    assert!(
        report.blockers().contains("cannot close orders: permission denied"),
        "{}",
        report.blockers()
    );
    assert_eq!(report.0["stock"]["changes"][0]["change"], "87 -> 88");
    assert_eq!(world.table_digests().await, before);

    // A job that stores no time of its close.
    world
        .execute("update shop.orders set state = 'closed' where no = 2")
        .await;
    world
        .execute("update shop.stock set available = available + 1, reserved = reserved - 1")
        .await;
    has_recorded(&world, 1, "status = 'closed' and ended_at > decided_at").await;
    world
        .execute(&format!("grant update on orders, inventory to {worker}"))
        .await;
    let problems = "select count(closing_problem) from watch_mode";
    eventually("the rights are found", async || world.query_i64(problems).await == 0).await;
    for process in processes {
        process.stop().await;
    }
    let process = start("worker", "worker,sweep", "--watch=false");
    world.wait_for_status(&unpaid, "closed").await;
    let available = world.query_i64("select available::bigint from inventory").await;
    assert_eq!((world.status(&later).await.as_str(), available), ("pending", 89));
    process.stop().await;
    roles.drop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_service_is_only_read_and_its_orders_get_no_rows_until_the_switch() {
    let (world, simulator, shop) = (World::new().await, simulator().await, ShopService::default());
    let server = shop.listen().await;
    let of_shop = |command| with_service(command, &server);
    let start = |mode: &str| -> Process {
        let mut command = of_shop(fast_gateway_command(&world, &simulator, "relay,worker,sweep"));
        command.args([mode, "--gateway", "wechat"]);
        world.start_command(command)
    };
    // Orders without a reported payment are paid at the default gateway under their ID.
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
    assert!(simulator.ledger().pay("missed-1") && simulator.ledger().pay("closed-1"));
    shop.add_order("in-cash", -1);
    shop.change("in-cash", |order| order.payments = json!([{ "gateway": "none" }]));
    let before = world.table_digests().await;
    let process = start("--watch");
    has_listed(&world).await;
    has_recorded(&world, 4, "decision is not null").await;
    shop.change("closed-1", |order| order.status = "closed".to_owned());
    let _ = shop.remove_order("in-cash");
    has_recorded(&world, 2, "status in ('closed', 'deleted')").await;

    let report = WatchReport::of(of_shop(world.command(&["watch"]))).await;
    assert!(
        report.has("would_close", &["unpaid-1", "in-cash"]) && report.has("also_closed", &["in-cash"]),
        "{report:#?}"
    );
    assert!(
        report.has("closed_although_paid", &["closed-1"]) && report.has("missed_payments", &["missed-1"]),
        "{report:#?}"
    );
    let pending = json!({
        "in_shop": 4, "seen": 4, "with_timeout": 3, "missed": 0, "held": 1,
        "close_at_once": 1, "closing_ids": ["unpaid-1"], "not_closing": 1,
    });
    assert_eq!((&report.0["pending"], report.blockers().as_str()), (&pending, ""));
    process.stop().await;
    assert_eq!((shop.calls("/orders/settle"), shop.calls("/orders/note")), (0, 0));
    assert_eq!(simulator.ledger().trade("unpaid-1").unwrap().state, State::NotPaid);
    assert_eq!(world.table_digests().await, before);

    let process = start("--watch=false");
    process
        .wait_for_log("1 orders were due in the last hour and close at once; 1 are older")
        .await;
    let ended = || (shop.status("unpaid-1"), shop.status("missed-1")) == ("closed".to_owned(), "paid".to_owned());
    eventually("both are settled", async || ended()).await;
    eventually("the old one is held", async || {
        world
            .query_i64("select count(*) from orders where id = 'old-order'")
            .await
            == 1
    })
    .await;
    // A round requests two pages. Only the orders that have just ended may still be loaded.
    let (lists, loads) = (shop.calls("/orders/overdue"), shop.calls("/orders/load"));
    eventually("twenty rounds pass", async || {
        shop.calls("/orders/overdue") > lists + 40
    })
    .await;
    assert!(
        shop.calls("/orders/load") < loads + 15,
        "the held order is loaded in every round"
    );
    assert_eq!(
        world
            .run_cli(&["order", "close-old", "--without-stock"])
            .await
            .status
            .code(),
        Some(2)
    );
    assert_eq!(shop.status("old-order"), "pending");
    let output = world.run_cli(&["order", "close-old"]).await;
    assert!(
        String::from_utf8_lossy(&output.stdout).contains("close 1 orders"),
        "{output:?}"
    );
    eventually("the old one closes", async || shop.status("old-order") == "closed").await;
    assert_eq!(shop.status("later-1"), "pending");
    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_of_a_service_that_lists_none_close_at_the_switch_although_their_messages_were_consumed() {
    let (world, shop) = (World::new().await, ShopService::default());
    let server = shop.listen().await;
    shop.without_sweep();
    shop.add_order("due", -1);
    let process = world.start_command(with_service(world.command(&["run", "--watch"]), &server));
    world.amqp_client().await.publish_due(b"due").await;
    has_recorded(&world, 1, "decision = 'close' and has_timeout").await;
    let report = WatchReport::of(with_service(world.command(&["watch"]), &server)).await;
    assert_eq!(
        (&report.0["pending"]["in_shop"], &report.0["pending"]["close_at_once"]),
        (&json!(null), &json!(1))
    );
    assert!(
        report.blockers().contains("cannot list overdue orders"),
        "{}",
        report.blockers()
    );
    process.stop().await;

    let process = world.start_command(with_service(world.command(&["run"]), &server));
    eventually("the order closes", async || shop.status("due") == "closed").await;
    process.stop().await;
    world.close().await;
}
