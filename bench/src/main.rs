//! Benchmarks Overdue on this machine, and compares it with the limits of its database and broker. The results are
//! written as a Markdown table, JSON and a chart. A run whose final audit fails has no result, and fails the benchmark.
//!
//! `parts` lists what can be measured, `stage` sets up each run, and `goals` evaluates the results. `release` compares
//! this build with an earlier one.

mod alternatives;
mod amqp;
mod anatomy;
mod arming;
mod background;
mod backlog;
mod bursts;
mod calibration;
mod console;
mod dry_run;
mod flows;
mod gateway;
mod goal_table;
mod goals;
mod hops;
mod idle;
mod large_burst;
mod lead;
mod limits;
mod one_order_per_message;
mod parts;
mod plots;
mod pruning;
mod ratio;
mod reads;
mod reconciliation;
mod recovery;
mod release;
mod results;
mod servers;
mod shops;
mod sizes;
mod stage;
mod timers;
mod webhooks;

use std::panic::AssertUnwindSafe;
use std::path::{Path, PathBuf};
use std::time::Instant;

use anyhow::{Context, Result, anyhow};
use clap::{Parser, Subcommand, ValueEnum};
use futures_util::FutureExt as _;
use serde_json::Value;

use crate::alternatives::Scheduler;
use crate::calibration::Calibration;
use crate::goals::goals;
use crate::parts::Part;
use crate::results::Measurement;
use crate::servers::Servers;
use crate::sizes::{FULL, QUICK};
use crate::stage::Stage;

/// Compares Overdue with the limits of its servers. `make bench` runs it with dedicated servers.
#[derive(Debug, Parser)]
struct Settings {
    /// Use smaller sizes and a single run: for a first impression, not for comparisons
    #[arg(long)]
    quick: bool,
    /// Run only these parts, instead of those that the manual quotes
    #[arg(long, value_delimiter = ',', value_name = "PART,...")]
    only: Vec<Part>,
    /// Run the parts marked "(more)", which `make bench` leaves out
    #[arg(long, conflicts_with = "only")]
    more: bool,
    /// Instead of the parts, run the last release and this build in turns, and print the ratios
    #[arg(long, conflicts_with_all = ["only", "more"])]
    against_release: bool,
    /// Directory for the results
    #[arg(long, default_value = "bench/results", value_name = "DIRECTORY")]
    out: PathBuf,
    #[command(subcommand)]
    role: Option<Role>,
}

impl Settings {
    fn selects(&self, part: Part) -> bool {
        if self.only.is_empty() {
            part.is_quoted() != self.more
        } else {
            self.only.contains(&part)
        }
    }
}

/// Subcommands with which the benchmark starts itself as a child process.
#[derive(Debug, Subcommand)]
enum Role {
    /// Another way to close orders, which the bench measures
    #[command(hide = true)]
    Alternative(Scheduler),
}

#[tokio::main]
async fn main() -> Result<()> {
    let settings = Settings::parse();
    if let Some(Role::Alternative(scheduler)) = settings.role {
        return scheduler.run().await;
    }

    let started = Instant::now();
    let servers = Servers::local()?;
    let sizes = if settings.quick { QUICK } else { FULL };
    let machine = describe(&servers).await?;
    if settings.against_release {
        return release::compare(&servers, &sizes, &machine, &settings.out).await;
    }

    let calibration = Calibration::new();
    let mut measurements = Vec::new();
    let mut failed_parts = Vec::new();

    for &part in Part::value_variants() {
        if !settings.selects(part) {
            continue;
        }

        let name = part.name();
        eprintln!("{:>4} s  {name}", started.elapsed().as_secs());

        // The test helpers panic on a timeout, which must not cost the remaining parts.
        let outcome = AssertUnwindSafe(parts::measure(part, &sizes, &servers, &calibration)).catch_unwind();
        let measured = match outcome.await.unwrap_or_else(|_| Err(anyhow!("see the panic above"))) {
            Ok(measured) => measured,
            Err(error) => {
                eprintln!("        {name} failed: {error:#}");
                failed_parts.push(name);
                continue;
            }
        };

        for measurement in &measured {
            eprintln!("        {}", results::line(measurement));
        }
        measurements.extend(measured);

        // Write after every part, so that a later crash does not lose the results so far.
        write_results(&settings.out, &machine, &measurements)?;
    }

    results::print(&results::table(&measurements));
    results::print(&goal_table::table(&goals(&measurements)));
    eprintln!(
        "{:>4} s  done; results are in {}",
        started.elapsed().as_secs(),
        settings.out.display()
    );

    anyhow::ensure!(failed_parts.is_empty(), "failed parts: {}", failed_parts.join(", "));
    eprintln!("        every audit was clean");
    Ok(())
}

async fn describe(servers: &Servers) -> Result<Value> {
    let stage = Stage::new(servers).await;
    let version: String = sqlx::query_scalar("show server_version")
        .fetch_one(&stage.world.pool)
        .await?;
    stage.world.close().await;

    Ok(servers.describe(&version).await)
}

fn write_results(out: &Path, machine: &Value, measurements: &[Measurement]) -> Result<()> {
    std::fs::create_dir_all(out).with_context(|| format!("creating {}", out.display()))?;

    let json = results::json(machine, measurements);
    std::fs::write(out.join("results.json"), format!("{json:#}\n"))?;

    let page = format!(
        "# Benchmark results\n\n{}\n\n{}\n\n## Goals\n\n{}\n\n{}",
        results::machine_line(machine),
        results::table(measurements),
        goal_table::table(&goals(measurements)),
        include_str!("legend.md")
    );
    std::fs::write(out.join("results.md"), page)?;

    plots::write(out, measurements)
}
