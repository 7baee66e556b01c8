//! Compares this build with the last release. Both run on the same servers, each with its own schema and topology.

mod pairs;

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context as _, Result, ensure};
use broker::topology::TIMEOUTS_EXCHANGE;
use serde_json::Value;
use tests::{binary, repository};

use self::pairs::{Better, Row, in_turns};
use crate::bursts::{Burst, lead_s};
use crate::lead::Lead;
use crate::one_order_per_message::{self, Route};
use crate::reconciliation::{self, Shop, Trial};
use crate::results::{self, Run};
use crate::servers::Servers;
use crate::shops;
use crate::sizes::Sizes;

/// Measures all rows, prints them, and writes them to `out/release.md`.
pub(crate) async fn compare(servers: &Servers, sizes: &Sizes, machine: &Value, out: &Path) -> Result<()> {
    let commit = script_output("scripts/last-release", &[])?;
    let release = script_output("scripts/version-before", &["--release", &commit])?;
    let comparison = Comparison {
        servers,
        sizes,
        programs: [release.into(), binary()],
    };

    let mut rows = vec![comparison.mall().await?];
    rows.extend(comparison.reconciliation().await?);
    rows.extend(comparison.single_orders().await?);
    rows.push(comparison.burst().await?);
    rows.extend(comparison.idle_shops().await?);

    let table = pairs::table(&rows);
    results::print(&table);

    let page = format!(
        "# Comparison with {commit:.8}\n\n{}\n\n{table}\n",
        results::machine_line(machine)
    );
    std::fs::create_dir_all(out).with_context(|| format!("creating {}", out.display()))?;
    Ok(std::fs::write(out.join("release.md"), page)?)
}

struct Comparison<'a> {
    servers: &'a Servers,
    sizes: &'a Sizes,
    /// The release and this build.
    programs: [PathBuf; 2],
}

impl Comparison<'_> {
    async fn mall(&self) -> Result<Row> {
        let shop = shops::open_mall().await?;
        let run = async |program: &Path| shops::burst_without_limit(&self.servers.running(program), &shop).await;

        self.rates("burst with mall in MariaDB", run).await
    }

    async fn reconciliation(&self) -> Result<Vec<Row>> {
        let trial = Trial::open(self.sizes.reconciled).await?;
        let mut rows = Vec::new();

        for shop in Shop::ALL {
            let name = format!("reconciliation in {}", shop.server());
            let run = async |program: &Path| trial.run(program, shop).await;
            let pairs = in_turns(&name, &self.programs, self.sizes.runs, run).await?;

            let memory = format!("{name}: {}", reconciliation::MEMORY);
            rows.push(rate_row(&name, &pairs));
            rows.push(Row::new(memory, Better::Lower, &pairs, |run| {
                run.extra[reconciliation::MEMORY]
            }));
        }

        trial.close().await;
        Ok(rows)
    }

    async fn single_orders(&self) -> Result<Vec<Row>> {
        let mut routes = vec![Route::Lane];
        if self.release_has_timeouts_exchange()? {
            routes.push(Route::ShopExchange);
        } else {
            eprintln!("the release lacks {TIMEOUTS_EXCHANGE}, so a shop's dead-letter exchange is not compared");
        }

        let orders = self.sizes.single;
        let lead = one_order_per_message::lead_with_orders(orders);
        let mut rows = Vec::new();

        for route in routes {
            let run = async |program: &Path| {
                one_order_per_message::run(&self.servers.running(program), route, orders, &lead).await
            };
            rows.push(self.rates(route.description(), run).await?);
        }
        Ok(rows)
    }

    fn release_has_timeouts_exchange(&self) -> Result<bool> {
        let output = Command::new(&self.programs[0]).args(["topology", "export"]).output()?;
        let topology: Value = serde_json::from_slice(&output.stdout).context("the release exports no topology")?;
        let mut exchanges = topology["exchanges"].as_array().into_iter().flatten();

        Ok(exchanges.any(|exchange| exchange["name"] == TIMEOUTS_EXCHANGE))
    }

    async fn burst(&self) -> Result<Row> {
        let burst = Burst::new(self.sizes.orders, 1);
        let lead = Lead::new(lead_s(burst.orders));
        let run = async |program: &Path| burst.run(&self.servers.running(program), &lead).await;

        self.rates("burst in Overdue's tables", run).await
    }

    async fn idle_shops(&self) -> Result<[Row; 2]> {
        let run = async |program: &Path| shops::statements::idle(&self.servers.running(program)).await;
        let pairs = in_turns("idle shops", &self.programs, self.sizes.runs, run).await?;

        Ok([(0, "PostgreSQL"), (1, "MariaDB")].map(|(index, server)| {
            let name = format!("idle shop in {server}: statements per minute");
            Row::new(name, Better::Lower, &pairs, |counts| counts[index])
        }))
    }

    async fn rates(&self, name: &str, run: impl AsyncFn(&Path) -> Result<Run>) -> Result<Row> {
        let pairs = in_turns(name, &self.programs, self.sizes.burst_runs, run).await?;
        Ok(rate_row(name, &pairs))
    }
}

fn rate_row(name: &str, pairs: &[[Run; 2]]) -> Row {
    let rate = |run: &Run| run.rate.unwrap_or(f64::NAN);
    Row::new(format!("{name}: orders per second"), Better::Higher, pairs, rate)
}

/// Runs a script of the repository, and returns the line that it prints.
fn script_output(script: &str, arguments: &[&str]) -> Result<String> {
    let output = Command::new(repository(script))
        .args(arguments)
        .stderr(Stdio::inherit())
        .output()?;

    ensure!(output.status.success(), "{script} has failed");
    Ok(String::from_utf8(output.stdout)?.trim().to_owned())
}
