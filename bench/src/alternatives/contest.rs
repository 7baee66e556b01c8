//! The scenarios that every scheduler runs: arming, a burst, steady flows and a crash.
//!
//! Throughout this module, a `kind` of `None` means Overdue itself.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use clap::ValueEnum;
use futures_util::future::try_join_all;
use sqlx::{Connection as _, PgConnection};
use time::OffsetDateTime;

use crate::alternatives::arming::{Armed, Client};
use crate::alternatives::redis_server::RedisServer;
use crate::alternatives::scheduler::{Kind, LISTENING_ON, READY};
use crate::flows::{CPU, create_orders_sql, paced};
use crate::lead::{Lead, until_in_time};
use crate::results::{Lateness, Run};
use crate::servers::{Cpu, Servers};
use crate::stage::{Orders, Running, Stage};

/// One scheduler in one scenario, with a fresh database and virtual host.
pub(crate) struct Contest<'a> {
    kind: Option<Kind>,
    stage: Stage,
    redis: &'a RedisServer,
    running: Option<Running>,
}

/// Schedulers that close in batches get this many times the orders, so that all bursts last a few seconds.
const BATCHED_FACTOR: u32 = 20;

const PER_SECOND: u32 = 300;

/// Concurrent clients in the arming scenario.
const CLIENTS: usize = 32;
const ARMING_DURATION: Duration = Duration::from_secs(2);

/// If no order closes for this long, the remaining orders count as lost.
const STALL_TIMEOUT: Duration = Duration::from_secs(3);

/// Time between two counts of the pending orders. In a burst, the shorter one would take a tenth of the machine.
const BURST_POLL: Duration = Duration::from_secs(1);
const FLOW_POLL: Duration = Duration::from_millis(50);

/// Orders of a burst that get a concurrent payment.
const PAYMENTS: u32 = 100;

const PENDING: &str = "select count(*) from orders where status = 'pending'";

const WRONG_STOCK: &str = "
    select count(*) from inventory i
    where reserved <> (select coalesce(sum(quantity), 0) from order_items t join orders o on o.id = t.order_id
                       where t.sku_id = i.sku_id and o.status = 'pending')";

/// Pays an order as a shop would. It locks stock in SKU order, like all other transactions, to avoid deadlocks.
const PAY: &str = "
    with paid as (
             update orders set status = 'paid', paid_at = clock_timestamp()
             where id = $1 and status = 'pending' returning id),
         stock as materialized (
             select i.sku_id, t.quantity
             from inventory i join order_items t on t.sku_id = i.sku_id join paid on paid.id = t.order_id
             order by i.sku_id for no key update of i),
         sold as (update inventory i set reserved = reserved - stock.quantity from stock where stock.sku_id = i.sku_id)
    select id from paid";

impl<'a> Contest<'a> {
    async fn new(kind: Option<Kind>, servers: &Servers, redis: &'a RedisServer) -> Result<Self> {
        redis.flush_all().await?;
        let stage = Stage::new(servers).await;

        // A shop without Overdue does not have its triggers, which would slow the other schedulers down.
        if kind.is_some() {
            for table in ["orders", "order_items", "order_log", "inventory", "outbox"] {
                stage
                    .world
                    .execute(&format!("alter table {table} disable trigger user"))
                    .await;
            }
        }

        Ok(Self {
            kind,
            stage,
            redis,
            running: None,
        })
    }

    /// Returns a running scheduler with `count` armed orders, and their common deadline.
    async fn with_burst(
        kind: Option<Kind>,
        servers: &Servers,
        redis: &'a RedisServer,
        count: u32,
    ) -> Result<(Self, OffsetDateTime)> {
        let lead = Lead::new(3.0 + f64::from(count) / 8_000.0);

        until_in_time(async || {
            let mut contest = Self::new(kind, servers, redis).await?;
            let deadline = contest.stage.seconds_from_now(lead.seconds()).await?;
            contest.prepare_burst(count, deadline).await?;

            if lead.end_setup(&contest.stage, deadline).await? {
                return Ok(Some((contest, deadline)));
            }
            contest.close().await;
            Ok(None)
        })
        .await
    }

    async fn start(&mut self) -> Result<()> {
        let running = match self.kind {
            None => {
                self.stage
                    .start_quietly(&["--only", "relay,worker"], "consuming")
                    .await?
            }
            Some(kind) => {
                let world = &self.stage.world;
                let mut command = tokio::process::Command::new(std::env::current_exe()?);
                let kind = kind.to_possible_value().context("the scheduler has no name")?;
                command.args(["alternative", kind.get_name(), "--database-url", &world.database_url]);
                command.args(["--amqp-url", &world.amqp_url, "--redis-url", &self.redis.url]);
                self.stage
                    .wait_until_ready(vec![world.start_command(command)], READY)
                    .await?
            }
        };

        self.running = Some(running);
        Ok(())
    }

    /// Kills the scheduler to simulate a crash.
    async fn kill(&mut self) {
        for process in self.running.take().into_iter().flat_map(|running| running.processes) {
            process.kill().await;
        }
    }

    /// Returns the port of a running in-memory scheduler.
    fn port(&self) -> Option<u16> {
        let log = self.running.as_ref()?.processes.first()?.log_text();
        log.split(LISTENING_ON).nth(1)?.trim().parse().ok()
    }

    async fn client(&self) -> Result<Client> {
        Client::connect(self.kind, &self.stage, self.redis, self.port()).await
    }

    async fn close(mut self) {
        self.kill().await;
        self.stage.world.close().await;
    }

    fn cpu(&self) -> Result<Cpu> {
        let mut ids: Vec<u32> = self
            .running
            .iter()
            .flat_map(|running| running.processes.iter().map(tests::Process::id))
            .collect();
        if self.kind == Some(Kind::Redis) {
            ids.push(self.redis.id());
        }
        let cpu = self.stage.servers.cpu(&ids)?;

        // The broker counts only for the schedulers that need one.
        let broker = if matches!(self.kind, None | Some(Kind::TtlQueue)) {
            cpu.broker
        } else {
            0.0
        };
        Ok(Cpu { broker, ..cpu })
    }

    /// Waits until no order is pending or progress stalls. Returns the pending count and the time of the last close.
    async fn wait_until_finished(&self, interval: Duration) -> Result<(i64, OffsetDateTime)> {
        let mut remaining = i64::MAX;
        let mut last_progress = Instant::now();
        loop {
            let pending = self.stage.world.query_i64(PENDING).await;
            if pending < remaining {
                remaining = pending;
                last_progress = Instant::now();
            }
            if remaining == 0 || last_progress.elapsed() > STALL_TIMEOUT {
                break;
            }
            tokio::time::sleep(interval).await;
        }

        let last = "select coalesce(max(closed_at), '2000-01-01Z') from orders";
        Ok((remaining, self.stage.query_time(last).await?))
    }

    /// Starts the scheduler and arms `count` orders with the same deadline.
    async fn prepare_burst(&mut self, count: u32, deadline: OffsetDateTime) -> Result<()> {
        let orders = Orders::due_at(deadline, count).unarmed();
        self.stage.seed(orders).await?;
        self.start().await?;

        let at_ms = (deadline.unix_timestamp_nanos() / 1_000_000) as i64;
        let all: Vec<Armed> = (1..=count).map(|number| (orders.id(number), at_ms)).collect();
        let mut client = self.client().await?;
        for batch in all.chunks(1_000) {
            client.arm(batch).await?;
        }
        self.stage.wait_until_timeouts_published().await;

        self.stage.vacuum_and_checkpoint().await
    }

    /// Creates orders at a steady rate. Overdue is armed in the order's transaction, and the others after its commit.
    async fn create_orders(&self, seconds: u32, due_after: &str, client: &mut Client) -> Result<()> {
        let final_statement = match self.kind {
            None => {
                "insert into outbox (order_id, due_at) select id, payment_deadline from created
                 returning order_id, 0::bigint"
            }
            Some(_) => "select id, (extract(epoch from payment_deadline) * 1000)::bigint from created",
        };
        let create = create_orders_sql(&format!("clock_timestamp() + {due_after}"), final_statement);

        paced(PER_SECOND, seconds, async |numbers| {
            let orders: Vec<Armed> = sqlx::query_as(sqlx::AssertSqlSafe(create.as_str()))
                .bind(numbers.start as i32)
                .bind(numbers.end as i32 - 1)
                .fetch_all(&self.stage.world.pool)
                .await?;

            match self.kind {
                Some(_) => client.arm(&orders).await,
                None => Ok(()),
            }
        })
        .await
        .context("creating orders")
    }
}

/// Runs every scenario once. `orders` is the size of an unbatched burst, and `seconds` the length of a flow.
pub(crate) async fn run(
    kind: Option<Kind>,
    servers: &Servers,
    redis: &RedisServer,
    orders: u32,
    seconds: u32,
) -> Result<Run> {
    let is_batched = matches!(kind, None | Some(Kind::BatchScan));
    let orders = if is_batched { orders * BATCHED_FACTOR } else { orders };
    let mut run = Run::default();
    let extra = &mut run.extra;

    if !matches!(kind, Some(Kind::Scan | Kind::BatchScan)) {
        extra.insert("timeouts created per second", arming(kind, servers, redis).await?);
    }
    run.rate = Some(burst(kind, servers, redis, orders).await?);
    extra.insert("orders in the burst", orders.into());

    let (lateness, cpu_us) = flow(kind, servers, redis, seconds, "interval '2 seconds'").await?;
    run.lateness = Some(lateness);
    extra.insert(CPU, cpu_us);

    let random_delay = "(1 + 3 * random()) * interval '1 second'";
    let (mixed, _) = flow(kind, servers, redis, seconds, random_delay).await?;
    extra.insert("p99 with mixed timeouts (ms)", mixed.p99_ms);

    killed(kind, servers, redis, orders / 2, extra).await?;
    Ok(run)
}

/// Returns the orders per second that concurrent clients can arm, one order per call.
async fn arming(kind: Option<Kind>, servers: &Servers, redis: &RedisServer) -> Result<f64> {
    let mut contest = Contest::new(kind, servers, redis).await?;
    contest.start().await?;

    let armed = AtomicU64::new(0);
    let started = Instant::now();
    let at_ms = (contest.stage.seconds_from_now(1800.0).await?.unix_timestamp_nanos() / 1_000_000) as i64;
    let client = async || {
        let mut client = contest.client().await?;
        while started.elapsed() < ARMING_DURATION {
            let id = format!("o-{}", armed.fetch_add(1, Ordering::Relaxed));
            client.arm(&[(id, at_ms)]).await?;
        }
        anyhow::Ok(())
    };
    try_join_all((0..CLIENTS).map(|_| client())).await?;

    let rate = armed.load(Ordering::Relaxed) as f64 / started.elapsed().as_secs_f64();
    contest.close().await;
    Ok(rate)
}

/// Returns the closes per second in a burst with concurrent payments. Fails if orders or stock end up wrong.
async fn burst(kind: Option<Kind>, servers: &Servers, redis: &RedisServer, count: u32) -> Result<f64> {
    let (contest, deadline) = Contest::with_burst(kind, servers, redis, count).await?;
    contest.stage.sleep_until(deadline).await?;

    let pay = async {
        let mut connection = PgConnection::connect(&contest.stage.world.database_url).await?;
        let mut paid = Vec::new();
        let orders = Orders::due_at(deadline, count);
        for number in (1..=count).rev().step_by((count / PAYMENTS) as usize) {
            let order: Option<String> = sqlx::query_scalar(PAY)
                .bind(orders.id(number))
                .fetch_optional(&mut connection)
                .await?;
            paid.extend(order);
        }
        anyhow::Ok(paid)
    };
    let (paid, finished) = futures_util::future::join(pay, contest.wait_until_finished(BURST_POLL)).await;
    let paid = paid?;
    let (remaining, last) = finished?;

    let overwritten: i64 = sqlx::query_scalar("select count(*) from orders where id = any ($1) and status <> 'paid'")
        .bind(&paid)
        .fetch_one(&contest.stage.world.pool)
        .await?;
    let wrong_stock = contest.stage.world.query_i64(WRONG_STOCK).await;
    contest.close().await;

    ensure!(overwritten == 0, "{overwritten} paid orders were closed");
    ensure!(wrong_stock == 0, "{wrong_stock} SKUs have the wrong stock");
    ensure!(remaining == 0, "{remaining} orders stayed open");

    let closed = f64::from(count) - paid.len() as f64;
    Ok(closed / (last - deadline).as_seconds_f64())
}

/// Returns the lateness of a steady flow, and the CPU microseconds per order, including its creation.
async fn flow(
    kind: Option<Kind>,
    servers: &Servers,
    redis: &RedisServer,
    seconds: u32,
    due_after: &str,
) -> Result<(Lateness, f64)> {
    let mut contest = Contest::new(kind, servers, redis).await?;
    contest.start().await?;
    contest.stage.seed_stock().await?;

    let before = contest.cpu()?;
    let mut client = contest.client().await?;
    contest.create_orders(seconds, due_after, &mut client).await?;

    let last = contest
        .stage
        .query_time("select max(payment_deadline) from orders")
        .await?;
    contest.stage.sleep_until(last).await?;
    contest.wait_until_finished(FLOW_POLL).await?;

    let cpu = contest.cpu()?.since(before).total() / f64::from(PER_SECOND * seconds) * 1e6;
    let lateness = contest.stage.lateness("o").await?;
    contest.close().await;
    Ok((lateness, cpu))
}

/// Kills the scheduler when a quarter of a burst is closed, restarts it, and records how many orders it loses.
async fn killed(
    kind: Option<Kind>,
    servers: &Servers,
    redis: &RedisServer,
    count: u32,
    extra: &mut BTreeMap<&'static str, f64>,
) -> Result<()> {
    let (mut contest, deadline) = Contest::with_burst(kind, servers, redis, count).await?;
    contest.stage.sleep_until(deadline).await?;

    while contest.stage.world.query_i64(PENDING).await > i64::from(count - count / 4) {
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
    contest.kill().await;
    let at_kill = contest.stage.world.query_i64(PENDING).await;

    contest.start().await?;
    let (remaining, _) = contest.wait_until_finished(BURST_POLL).await?;
    extra.insert("pending at kill -9", at_kill as f64);
    extra.insert("never closed after kill -9", remaining as f64);
    contest.close().await;
    Ok(())
}
