//! Upgrade and rollback: the previous and the current version run side by side while orders flow.
//! `make test-all PARTS=upgrade` builds the previous version.

mod broker;
mod payments;

use std::path::PathBuf;
use std::time::Instant;

use tests::{Customers, Process, Shop, World, env, eventually};
use tokio::process::Command;

/// One of the two versions.
struct Version {
    name: &'static str,
    program: PathBuf,
}

impl Version {
    fn previous() -> Self {
        Self {
            name: "the previous version",
            program: env("OVERDUE_TEST_VERSION_BEFORE").into(),
        }
    }

    fn current() -> Self {
        Self {
            name: "the current version",
            program: tests::binary(),
        }
    }

    /// Returns a command that runs this version with the world's settings.
    fn command(&self, world: &World, arguments: &[&str]) -> Command {
        world.command_of(&self.program, arguments)
    }

    async fn run(&self, world: &World, arguments: &[&str]) {
        let output = self.command(world, arguments).output().await.expect("the program runs");
        let text = [output.stdout, output.stderr]
            .map(|text| String::from_utf8_lossy(&text).into_owned())
            .concat();
        assert!(output.status.success(), "{} {arguments:?}: {text}", self.name);
    }

    async fn start(&self, world: &World) -> Process {
        let arguments = ["run", "--sweep-every", "1s", "--sweep-grace", "5s"];
        let mut command = self.command(world, &arguments);
        // The previous version ignores this, and must not park the current version's reminders.
        command.env("OVERDUE_REMIND_BEFORE", "1s");

        let process = world.start_command(command);
        process.wait_for_log("running").await;
        process
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn two_versions_close_orders_through_upgrade_and_rollback() {
    let previous = Version::previous();
    let current = Version::current();

    let world = World::without_topology(&["2s"]).await;
    world.execute("drop schema public cascade; create schema public").await;
    previous.run(&world, &["migrate"]).await;
    previous.run(&world, &["topology", "declare"]).await;

    world.add_stock("tea", 100_000).await;
    let shop = Shop::connect(&world.database_url);
    let customers = Customers::start(&shop, "c");

    let mut step_start = Instant::now();
    let mut assert_orders_close = async |label: &str| {
        shop.wait_for_more_closes(100).await;
        println!(
            "{label:75} 100 orders closed in {:.1} s",
            step_start.elapsed().as_secs_f64()
        );
        step_start = Instant::now();
    };

    let old = [previous.start(&world).await, previous.start(&world).await];
    assert_orders_close("the previous version, alone").await;

    for arguments in [&["migrate"][..], &["topology", "declare"]] {
        current.run(&world, arguments).await;
    }
    assert_orders_close("schema and topology are new").await;

    // An old process may restart on the new schema, for example when its node is drained.
    let [killed, old] = old;
    killed.kill().await;
    let restarted = previous.start(&world).await;
    assert_orders_close("an old process was killed and started again").await;

    let new = current.start(&world).await;
    assert_orders_close("both versions").await;

    for process in [old, restarted] {
        process.stop().await;
    }
    assert_orders_close("the current version, alone").await;

    // Roll back: the previous version must handle the current version's messages and rows.
    previous.run(&world, &["migrate"]).await;
    previous.run(&world, &["topology", "declare"]).await;
    let old = previous.start(&world).await;
    assert_orders_close("rolled back: both versions").await;
    new.stop().await;
    assert_orders_close("rolled back: the previous version, alone").await;

    let orders = customers.stop().await;
    shop.wait_until_idle().await;
    let statuses = shop.statuses().await;
    assert!(
        orders.iter().all(|id| statuses[id.as_str()] == "closed"),
        "every order closed"
    );

    previous.run(&world, &["audit"]).await;
    current.run(&world, &["audit"]).await;
    assert_eq!(world.query_i64("select count(*) from parked").await, 0);
    let reminded = "select count(*) from order_trail where step = 'announced' and detail like '%order.expiring%'";
    assert!(world.query_i64(reminded).await > 0, "no reminder was published");

    println!(
        "{} orders, all closed once; the audits of both versions pass",
        orders.len()
    );

    old.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn with_two_versions_a_pause_excludes_one_that_would_ignore_it() {
    let previous = Version::previous();
    let world = World::new().await;
    let exit_code = async |arguments: &[&str]| {
        previous
            .command(&world, arguments)
            .output()
            .await
            .unwrap()
            .status
            .code()
    };
    let obeys_pauses = exit_code(&["pause", "--help"]).await == Some(0);

    let old = previous.start(&world).await;
    eventually("it has a heartbeat", async || {
        world.query_i64("select count(*) from processes").await == 1
    })
    .await;
    let output = world.run_cli(&["pause"]).await;
    assert_eq!(output.status.success(), obeys_pauses, "{output:?}");
    old.stop().await;

    Version::current().run(&world, &["pause"]).await;
    if !obeys_pauses {
        assert_eq!(exit_code(&["run"]).await, Some(4));
    }

    Version::current().run(&world, &["resume"]).await;
    previous.start(&world).await.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn with_two_versions_the_older_closes_nothing_during_a_watch() {
    let previous = Version::previous();
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let old = previous.start(&world).await;
    eventually("it has a heartbeat", async || {
        world.query_i64("select count(*) from processes").await == 1
    })
    .await;

    assert_eq!(
        world.run_cli(&["run", "--watch"]).await.status.code(),
        Some(2),
        "a watch must not start while a live process runs"
    );

    // The old process misses the switch, as if it had been cut off.
    world.execute("select overdue_begin_watch()").await;
    let order = world.overdue_order("tea").await;
    world
        .amqp_client()
        .await
        .publish_due(order.id.as_str().as_bytes())
        .await;
    eventually("it reports the dry run, in its version's words", async || {
        let log = old.log_text();
        log.contains("is in a dry run") || log.contains("only watches")
    })
    .await;
    drop(old);

    assert_eq!(world.status(&order.id).await, "pending");
    let tests::Stock { available, reserved } = world.stock_levels("tea").await;
    assert_eq!(available, 9);
    assert_eq!(reserved, 1);

    let output_of = async |arguments: &[&str]| {
        previous
            .command(&world, arguments)
            .output()
            .await
            .expect("the process runs")
    };
    let cancelled = output_of(&["order", "cancel", order.id.as_str()]).await;
    if output_of(&["watch", "--help"]).await.status.success() {
        assert!(
            String::from_utf8_lossy(&cancelled.stderr).contains("changes no order, stock, payment or refund"),
            "{cancelled:?}"
        );
    } else {
        // A version without a dry run does not start during one.
        for output in [cancelled, output_of(&["run"]).await] {
            assert_eq!(output.status.code(), Some(4), "{output:?}");
        }
    }

    // An old process without --watch must not end a dry run that an operator has started.
    assert!(world.run_cli(&["watch", "start"]).await.status.success());
    world.execute("delete from processes").await;
    if output_of(&["go-live", "--help"]).await.status.success() {
        previous.start(&world).await.stop().await;
    } else {
        assert!(!output_of(&["run"]).await.status.success());
    }
    assert_eq!(world.query_i64("select count(ended_at) from watch_mode").await, 0);

    assert!(world.run_cli(&["go-live", "--force"]).await.status.success());
    let old = previous.start(&world).await;
    world.wait_for_status(&order.id, "closed").await;

    old.stop().await;
    world.close().await;
}
