//! Runs the manual's recipes for newcomers, extracted from its pages.

use std::path::PathBuf;

use order::OrderId;
use tests::manual::{code_blocks, section};
use tests::{World, binary, eventually, read, repository};
use tokio::process::Command;

use crate::commands::assert_success;

#[tokio::test(flavor = "multi_thread")]
async fn the_recipe_for_ci_closes_an_order() {
    let world = World::without_topology(&[]).await;
    world.execute("drop schema public cascade; create schema public").await;

    // The recipe uses a fixed port. A loopback address derived from the process ID avoids conflicts with other tests.
    let [.., high, low] = std::process::id().to_be_bytes();
    let recipe = code_blocks(&read("docs/guides/testing.md"), "sh").remove(0);
    let recipe = recipe.replace("127.0.0.1", &format!("127.{high}.{low}.54"));

    let path = format!("{}:{}", binary().parent().unwrap().display(), tests::env("PATH"));
    let output = world
        .other_command("bash", &["-c", &recipe])
        .env("PATH", path)
        .output()
        .await
        .unwrap();

    assert_success(&output);
    assert_eq!(world.status(&OrderId::new("T-1").unwrap()).await, "closed");

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_without_items_close_in_the_table_and_behind_a_view() {
    let view = "create table tickets (like orders including all);
                drop table orders cascade; create view orders as select * from tickets";
    let manual = section("docs/reference/contract.md", "Create a timeout in your transaction");
    let create = code_blocks(&manual, "sql")[0]
        .lines()
        .filter(|line| !line.contains("order_items") && !line.contains("inventory"))
        .collect::<String>()
        .replace("30 minutes", "1 second");

    for setup in ["", view] {
        let world = World::new().await;
        world.execute(setup).await;
        let process = world.start(&["run"]);
        process.wait_for_log("running").await;

        world.execute(&create).await;
        world.wait_for_status(&OrderId::new("842317").unwrap(), "closed").await;

        process.stop().await;
        world.assert_audit_clean().await;
        world.close().await;
    }
}

/// Uses the manual's example shop, with custom status names and an order that it closed before adopting Overdue.
#[tokio::test(flavor = "multi_thread")]
async fn a_shop_with_custom_statuses_and_old_orders_passes_doctor_and_audit() {
    let mut world = World::new().await;
    world.execute("drop schema public cascade; create schema public").await;

    let example = code_blocks(&section("docs/reference/own-tables.md", "Example"), "sql");
    let [shop_tables, views, create_order, ..] = example.as_slice() else {
        panic!("the example has fewer than three SQL blocks")
    };
    let translation = code_blocks(
        &section("docs/reference/own-tables.md", "Other names of statuses"),
        "sql",
    )
    .remove(0);
    let (function, trigger) = translation.split_once("-- The view").unwrap();

    world.execute(&shop_tables.replace("'pending'", "'unpaid'")).await;
    let old_order = "insert into orders overriding system value
                     values (9, 'expired', 1, 'CNY', '2020-01-02', '2020-01-01', null, '2020-01-01')";
    world.execute(old_order).await;
    world.database_url = world.database_url_in("timeouts");
    assert_success(&world.run_cli(&["migrate"]).await);

    // A view that translates statuses is read-only until it has a trigger, and the doctor reports that.
    let views = views
        .replace("state as", "timeouts.status(state) as")
        .replace("(state,", "(timeouts.status(state),");
    world
        .execute(&format!(
            "{function} {} reset search_path",
            views.replace(" concurrently", "")
        ))
        .await;
    let doctor_report = async || String::from_utf8(world.run_cli(&["doctor"]).await.stdout).unwrap();
    let before = doctor_report().await;
    assert!(before.contains("orders.status"), "{before}");
    assert!(before.contains("cannot be updated"), "{before}");

    // `trigger` starts in the middle of the SQL comment at which the block was split.
    world.execute(&format!("-- {trigger}")).await;
    let process = world.start(&["run"]);
    process.wait_for_log("running").await;
    world
        .execute(&format!("{} analyze", create_order.replace("5 seconds", "1 second")))
        .await;
    let closed =
        "select count(*) from public.orders, public.stock where id = 1 and state = 'expired' and available = 10";
    eventually("the order is closed", async || world.query_i64(closed).await == 1).await;

    let after = doctor_report().await;
    assert!(!after.contains("orders."), "{after}");
    assert!(!after.contains("inventory."), "{after}");
    let audit = async || world.run_cli(&["audit", "--grace", "1h"]).await;
    assert_success(&audit().await);

    // A close without a log entry is a violation only if it happened after Overdue first ran.
    world
        .execute("update public.orders set closed_at = now() where id = 9")
        .await;
    assert_eq!(audit().await.status.code(), Some(1));

    process.stop().await;
    world.close().await;
}

#[tokio::test]
async fn the_outbox_rejects_only_the_rows_that_the_contract_forbids() {
    let world = World::without_broker().await;

    for (values, is_accepted) in [
        ("null, now(), null, null, null", false),
        ("'1', null, null, null, null", false),
        ("'1', now(), 'order.lost', 'id', '{}'", false),
        ("'1', now(), 'order.paid', null, null", false),
        ("' no ID ', 'infinity', null, null, null", true),
    ] {
        let insert = format!("insert into outbox (order_id, due_at, event, event_id, data) values ({values})");
        let inserted = sqlx::raw_sql(sqlx::AssertSqlSafe(insert)).execute(&world.pool).await;
        assert_eq!(inserted.is_ok(), is_accepted, "{values}: {inserted:?}");
    }

    world.close().await;
}

/// A stub package replaces Overdue, which would take minutes to build for each configuration.
#[tokio::test]
async fn the_build_script_finds_the_binary_in_any_target_directory() {
    let package = std::env::temp_dir().join(format!("overdue-build-{}", std::process::id()));
    let write = |name: &str, text: &str| {
        std::fs::create_dir_all(package.join(name).parent().unwrap()).unwrap();
        std::fs::write(package.join(name), text).unwrap();
    };
    write(
        "Cargo.toml",
        "[package]\nname = 'overdue'\nedition = '2024'\n[workspace]",
    );
    write("src/main.rs", "fn main() {}");

    for (target_dir_variable, cargo_config, expected) in [
        (Some("from variable"), "", "from variable"),
        (None, "target-dir = '构建'", "构建"),
        (None, "target-dir = 'cross'\ntarget = 'host-tuple'", "cross"),
    ] {
        write(".cargo/config.toml", &format!("[build]\n{cargo_config}"));
        let mut build = Command::new(repository("scripts/build"));
        build
            .current_dir(&package)
            .env_remove("CARGO_TARGET_DIR")
            .env_remove("CARGO_BUILD_TARGET_DIR");
        if let Some(folder) = target_dir_variable {
            build.env("CARGO_TARGET_DIR", folder);
        }

        let output = build.output().await.unwrap();
        let folder = PathBuf::from(String::from_utf8_lossy(&output.stdout).trim_end());
        assert!(folder.iter().any(|part| part == expected), "{output:?}");
        assert!(folder.join("overdue").is_file(), "{output:?}");
    }

    std::fs::remove_dir_all(&package).unwrap();
}
