//! Lateness and cost when orders arrive at a steady rate, and the throughput of the relay.

use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Result;
use lapin::BasicProperties;
use lapin::options::BasicPublishOptions;
use parking_lot::Mutex;
use sqlx::PgPool;
use time::OffsetDateTime;

use crate::amqp::{PERSISTENT, channel};
use crate::calibration::Calibration;
use crate::limits::{self, Expiry};
use crate::results::{Lateness, Measurement, Run};
use crate::servers::Servers;
use crate::stage::{Orders, Stage, SweepWork};

/// Pause between the batches of [`paced`].
const TICK: Duration = Duration::from_millis(10);

/// Key in [`Run::extra`]: database lookups per order.
pub(crate) const LOOKUPS: &str = "lookups per order";

/// Key in [`Run::extra`]: publishes per order, by the relay and from lane to lane.
pub(crate) const HOPS: &str = "publishes per order";

/// Key in [`Run::extra`]: CPU time of Overdue and both servers per order, including its creation.
pub(crate) const CPU: &str = "CPU per order (µs)";

/// Orders that are created at a constant rate.
#[derive(Clone)]
pub(crate) struct Flow {
    pub(crate) name: &'static str,
    pub(crate) description: String,
    pub(crate) per_second: u32,
    pub(crate) seconds: u32,
    /// SQL expression for each order's deadline. `$CLOCK_TIME` is replaced by the time at which the flow ends.
    pub(crate) due: String,
    pub(crate) sweep: SweepWork,
}

impl Flow {
    /// Each order is due ten seconds after its creation.
    pub(crate) fn steady(per_second: u32, seconds: u32) -> Self {
        let description = format!("steady: {per_second} orders/s for {seconds} s, due after 10 s");
        let due = "clock_timestamp() + interval '10 seconds'".to_owned();
        Self {
            name: "steady",
            description,
            per_second,
            seconds,
            due,
            sweep: SweepWork::default(),
        }
    }

    /// Each order is due after a random time, which usually matches no lane.
    pub(crate) fn odd(per_second: u32, seconds: u32) -> Self {
        let description =
            format!("odd deadlines: {per_second} orders/s for {seconds} s, due uniformly after 3 to 30 s");
        let due = "clock_timestamp() + (3 + 27 * random()) * interval '1 second'".to_owned();
        Self {
            name: "odd",
            description,
            per_second,
            seconds,
            due,
            sweep: SweepWork::default(),
        }
    }

    /// All orders are due at the same time, when the flow ends.
    pub(crate) fn clock_time(per_second: u32, seconds: u32) -> Self {
        let description = format!("one clock time: {per_second} orders/s for {seconds} s, all due at its end");
        Self {
            name: "clock_time",
            description,
            per_second,
            seconds,
            due: "$CLOCK_TIME".to_owned(),
            sweep: SweepWork::default(),
        }
    }

    pub(crate) async fn measure(
        &self,
        servers: &Servers,
        calibration: &Calibration,
        runs: usize,
    ) -> Result<Measurement> {
        let runs = calibration.repeat(runs, async || self.run(servers).await).await?;
        Ok(Measurement::new(self.name, self.description.clone(), runs))
    }

    async fn run(&self, servers: &Servers) -> Result<Run> {
        let stage = Stage::new(servers).await;
        stage.seed_old(self.sweep.old_orders).await?;
        if self.sweep.old_orders > 0 {
            stage.vacuum_and_checkpoint().await?;
        }

        let arguments = [self.sweep.arguments("relay,worker"), vec!["--listen", "127.0.0.1:0"]].concat();
        let running = stage.start_quietly(&arguments, "consuming").await?;
        let pool = limits::pool(&stage.world.database_url)?;

        let started = Instant::now();
        self.create(&stage, &pool).await?;
        let slowdown = started.elapsed().as_secs_f64() / f64::from(self.seconds);
        let count = self.per_second * self.seconds;
        self.wait_until_closed(&stage).await?;

        let cpu = stage.cpu_used(&running)?;
        let metrics = running.metrics().await?;
        let mut run = Run {
            lateness: Some(stage.lateness("o").await?),
            cpu: Some(cpu),
            ..Run::default()
        };
        run.rate = Some(f64::from(self.per_second) / slowdown);

        let per_order = |total: f64| total / f64::from(count);
        run.extra
            .insert(LOOKUPS, per_order(metrics.sum("overdue_orders_total")));
        run.extra.insert(
            HOPS,
            per_order(metrics.sum("overdue_relay_orders_total") + metrics.sum("overdue_sent_on_total")),
        );
        run.extra.insert(CPU, per_order(cpu.total()) * 1e6);
        if self.sweep.old_orders > 0 {
            run.extra.insert(
                "old orders deleted/s",
                stage.deleted_old_orders(self.sweep.old_orders).await / started.elapsed().as_secs_f64(),
            );
            run.extra.insert("reminders", metrics.sum("overdue_reminders_total"));
        }

        pool.close().await;
        stage.close(Some(running)).await?;
        Ok(run)
    }

    /// Waits until all orders are closed. Polling starts only at the last deadline, because it costs CPU time too.
    async fn wait_until_closed(&self, stage: &Stage) -> Result<()> {
        let last = stage.query_time("select max(payment_deadline) from orders").await?;
        stage.sleep_until(last).await?;
        stage.wait_until_all_closed().await;
        Ok(())
    }

    /// Creates the orders as a shop would: order, items, reservation and timeout in one transaction.
    async fn create(&self, stage: &Stage, pool: &PgPool) -> Result<()> {
        let end = stage.seconds_from_now(f64::from(self.seconds)).await?;
        let due = self.due.replace("$CLOCK_TIME", &format!("timestamptz '{end}'"));
        let create = create_orders_sql(
            &due,
            "insert into outbox (order_id, due_at) select id, payment_deadline from created",
        );

        paced(self.per_second, self.seconds, async |numbers| {
            sqlx::query(sqlx::AssertSqlSafe(create.as_str()))
                .bind(numbers.start as i32)
                .bind(numbers.end as i32 - 1)
                .execute(pool)
                .await?;
            Ok(())
        })
        .await
    }
}

/// Generates load at a constant rate. On each tick, `create` gets the numbers (from 1) of the items that are due.
pub(crate) async fn paced(
    per_second: u32,
    seconds: u32,
    mut create: impl AsyncFnMut(Range<u32>) -> Result<()>,
) -> Result<()> {
    let started = Instant::now();
    let count = per_second * seconds;
    let mut created = 0;

    while created < count {
        let due = ((started.elapsed().as_secs_f64() * f64::from(per_second)) as u32).min(count);
        if due > created {
            create(created + 1..due + 1).await?;
            created = due;
        }
        tokio::time::sleep(TICK).await;
    }

    Ok(())
}

/// Returns SQL that creates the orders numbered `$1` to `$2`, with the deadline `due`. It ends with `final_statement`,
/// which can select the new orders from `created`.
pub(crate) fn create_orders_sql(due: &str, final_statement: &str) -> String {
    format!(
        "with created as (
             insert into orders (id, amount_minor, currency, payment_deadline)
             select 'o' || lpad(g::text, 7, '0'), 1999, 'CNY', {due} from generate_series($1::int, $2::int) g
             returning id, payment_deadline),
         items as (insert into order_items select id, 'sku-' || (substr(id, 2)::int % 1000), 1 from created),
         wanted as (select 'sku-' || (substr(id, 2)::int % 1000) as sku_id, count(*) as n from created group by 1),
         -- All transactions lock stock in SKU order, to avoid deadlocks.
         stock as materialized (
             select i.sku_id, n from inventory i join wanted on wanted.sku_id = i.sku_id
             order by i.sku_id for no key update of i),
         taken as (
             update inventory i set available = available - n, reserved = reserved + n
             from stock where stock.sku_id = i.sku_id),
         logged as (
             insert into order_log (order_id, to_status, reason, actor)
             select id, 'pending', 'created', 'bench' from created)
         {final_statement}"
    )
}

/// Key in [`Run::extra`]: time from the relay's restart to the last close that its downtime delayed.
pub(crate) const LAST_LATE: &str = "last late order after s";

/// Key in [`Run::extra`]: how many orders were overdue when the relay came back.
pub(crate) const OVERDUE: &str = "overdue by then";

/// Creates a steady flow while the relay is down, then starts it and measures how fast Overdue catches up.
pub(crate) async fn catch_up(
    servers: &Servers,
    calibration: &Calibration,
    runs: usize,
    per_second: u32,
    seconds: u32,
) -> Result<Measurement> {
    let flow = Flow::steady(per_second, seconds);
    let run = async || {
        let stage = Stage::new(servers).await;
        stage.seed_stock().await?;
        let running = stage.start_quietly(&["--only", "worker"], "consuming").await?;
        let pool = limits::pool(&stage.world.database_url)?;

        flow.create(&stage, &pool).await?;
        let overdue = "select count(*) from orders where payment_deadline < clock_timestamp()";
        let overdue = stage.world.query_i64(overdue).await as f64;

        let restarted_at = stage.now().await?;
        let relay = stage.start_quietly(&["--only", "relay"], "running").await?;
        stage.wait_until_all_closed().await;

        // A close within 250 ms of its deadline counts as on time.
        let last = "select max(closed_at) from orders where closed_at > payment_deadline + interval '250 milliseconds'";
        let last = stage.query_time(last).await?;
        let mut run = Run {
            lateness: Some(stage.lateness("o").await?),
            ..Run::default()
        };
        run.extra.insert(LAST_LATE, (last - restarted_at).as_seconds_f64());
        run.extra.insert(OVERDUE, overdue);

        pool.close().await;
        stage.stop(relay).await?;
        stage.close(Some(running)).await?;
        Ok(run)
    };
    let runs = calibration.repeat(runs, run).await?;

    let description = format!("relay down for {seconds} s, {per_second} orders/s, due after 10 s");
    Ok(Measurement::new("catch_up", description, runs))
}

/// Measures the lateness of the broker alone: messages pass through a lane to a consumer that only records the time.
pub(crate) async fn ttl_alone(
    servers: &Servers,
    calibration: &Calibration,
    runs: usize,
    per_second: u32,
    seconds: u32,
) -> Result<Measurement> {
    let run = async || {
        Ok(Run {
            lateness: Some(ttl_lateness(servers, per_second, seconds).await?),
            ..Run::default()
        })
    };
    let runs = calibration.repeat(runs, run).await?;

    let description = format!("message TTL alone: {per_second} messages/s, 10 s, a consumer that does nothing");
    Ok(Measurement::new("ttl_alone", description, runs))
}

async fn ttl_lateness(servers: &Servers, per_second: u32, seconds: u32) -> Result<Lateness> {
    let stage = Stage::new(servers).await;
    let lateness_ms = Arc::new(Mutex::new(Vec::<f64>::new()));
    let samples = Arc::clone(&lateness_ms);
    let count = per_second * seconds;

    let (_connection, channel) = channel(&stage.world.amqp_url).await?;
    let publishing = paced(per_second, seconds, async |numbers| {
        let deadline = OffsetDateTime::now_utc() + Duration::from_secs(10);
        for _ in numbers {
            let properties = BasicProperties::default().with_delivery_mode(PERSISTENT);
            let body = deadline.unix_timestamp_nanos().to_string();
            let options = BasicPublishOptions::default();
            channel
                .basic_publish(
                    "overdue.lanes".into(),
                    "10s.payment".into(),
                    options,
                    body.as_bytes(),
                    properties,
                )
                .await?;
        }
        Ok(())
    });

    let due = ["overdue.v1.due.payment".to_owned()];
    let consuming = limits::consume(&stage, &due, count, move |body| {
        let deadline: Option<i128> = std::str::from_utf8(body).ok().and_then(|text| text.parse().ok());
        if let Some(deadline) = deadline {
            let late_ns = OffsetDateTime::now_utc().unix_timestamp_nanos() - deadline;
            samples.lock().push(late_ns as f64 / 1e6);
        }
    });

    futures_util::future::try_join(publishing, consuming).await?;
    stage.world.close().await;

    let lateness_ms = lateness_ms.lock().clone();
    Ok(Lateness::of(lateness_ms))
}

/// Measures how fast the relay empties the outbox. Orders with different deadlines need one message each, and orders
/// with the same deadline are coalesced.
pub(crate) async fn relay(
    servers: &Servers,
    calibration: &Calibration,
    runs: usize,
    orders: u32,
) -> Result<Vec<Measurement>> {
    let run = async |gap: Duration| {
        let stage = Stage::new(servers).await;
        let deadline = stage.seconds_from_now(1800.0).await?;
        let waiting = Orders {
            spacing: gap,
            ..Orders::due_at(deadline, orders)
        };
        stage.seed(waiting).await?;
        stage.vacuum_and_checkpoint().await?;

        let running = stage.start(&["--only", "relay"], 1, "running").await?;
        let started = Instant::now();
        stage.wait_until_outbox_empty().await;

        let rate = f64::from(orders) / started.elapsed().as_secs_f64();
        let mut run = Run {
            rate: Some(rate),
            cpu: Some(stage.cpu_used(&running)?),
            ..Run::default()
        };
        stage.close(Some(running)).await?;

        if gap > Duration::ZERO {
            let stage = Stage::new(servers).await;
            run.limit = Some(limits::publish(&stage, waiting, "1d", Expiry::LaneTtl, 1).await?);
            stage.world.close().await;
        }
        Ok(run)
    };

    let separate = calibration
        .repeat(runs, async || run(Duration::from_secs(2)).await)
        .await?;
    let coalesced = calibration.repeat(runs, async || run(Duration::ZERO).await).await?;

    Ok(vec![
        Measurement::new(
            "relay",
            format!("relay: {orders} orders of different deadlines, a message each"),
            separate,
        )
        .compared_with("bare confirmed publish"),
        Measurement::new(
            "relay_coalesced",
            format!("relay: {orders} orders of one deadline, 256 per message"),
            coalesced,
        ),
    ])
}
