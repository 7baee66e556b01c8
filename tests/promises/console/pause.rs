//! Operators pause and resume closing in the console. `order_states.rs` covers the pages of paused orders.

use console::PAGES;
use tests::{DatabaseRoles, World, eventually};

use super::chinese::assert_pages_are_chinese;
use super::stage::{TestConsole, between};
use crate::helpers::run_ok;

/// An order that came due ten minutes ago.
const ORDER: &str = "insert into orders (id, status, amount_minor, currency, created_at, payment_deadline)
    values ('A-1', 'pending', 1999, 'CNY', now() - interval '1 hour', now() - interval '10 minutes')";

/// Moves the start of the pause before that order's deadline.
const BACKDATE: &str = "update pauses set begun_at = now() - interval '30 minutes' where ended_at is null";

const WITH_TIME_LEFT: &str = "select count(*) from orders where payment_deadline > now()";

#[tokio::test(flavor = "multi_thread")]
async fn a_pause_shows_on_every_page_and_returns_its_time_unless_declined() {
    let world = World::without_topology(&[]).await;
    world
        .execute("insert into order_book (is_elsewhere) values (false)")
        .await;
    world.execute(ORDER).await;
    let roles = DatabaseRoles::create(&world).await;
    let url = roles.url("console");
    let console =
        TestConsole::start_with(&world, &["run", "--only", "console"], &[("OVERDUE_DATABASE_URL", &url)]).await;

    assert!(console.page("/console/pause").await.contains("act/closing-pause"));
    console.perform("closing-pause", &[("note", "收银台故障")]).await;
    world.execute(BACKDATE).await;

    console.wait_for_text("/console", "until closing is resumed").await;
    for path in PAGES {
        assert!(console.page(path).await.contains("id=\"paused\""), "{path}");
    }
    assert_pages_are_chinese(&console).await;
    assert!(console.page("/console/actions").await.contains("收银台故障"));
    assert!(console.perform("closing-pause", &[]).await.contains("already paused"));

    let check = run_ok(&world, &["order", "check", "--json", "A-1"]).await;
    let check: serde_json::Value = serde_json::from_str(&check).unwrap();
    assert_eq!(check["overdue"], false, "{check}");
    assert!(
        check["detail"].as_str().unwrap().ends_with("closing is paused"),
        "{check}"
    );

    let page = console.page("/console/pause").await;
    assert!(!between(&page, "act/closing-resume", "</form>").contains("checked"));
    for (deadlines, result) in [
        ("no", "the form is invalid"),
        ("keep", "unchanged deadlines"),
        ("", "is not paused"),
    ] {
        let page = console.perform("closing-resume", &[("deadlines", deadlines)]).await;
        assert!(page.contains(result), "{page}");
    }
    assert_eq!(world.query_i64(WITH_TIME_LEFT).await, 0);

    console.perform("closing-pause", &[]).await;
    world.execute(BACKDATE).await;
    assert!(console.perform("closing-resume", &[]).await.contains("time back: 1"));
    assert_eq!(world.query_i64(WITH_TIME_LEFT).await, 1);
    assert!(
        console
            .page("/console/orders/A-1")
            .await
            .contains("extended after a pause")
    );
    eventually("the notice is gone", async || {
        !console.page("/console").await.contains("id=\"paused\"")
    })
    .await;

    console.stop().await;
    roles.drop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dry_run_can_only_end_a_pause() {
    let world = World::without_topology(&[]).await;
    world
        .execute("select overdue_pause(); insert into watch_mode (is_first) values (false)")
        .await;
    let console = TestConsole::start_console_only(&world).await;

    console.wait_for_text("/metrics", "\noverdue_paused 1").await;
    assert!(console.page("/console/pause").await.contains("act/closing-resume"));
    assert!(console.perform("closing-resume", &[]).await.contains("resumed; "));

    assert!(!console.page("/console/pause").await.contains("act/closing-"));
    assert!(console.perform("closing-pause", &[]).await.contains("own job instead"));

    console.stop().await;
    world.close().await;
}
