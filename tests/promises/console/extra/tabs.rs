//! Many open tabs stay current, and share their queries.

use std::time::Instant;

use futures_util::future::join_all;
use tests::World;

use super::browser::browse;
use super::size::insert_large_data_set;
use crate::console::stage::{OPERATOR, TestConsole};
use crate::helpers::wait_for_rows;

#[tokio::test(flavor = "multi_thread")]
async fn sixty_tabs_of_one_browser_refresh_themselves() {
    let world = World::new().await;
    insert_large_data_set(&world).await;
    let console = TestConsole::start_console_only(&world).await;

    browse(&console, OPERATOR, &["tabs"], &[]).await;

    console.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn sixty_tabs_cost_the_database_no_more_than_one() {
    let world = World::new().await;
    let commits = "select xact_commit from pg_stat_database where datname = current_database()";
    let before = world.query_i64(commits).await;

    let started = Instant::now();
    let console = TestConsole::start_console_only(&world).await;
    let refresh = async |path: &str| {
        for _ in 0..20 {
            console.page(path).await;
        }
    };
    let paths = ["/console", "/console/system?period=day", "/console/system?period=month"];
    join_all(paths.into_iter().cycle().take(60).map(refresh)).await;
    console.stop().await;
    let seconds = started.elapsed().as_secs().cast_signed();

    // A session has reported all its transactions when it ends.
    let sessions = "pg_stat_activity where datname = current_database() and application_name = 'overdue'";
    wait_for_rows(&world, sessions, 0).await;
    let cost = world.query_i64(commits).await - before;

    // Shared results expire by the clock, so their cost grows with the time and not with the requests.
    println!("transactions for 1,200 pages: {cost} in {seconds} s");
    assert!(cost < 200 + 25 * seconds, "{cost} transactions in {seconds} s");

    world.close().await;
}
