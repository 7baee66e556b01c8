//! An upgrade, and the way back: the version before and this one side by side, with orders flowing. `make test-upgrade` builds the
//! version before, and says which one it is.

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
    /// A command as this version has it, set up for this world.
    fn command(&self, world: &World, arguments: &[&str]) -> Command {
        let prepared = world.command(arguments);
        let mut command = Command::new(&self.program);
        command.args(arguments).kill_on_drop(true);
        for (name, value) in prepared.as_std().get_envs() {
            match value {
                Some(value) => command.env(name, value),
                None => command.env_remove(name),
            };
        }
        command
    }

    async fn does(&self, world: &World, arguments: &[&str]) {
        let output = self.command(world, arguments).output().await.expect("the program runs");
        let said = [output.stdout, output.stderr]
            .map(|text| String::from_utf8_lossy(&text).into_owned())
            .concat();
        assert!(output.status.success(), "{} {arguments:?}: {said}", self.name);
    }

    async fn starts(&self, world: &World) -> Process {
        let arguments = ["run", "--sweep-every", "1s", "--sweep-grace", "5s"];
        let mut command = self.command(world, &arguments);
        // The version before ignores this, and must not park the reminders of this one.
        command.env("OVERDUE_REMIND_BEFORE", "1s");
        let process = world.start_command(command);
        process.says("running").await;
        process
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn two_versions_work_side_by_side_and_either_may_be_the_last() {
    let before = Version {
        name: "the version before",
        program: env("OVERDUE_TEST_VERSION_BEFORE").into(),
    };
    let this = Version {
        name: "this version",
        program: tests::binary(),
    };
    let world = World::bare(&["2s"]).await;
    world.execute("drop schema public cascade; create schema public").await;
    before.does(&world, &["migrate"]).await;
    before.does(&world, &["topology", "declare"]).await;
    world.stock("tea", 100_000).await;
    let shop = Shop::at(&world.database_url);
    let customers = Customers::come(&shop, "c");
    let mut begun = Instant::now();
    let mut step = async |what: &str| {
        shop.closes(100).await;
        println!("{what:75} 100 orders closed in {:.1} s", begun.elapsed().as_secs_f64());
        begun = Instant::now();
    };
    let old = [before.starts(&world).await, before.starts(&world).await];
    step("the version before, alone").await;

    for arguments in [&["migrate"][..], &["topology", "declare"]] {
        this.does(&world, arguments).await;
    }
    step("schema and topology are new").await;
    // A node is drained, or runs out of memory: the old version starts on what is new.
    let [killed, old] = old;
    killed.kill().await;
    let restarted = before.starts(&world).await;
    step("an old process was killed and started again").await;
    let new = this.starts(&world).await;
    step("both versions").await;
    for process in [old, restarted] {
        process.stop().await;
    }
    step("this version, alone").await;

    // And back: what the new version has sent and written is there for the old one.
    before.does(&world, &["migrate"]).await;
    before.does(&world, &["topology", "declare"]).await;
    let old = before.starts(&world).await;
    step("rolled back: both versions").await;
    new.stop().await;
    step("rolled back: the version before, alone").await;

    let orders = customers.leave().await;
    shop.is_quiet().await;
    let known = shop.statuses().await;
    assert!(
        orders.iter().all(|id| known[id.as_str()] == "closed"),
        "every order closed"
    );
    before.does(&world, &["audit"]).await;
    this.does(&world, &["audit"]).await;
    assert_eq!(world.number("select count(*) from parked").await, 0);
    let reminded = "select count(*) from order_trail where step = 'announced' and detail like '%order.expiring%'";
    assert!(world.number(reminded).await > 0, "no reminder was published");
    println!(
        "{} orders, all closed once; both versions find the books clean",
        orders.len()
    );
    old.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn of_two_versions_the_one_before_closes_nothing_during_a_watch() {
    let before = Version {
        name: "the version before",
        program: env("OVERDUE_TEST_VERSION_BEFORE").into(),
    };
    let world = World::new().await;
    world.stock("tea", 10).await;
    let old = before.starts(&world).await;
    eventually("it has a heartbeat", async || {
        world.number("select count(*) from processes").await == 1
    })
    .await;
    assert_eq!(
        world.overdue(&["run", "--watch"]).await.status.code(),
        Some(2),
        "no watch begins beside it"
    );

    // The old process misses the switch, as if it had been cut off.
    world.execute("select overdue_begin_watch()").await;
    let order = world.overdue_order("tea").await;
    world.foreign().await.due_now(order.id.as_str().as_bytes()).await;
    old.says("only watches").await;
    drop(old);
    assert_eq!(
        (world.status(&order.id).await.as_str(), world.shelf("tea").await),
        ("pending", (9, 1))
    );
    let output_of = async |arguments: &[&str]| before.command(&world, arguments).output().await.expect("it runs");
    let cancelled = output_of(&["order", "cancel", order.id.as_str()]).await;
    if output_of(&["watch", "--help"]).await.status.success() {
        assert!(
            String::from_utf8_lossy(&cancelled.stderr).contains(store::WATCHING),
            "{cancelled:?}"
        );
    } else {
        // A version without a watch does not start during one.
        for output in [cancelled, output_of(&["run"]).await] {
            assert_eq!(output.status.code(), Some(4), "{output:?}");
        }
    }

    // Alone and without --watch, it would end a watch that no operator has stored.
    assert!(world.overdue(&["watch", "start"]).await.status.success());
    if !output_of(&["go-live", "--help"]).await.status.success() {
        world.execute("delete from processes").await;
        assert!(!output_of(&["run"]).await.status.success());
    }
    assert_eq!(world.number("select count(ended_at) from watch_mode").await, 0);

    assert!(world.overdue(&["go-live", "--force"]).await.status.success());
    let old = before.starts(&world).await;
    world.becomes(&order.id, "closed").await;
    old.stop().await;
    world.close().await;
}
