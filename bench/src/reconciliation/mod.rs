//! Time and memory of `overdue reconcile` for a large statement file, without a deployment.

mod inputs;

use std::fs::File;
use std::hint::black_box;
use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::pin::pin;
use std::process::{Output, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use futures_util::TryStreamExt as _;
use serde_json::Value;
use sqlx::{AssertSqlSafe, Executor};
use tempfile::NamedTempFile;
use tests::{MySqlKind, MySqlServer, World, binary, repository};
use tokio::process::Command;

use self::inputs::{DIFFERENCES, shop_sql, write_bill};
use crate::calibration::Calibration;
use crate::results::{Measurement, Run};
use crate::servers::peak_memory_mb;

/// Keys in [`Run::extra`].
pub(crate) const SECONDS: &str = "whole command, s";
pub(crate) const MEMORY: &str = "peak memory, MB";

/// Server of the shop's orders.
#[derive(Clone, Copy)]
pub(crate) enum Shop {
    Postgres,
    MariaDb,
}

impl Shop {
    pub(crate) const ALL: [Self; 2] = [Self::Postgres, Self::MariaDb];

    /// Returns the name of the measurement.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Postgres => "reconcile_postgres",
            Self::MariaDb => "reconcile_mariadb",
        }
    }

    pub(crate) fn server(self) -> &'static str {
        match self {
            Self::Postgres => "PostgreSQL",
            Self::MariaDb => "MariaDB",
        }
    }
}

/// Measures a shop in PostgreSQL, and the same shop in MariaDB.
pub(crate) async fn measure(calibration: &Calibration, orders: u32, runs: usize) -> Result<Vec<Measurement>> {
    let trial = Trial::open(orders).await?;
    let mut measured = Vec::new();

    for shop in Shop::ALL {
        let run = async || {
            let mut run = trial.run(&binary(), shop).await?;
            let baseline_s = match shop {
                Shop::Postgres => trial.baseline_s(&trial.world.pool).await?,
                Shop::MariaDb => trial.baseline_s(&mut trial.mariadb.connect("shop").await).await?,
            };

            run.limit = Some(f64::from(orders) / baseline_s);
            Ok(run)
        };

        let description = format!("reconcile {orders} payments with as many orders in {}", shop.server());
        let measurement = Measurement::new(shop.name(), description, calibration.repeat(runs, run).await?);
        measured.push(measurement.compared_with("reading file and table once, without comparing"));
    }

    trial.close().await;
    Ok(measured)
}

/// Inputs that all runs share: the bill, and its orders on both servers.
pub(crate) struct Trial {
    world: World,
    mariadb: MySqlServer,
    bill: NamedTempFile,
    orders: u32,
}

impl Trial {
    pub(crate) async fn open(orders: u32) -> Result<Self> {
        let bill = NamedTempFile::with_suffix(".csv")?;
        write_bill(bill.path(), orders)?;

        let world = World::without_broker().await;
        let fill = shop_sql(&format!("generate_series(1, {orders}) seq"), "timestamp");
        world.execute(&fill).await;
        world.execute("vacuum analyze sales").await;

        let mariadb = MySqlServer::start(&world, MySqlKind::MariaDb, &["--innodb-buffer-pool-size=1G"]).await;
        let fill = format!(
            "create database shop; use shop; create user overdue; grant select on shop.* to overdue; {};
             analyze table sales",
            shop_sql(&format!("seq_1_to_{orders}"), "datetime")
        );
        sqlx::raw_sql(AssertSqlSafe(fill))
            .execute(&mut mariadb.connect("mysql").await)
            .await?;

        Ok(Self {
            world,
            mariadb,
            bill,
            orders,
        })
    }

    pub(crate) async fn close(self) {
        self.world.close().await;
    }

    /// Runs a version of Overdue once, without the limit.
    pub(crate) async fn run(&self, program: &Path, shop: Shop) -> Result<Run> {
        let url = match shop {
            Shop::Postgres => self.world.database_url.clone(),
            Shop::MariaDb => format!("mysql://overdue@127.0.0.1:{}/shop", self.mariadb.port),
        };
        let mut command = self.world.command_of(program, &["reconcile", "--json", "--shop-file"]);
        command
            .arg(repository("bench/src/reconciliation/shop.toml"))
            .arg(self.bill.path())
            .env_remove("OVERDUE_DATABASE_URL")
            .env("OVERDUE_SHOP_DATABASE_URL", url);

        let started = Instant::now();
        let (output, memory_mb) = output_and_memory(command).await?;
        let seconds = started.elapsed().as_secs_f64();
        self.verify(&output)?;

        Ok(Run {
            rate: Some(f64::from(self.orders) / seconds),
            extra: [(SECONDS, seconds), (MEMORY, memory_mb)].into(),
            ..Run::default()
        })
    }

    /// Fails unless the report counts every payment, and has exactly the planted differences.
    fn verify(&self, output: &Output) -> Result<()> {
        ensure!(
            output.status.code() == Some(1),
            "{}: {}",
            output.status,
            String::from_utf8_lossy(&output.stderr)
        );
        let report: Value = serde_json::from_slice(&output.stdout)?;

        let totals = &report["totals"][0];
        ensure!(totals["payments"]["count"] == self.orders, "wrong totals: {totals}");

        let items = report["items"].as_array().context("the report has no items")?;
        let mut found: Vec<_> = items
            .iter()
            .take(2 * DIFFERENCES.len())
            .map(|item| ["kind", "trade_no"].map(|field| item[field].as_str().unwrap_or_default()))
            .collect();
        found.sort_unstable();

        ensure!(found == DIFFERENCES, "wrong differences: {found:?}");
        Ok(())
    }

    /// Returns the time that it takes to split the file into fields and to fetch the orders with one query.
    async fn baseline_s(&self, shop: impl Executor<'_>) -> Result<f64> {
        let started = Instant::now();

        for line in BufReader::new(File::open(self.bill.path())?).lines() {
            black_box(line?.split(',').count());
        }

        let mut rows = sqlx::raw_sql("select id, trade_no, status, placed_at, total from sales").fetch(shop);
        while rows.try_next().await?.is_some() {}

        Ok(started.elapsed().as_secs_f64())
    }
}

/// Runs a command. Its peak memory is polled, because the kernel drops that value when the process exits.
async fn output_and_memory(mut command: Command) -> Result<(Output, f64)> {
    let child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
    let id = child.id().context("the command has no process")?;
    let mut exit = pin!(child.wait_with_output());
    let mut memory_mb = f64::NAN;

    loop {
        match tokio::time::timeout(Duration::from_millis(10), &mut exit).await {
            Ok(output) => return Ok((output?, memory_mb)),
            Err(_) => memory_mb = peak_memory_mb(id).unwrap_or(memory_mb),
        }
    }
}
