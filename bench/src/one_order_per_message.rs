//! Throughput with one order per message, as sent by services that publish their own timeouts.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use anyhow::Result;
use broker::foreign_due_queue;
use broker::topology::TIMEOUTS_EXCHANGE;
use lapin::ExchangeKind;
use lapin::options::{ExchangeBindOptions, ExchangeDeclareOptions, QueueDeclareOptions};
use lapin::types::{AMQPValue, FieldTable};
use order::{Shard, TimeoutKind};
use time::OffsetDateTime;

use crate::amqp::{REPLY_SUCCESS, channel};
use crate::calibration::Calibration;
use crate::lead::{Lead, until_in_time};
use crate::limits::{self, CONNECTIONS, Expiry};
use crate::results::{Measurement, Run};
use crate::servers::Servers;
use crate::stage::{Orders, Stage};

/// A lane whose TTL exceeds the lead time.
const LANE: &str = "30s";

const SHOP_QUEUE: &str = "shop.wait";
const SHOP_EXCHANGE: &str = "shop.expired";

/// Where the messages wait for their deadline.
#[derive(Clone, Copy)]
pub(crate) enum Route {
    /// In a lane of Overdue's.
    Lane,
    /// In a classic queue of the shop, whose dead-letter exchange is bound to Overdue's.
    ShopExchange,
}

impl Route {
    /// Returns the name of the measurement.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Lane => "single",
            Self::ShopExchange => "single_shop_exchange",
        }
    }

    pub(crate) fn description(self) -> &'static str {
        match self {
            Self::Lane => "one order per message",
            Self::ShopExchange => "one order per message, through a shop's dead-letter exchange",
        }
    }

    /// Publishes a message per order, which expires at the deadline.
    async fn publish(self, stage: &Stage, orders: Orders<'_>) -> Result<()> {
        let expiry = Expiry::OrderDeadline;
        match self {
            Self::Lane => limits::publish(stage, orders, LANE, expiry, CONNECTIONS).await?,
            Self::ShopExchange => {
                declare_shop_queue(stage).await?;
                limits::publish_to(stage, orders, "", |_| SHOP_QUEUE.to_owned(), expiry, CONNECTIONS).await?
            }
        };
        Ok(())
    }
}

/// Measures a burst with one message per order. The limit is a consumer that discards the same messages.
pub(crate) async fn measure(
    servers: &Servers,
    calibration: &Calibration,
    route: Route,
    orders: u32,
    runs: usize,
) -> Result<Measurement> {
    let lead = lead_with_orders(orders);
    let bare_lead = Lead::new(lead_s(orders));
    let run = async || {
        let mut run = run(servers, route, orders, &lead).await?;
        let limit = until_in_time(async || bare_consume_rate(servers, route, orders, &bare_lead).await).await?;
        run.limit = Some(limit);
        Ok(run)
    };
    let runs = calibration.repeat(runs, run).await?;

    let description = format!("{}: {orders} orders due at one instant", route.description());
    Ok(Measurement::new(route.name(), description, runs).compared_with("a consumer that discards the same messages"))
}

/// Runs the burst once, without its limit.
pub(crate) async fn run(servers: &Servers, route: Route, orders: u32, lead: &Lead) -> Result<Run> {
    until_in_time(async || run_after(servers, route, orders, lead).await).await
}

/// Returns the lead for [`run`].
pub(crate) fn lead_with_orders(orders: u32) -> Lead {
    Lead::new(lead_s(orders) + 6.0)
}

/// Returns a generous estimate of the seconds needed to publish this many messages.
fn lead_s(orders: u32) -> f64 {
    3.0 + f64::from(orders) / 9_000.0
}

/// Returns `None` if the setup has missed the deadline.
async fn run_after(servers: &Servers, route: Route, orders: u32, lead: &Lead) -> Result<Option<Run>> {
    let stage = Stage::new(servers).await;
    let deadline = stage.seconds_from_now(lead.seconds()).await?;
    let due = Orders::due_at(deadline, orders).unarmed();
    stage.seed(due).await?;
    stage.vacuum_and_checkpoint().await?;
    route.publish(&stage, due).await?;

    let mut running = stage.start(&["--only", "worker"], 1, "consuming").await?;
    stage.warm_up(&mut running).await?;
    if !lead.end_setup(&stage, deadline).await? {
        stage.discard(running).await?;
        return Ok(None);
    }

    let finished_at = stage.wait_for_settled(&running, orders.into()).await?;
    let cpu = stage.cpu_used(&running)?;
    let rate = f64::from(orders) / (finished_at - deadline).as_seconds_f64();
    let run = Run {
        rate: Some(rate),
        cpu: Some(cpu),
        lateness: Some(stage.lateness("o").await?),
        ..Run::default()
    };

    stage.close(Some(running)).await?;
    Ok(Some(run))
}

/// Returns `None` if the setup has missed the deadline.
async fn bare_consume_rate(servers: &Servers, route: Route, orders: u32, lead: &Lead) -> Result<Option<f64>> {
    let stage = Stage::new(servers).await;
    let deadline = stage.seconds_from_now(lead.seconds()).await?;
    route.publish(&stage, Orders::due_at(deadline, orders)).await?;
    if !lead.end_setup(&stage, deadline).await? {
        stage.world.close().await;
        return Ok(None);
    }

    let last_arrival_us = Arc::new(AtomicI64::new(0));
    let arrival_us = Arc::clone(&last_arrival_us);
    let now_us = || (OffsetDateTime::now_utc().unix_timestamp_nanos() / 1000) as i64;
    let queue = foreign_due_queue(TimeoutKind::Payment, Shard::FIRST);
    limits::consume(&stage, &[queue], orders, move |_| {
        arrival_us.fetch_max(now_us(), Ordering::Relaxed);
    })
    .await?;

    let elapsed_us = last_arrival_us.load(Ordering::Relaxed) - (deadline.unix_timestamp_nanos() / 1000) as i64;
    stage.world.close().await;
    Ok(Some(f64::from(orders) / (elapsed_us as f64 / 1e6)))
}

/// Declares the shop's queue and dead-letter exchange, and binds that as the manual describes.
async fn declare_shop_queue(stage: &Stage) -> Result<()> {
    let (connection, channel) = channel(&stage.world.amqp_url).await?;
    let none = FieldTable::default;

    let options = ExchangeDeclareOptions {
        durable: true,
        ..ExchangeDeclareOptions::default()
    };
    channel
        .exchange_declare(SHOP_EXCHANGE.into(), ExchangeKind::Direct, options, none())
        .await?;

    let (to, from, key) = (TIMEOUTS_EXCHANGE.into(), SHOP_EXCHANGE.into(), SHOP_QUEUE.into());
    channel
        .exchange_bind(to, from, key, ExchangeBindOptions::default(), none())
        .await?;

    let mut arguments = none();
    let dead_letters = AMQPValue::LongString(SHOP_EXCHANGE.into());
    arguments.insert("x-dead-letter-exchange".into(), dead_letters);
    channel
        .queue_declare(SHOP_QUEUE.into(), QueueDeclareOptions::durable(), arguments)
        .await?;

    Ok(connection.close(REPLY_SUCCESS, "".into()).await?)
}
