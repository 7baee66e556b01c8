//! Throughput when many orders are due at the same instant, as at the end of a flash sale.

use anyhow::{Context, Result};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use crate::calibration::Calibration;
use crate::lead::{Lead, until_in_time};
use crate::limits;
use crate::results::{Measurement, Run};
use crate::servers::{Servers, peak_memory_mb};
use crate::stage::{Orders, Stage, SweepWork};

/// Key in [`Run::extra`]: the largest resident size of the first process, until the last event is published.
pub(crate) const MEMORY: &str = "peak memory (MB)";

/// Parameters of a burst.
#[derive(Clone)]
pub(crate) struct Burst {
    pub(crate) name: String,
    pub(crate) description: String,
    pub(crate) orders: u32,
    /// Whether all orders contend for one SKU.
    pub(crate) hot: bool,
    pub(crate) paid_percent: u32,
    /// Whether orders, items and log are hash-partitioned.
    pub(crate) partitioned: bool,
    pub(crate) workers: usize,
    pub(crate) pipelines: usize,
    /// Whether the orders are overdue already when the worker starts.
    pub(crate) cold: bool,
    pub(crate) sweep: SweepWork,
    pub(crate) limit: Option<Limit>,
    pub(crate) runs: usize,
}

/// The bare database operation that a burst is compared with.
#[derive(Clone, Copy)]
pub(crate) enum Limit {
    /// The settle statement alone.
    Settle,
    /// The load query alone.
    Load,
}

impl Burst {
    pub(crate) fn new(orders: u32, runs: usize) -> Self {
        Self {
            name: "burst".to_owned(),
            description: format!("burst: {orders} orders due at one instant, 1,000 SKUs"),
            orders,
            hot: false,
            paid_percent: 0,
            partitioned: false,
            workers: 1,
            pipelines: limits::CONNECTIONS,
            cold: false,
            sweep: SweepWork::default(),
            limit: Some(Limit::Settle),
            runs,
        }
    }

    pub(crate) async fn measure(&self, servers: &Servers, calibration: &Calibration) -> Result<Measurement> {
        let lead = Lead::new(lead_s(self.orders));
        let run = async || {
            let mut run = if self.cold {
                self.run_cold(servers).await?
            } else {
                self.run(servers, &lead).await?
            };
            if let Some(limit) = self.limit {
                run.limit = Some(self.measure_limit(servers, limit).await?);
            }
            Ok(run)
        };
        let runs = calibration.repeat(self.runs, run).await?;

        let baseline = match self.limit {
            None => "",
            Some(Limit::Settle) => "the SQL that closes orders, in a loop",
            Some(Limit::Load) => "the load query in a loop",
        };
        Ok(Measurement::new(self.name.clone(), self.description.clone(), runs).compared_with(baseline))
    }

    /// Runs the burst once, with warm workers and without its limit.
    pub(crate) async fn run(&self, servers: &Servers, lead: &Lead) -> Result<Run> {
        until_in_time(async || self.run_after(servers, lead).await).await
    }

    async fn create_stage(&self, servers: &Servers) -> Result<Stage> {
        let stage = Stage::new(servers).await;
        if self.partitioned {
            stage
                .world
                .execute(include_str!("../../docs/partitioned-tables.sql"))
                .await;
        }

        stage.seed_old(self.sweep.old_orders).await?;
        Ok(stage)
    }

    fn orders_due_at(&self, deadline: OffsetDateTime) -> Orders<'static> {
        Orders {
            hot: self.hot,
            paid_percent: self.paid_percent,
            ..Orders::due_at(deadline, self.orders)
        }
    }

    /// Starts a worker when all orders are already overdue. The time counts from when it starts consuming.
    async fn run_cold(&self, servers: &Servers) -> Result<Run> {
        let stage = self.create_stage(servers).await?;
        let deadline = stage.seconds_from_now(-1.0).await?;
        stage.seed(self.orders_due_at(deadline)).await?;
        stage.publish_timeouts().await;
        stage.vacuum_and_checkpoint().await?;

        let running = stage
            .start(
                &["--only", "worker", "--pipelines", &self.pipelines.to_string()],
                1,
                "consuming",
            )
            .await?;

        let log = running.processes[0].log_text();
        let line = log
            .lines()
            .find(|line| line.contains("consuming"))
            .context("the worker did not start consuming")?;
        let started = OffsetDateTime::parse(line.split_whitespace().next().unwrap_or_default(), &Rfc3339)?;

        let finished_at = stage.wait_for_settled(&running, self.orders.into()).await?;
        let rate = f64::from(self.orders) / (finished_at - started).as_seconds_f64();
        let run = Run {
            rate: Some(rate),
            cpu: Some(stage.cpu_used(&running)?),
            ..Run::default()
        };

        stage.close(Some(running)).await?;
        Ok(run)
    }

    /// Runs a burst that is due after `lead`. Returns `None` if the setup takes longer than that.
    async fn run_after(&self, servers: &Servers, lead: &Lead) -> Result<Option<Run>> {
        let stage = self.create_stage(servers).await?;
        stage.register_first_start().await?;

        let deadline = stage.seconds_from_now(lead.seconds()).await?;
        stage.seed(self.orders_due_at(deadline).unarmed()).await?;

        // Paid orders are armed too, because a real order gets its timeout before it is paid.
        let arm_all = "insert into outbox (order_id, due_at)
                       select id, payment_deadline from orders where id like 'o%' order by id";
        stage.world.execute(arm_all).await;
        stage.publish_timeouts().await;
        stage.vacuum_and_checkpoint().await?;

        let pipelines = self.pipelines.to_string();
        let arguments = [self.sweep.arguments("relay,worker"), vec!["--pipelines", &pipelines]].concat();
        let mut running = stage.start(&arguments, self.workers, "consuming").await?;
        stage.warm_up(&mut running).await?;
        if !lead.end_setup(&stage, deadline).await? {
            stage.discard(running).await?;
            return Ok(None);
        }

        // The next wait fails after a minute without progress.
        stage.sleep_until(deadline - time::Duration::seconds(10)).await?;
        let finished_at = stage.wait_for_settled(&running, self.orders.into()).await?;
        let cpu = stage.cpu_used(&running)?;
        let rate = f64::from(self.orders) / (finished_at - deadline).as_seconds_f64();
        let mut run = Run {
            rate: Some(rate),
            cpu: Some(cpu),
            ..Run::default()
        };
        run.lateness = Some(stage.lateness("o").await?);
        self.record_table_size(&stage, &mut run).await;

        if self.sweep.old_orders > 0 {
            run.extra.insert(
                "old orders deleted",
                stage.deleted_old_orders(self.sweep.old_orders).await,
            );
        }

        stage.wait_until_outbox_empty().await;
        let sent = stage.now().await? - deadline;
        run.extra
            .insert("last event published after (s)", sent.as_seconds_f64());

        let memory_mb = peak_memory_mb(running.processes[0].id()).context("the process has exited")?;
        run.extra.insert(MEMORY, memory_mb);

        stage.close(Some(running)).await?;
        Ok(Some(run))
    }

    async fn record_table_size(&self, stage: &Stage, run: &mut Run) {
        let query = "select sum(pg_total_relation_size(relid))::bigint from pg_stat_user_tables
                     where relname similar to '(orders|order_items|order_log|idempotency_keys)%'";
        let bytes = stage.world.query_i64(query).await as f64;
        run.extra
            .insert("database bytes per order", bytes / f64::from(self.orders));
    }

    /// Returns the orders per second of the bare operation, on the same orders.
    async fn measure_limit(&self, servers: &Servers, limit: Limit) -> Result<f64> {
        let stage = self.create_stage(servers).await?;
        let orders = self.orders_due_at(stage.seconds_from_now(-1.0).await?).unarmed();
        stage.seed(orders).await?;
        stage.vacuum_and_checkpoint().await?;

        match limit {
            Limit::Load => {
                let rate = limits::load(&stage, orders).await?;
                stage.world.close().await;
                Ok(rate)
            }
            Limit::Settle => {
                let rate = limits::settle(&stage, orders).await?;
                stage.close(None).await?;
                Ok(rate)
            }
        }
    }
}

/// Returns a generous estimate of the seconds needed to seed and arm this many orders.
pub(crate) fn lead_s(orders: u32) -> f64 {
    6.0 + f64::from(orders) / 16_000.0
}
