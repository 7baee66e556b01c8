//! The examples in `docs/publish.md` and `docs/timers.md` work as printed.

use tests::manual::code_blocks;
use tests::{DevFolder, World, read, repository};

#[tokio::test(flavor = "multi_thread")]
async fn the_manuals_timer_example_receives_its_event() {
    let world = World::new().await;
    let code = code_blocks(&read("docs/timers.md"), "python").remove(0);
    let process = world.start(&["run"]);

    let example = world.start_command(world.other_command("python3", &["-c", &code]));
    example.wait_for_log("time is up: 842317").await;

    example.kill().await;
    process.stop().await;
    world.close().await;
}

/// Runs a block of the guide in an empty folder, and returns its output. The commands that install or start other
/// things are replaced, and the fixed pause by a wait for the close.
async fn run_guide(block: &str, shop_url: &str, order: &str) -> String {
    const NEW_DATABASE: &str = "$(scripts/local run-apart shop printenv OVERDUE_DATABASE_URL)";
    const START: &str = "--listen 127.0.0.1:0 & trap 'kill $! 2>/dev/null || true' EXIT";

    let _permit = tests::heavy_load_permit().await;
    let folder = DevFolder::create();
    std::os::unix::fs::symlink(repository("examples"), folder.path().join("examples")).unwrap();

    let is_closed = format!("overdue order show {order} | grep -q by.worker");
    let script = block
        .replace("$(make -s program):", "")
        .replace(NEW_DATABASE, &format!("'{shop_url}'"))
        .replace("$(scripts/libraries python)", "")
        .replace("--log warn &", START)
        .replace(
            "sleep 7",
            &format!("timeout 60 sh -c 'until {is_closed}; do sleep 0.5; done'"),
        )
        .replace("; make down", "");
    folder.shell(&script).await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_guide_closes_a_published_order_in_overdues_tables() {
    let block = code_blocks(&read("docs/publish.md"), "sh").remove(0);
    assert!(read("README.md").contains(&block));

    let output = run_guide(&block, "", "A-1").await;

    assert!(output.contains("status    closed"), "{output}");
    assert_eq!(output.matches("tea: 10 available, 0 reserved").count(), 2, "{output}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_guide_closes_a_published_order_in_the_readers_tables() {
    let shop = World::without_broker().await;
    shop.execute("drop schema public cascade; create schema public").await;
    let block = code_blocks(&read("docs/publish.md"), "sh").remove(1);

    let output = run_guide(&block, &shop.database_url, "1").await;

    assert!(
        output.contains("1 confirmed") && output.contains("CLOSED|10"),
        "{output}"
    );
    shop.close().await;
}

#[test]
fn the_guide_shows_the_tested_publishers() {
    let words = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");

    for (language, file) in [
        ("python", "examples/python/publish.py"),
        ("java", "examples/shops/spring/TimeoutPublisher.java"),
    ] {
        let shown = code_blocks(&read("docs/publish.md"), language).remove(0);
        assert!(words(&read(file)).contains(&words(&shown)), "{file}");
    }
}
