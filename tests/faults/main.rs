//! With orders flowing in, paid, cancelled and duplicated, one thing after another is killed, cut or filled. After each:
//! no order and no timer is lost, the books are clean, the stock is exact, and every fact was announced and delivered.
//! The last seven are no faults of ours but foreign neighbours; the table shows how late the shop's own orders were closed
//! beside them.
//!
//! In `make test-all`, the part `slow` kills everything once, and the part `faults` does each scenario once. `make faults` does each often.
//! The servers that are killed are the private ones of `make up`.

mod neighbours;
mod scenarios;
mod shop;
mod stage;
mod webhooks;

use std::fmt::Write as _;
use std::time::Instant;

use tests::with_servers_put_back;

use crate::scenarios::{SCENARIOS, SHORT_ROUND, Scenario};
use crate::shop::Books;

/// What came of a scenario.
struct Row {
    name: &'static str,
    times: u32,
    books: Books,
    took_s: u64,
}

/// Number of times that each fault is made: `OVERDUE_FAULT_ROUNDS`. Without it, only the short round is run.
fn rounds() -> Option<u32> {
    std::env::var("OVERDUE_FAULT_ROUNDS")
        .ok()
        .and_then(|text| text.parse().ok())
}

/// Scenarios whose name contains `OVERDUE_FAULT_ONLY`; without it, all of a long run, or the short round.
fn wanted(name: &str) -> bool {
    match std::env::var("OVERDUE_FAULT_ONLY") {
        Ok(part) => name.contains(&part),
        Err(_) => (name == SHORT_ROUND) == rounds().is_none(),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn whatever_breaks_nothing_is_lost() {
    let mut rows = Vec::new();
    for Scenario { name, run } in SCENARIOS.iter().filter(|scenario| wanted(scenario.name)) {
        let begun = Instant::now();
        println!("{name} ...");
        let (times, books) = with_servers_put_back(run(rounds().unwrap_or(1))).await;
        println!("{name}: {times} times, {} orders, {}", books.orders, books.verdict());
        rows.push(Row {
            name,
            times,
            books,
            took_s: begun.elapsed().as_secs(),
        });
    }
    let table = table(&rows);
    println!("\n{table}");
    assert!(!rows.is_empty(), "no fault was made");
    let bad: Vec<&str> = rows
        .iter()
        .filter(|row| row.books.verdict() != "clean")
        .map(|row| row.name)
        .collect();
    assert!(bad.is_empty(), "something was lost or wrong: {bad:?}\n{table}");
}

fn table(rows: &[Row]) -> String {
    let mut text = format!(
        "{:44} {:>5} {:>7} {:>7} {:>6} {:>9} {:>8} {:>7} {:>7} {:>9} {:>5} {:>8} {:>5}  books\n",
        "fault",
        "times",
        "orders",
        "closed",
        "paid",
        "cancelled",
        "rescued",
        "timers",
        "events",
        "delivered",
        "lost",
        "late max",
        "took"
    );
    for Row {
        name,
        times,
        books,
        took_s,
    } in rows
    {
        let _ = writeln!(
            text,
            "{name:44} {times:>5} {:>7} {:>7} {:>6} {:>9} {:>8} {:>7} {:>7} {:>9} {:>5} {:>7.2}s {took_s:>4}s  {}",
            books.orders,
            books.closed,
            books.paid,
            books.cancelled,
            books.rescued,
            books.timers,
            books.events,
            books.delivered,
            books.lost,
            books.late_max_s,
            books.verdict()
        );
    }
    let orders: u64 = rows.iter().map(|row| row.books.orders).sum();
    let lost: u64 = rows.iter().map(|row| row.books.lost).sum();
    let times: u32 = rows.iter().map(|row| row.times).sum();
    let _ = writeln!(text, "\n{times} faults, {orders} orders, {lost} lost");
    text
}
