//! Fault injection. While orders are created, paid, cancelled and duplicated, each scenario kills, disconnects or
//! exhausts one component. Afterwards no order or timer may be lost, the audit must pass, the stock must be exact, and
//! every event must be published and delivered. The `beside:` scenarios add a noisy neighbour instead of a failure.
//!
//! The test kills the private servers of `make up`.
//!
//! - `OVERDUE_FAULT_ONLY`: parts of the names of the scenarios to run, separated by commas.
//! - `OVERDUE_FAULT_ROUNDS`: how often each fault is injected. The default is once.

mod neighbours;
mod scenarios;
mod shop;
mod stage;
mod webhooks;

use std::fmt::Write as _;
use std::num::NonZeroU32;
use std::time::Instant;

use tests::{option, restore_servers_on_panic, selected_scenarios};

use crate::scenarios::{SCENARIOS, Scenario};
use crate::shop::Report;
use crate::stage::ScenarioResult;

/// The result of a scenario, as a row of the printed table.
struct Row {
    name: &'static str,
    injections: u32,
    report: Report,
    duration_s: u64,
}

fn is_selected(name: &str) -> bool {
    let names: Vec<&str> = SCENARIOS.iter().map(|scenario| scenario.name).collect();
    selected_scenarios("OVERDUE_FAULT_ONLY", &names).is_none_or(|selected| selected.contains(&name))
}

#[tokio::test(flavor = "multi_thread")]
async fn no_order_or_event_is_lost_under_injected_faults() {
    let rounds = option("OVERDUE_FAULT_ROUNDS").map_or(1, NonZeroU32::get);

    let mut rows = Vec::new();
    for Scenario { name, run } in SCENARIOS.iter().filter(|scenario| is_selected(scenario.name)) {
        let start = Instant::now();
        println!("{name} ...");
        let ScenarioResult { injections, report } = restore_servers_on_panic(run(rounds)).await;
        println!(
            "{name}: {injections} times, {} orders, {}",
            report.orders,
            report.verdict()
        );
        rows.push(Row {
            name,
            injections,
            report,
            duration_s: start.elapsed().as_secs(),
        });
    }

    let table = table(&rows);
    println!("\n{table}");

    let failed: Vec<&str> = rows
        .iter()
        .filter(|row| row.report.verdict() != "clean")
        .map(|row| row.name)
        .collect();
    assert!(failed.is_empty(), "something was lost or wrong: {failed:?}\n{table}");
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
        injections,
        report,
        duration_s,
    } in rows
    {
        let _ = writeln!(
            text,
            "{name:44} {injections:>5} {:>7} {:>7} {:>6} {:>9} {:>8} {:>7} {:>7} {:>9} {:>5} \
             {:>7.2}s {duration_s:>4}s  {}",
            report.orders,
            report.closed,
            report.paid,
            report.cancelled,
            report.rescued,
            report.timers,
            report.events,
            report.delivered,
            report.lost,
            report.late_max_s,
            report.verdict()
        );
    }

    let orders: u64 = rows.iter().map(|row| row.report.orders).sum();
    let lost: u64 = rows.iter().map(|row| row.report.lost).sum();
    let injections: u32 = rows.iter().map(|row| row.injections).sum();
    let _ = writeln!(text, "\n{injections} faults, {orders} orders, {lost} lost");
    text
}
