//! Throughput and latency of webhook deliveries, and the effect of an unreachable endpoint on the others.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use futures_util::future::try_join_all;
use lapin::{BasicProperties, Channel};
use parking_lot::Mutex;
use serde_json::json;
use tests::{Receiver, Reply, wait_for_zero};
use time::OffsetDateTime;

use crate::amqp::{PERSISTENT, channel};
use crate::calibration::Calibration;
use crate::flows::paced;
use crate::results::{Lateness, Measurement, Run};
use crate::servers::Servers;
use crate::stage::Stage;

/// A local port on which nothing listens.
const UNREACHABLE_URL: &str = "http://127.0.0.1:1/hooks";

/// How many events are published before their confirms are awaited.
const PUBLISH_BATCH: u32 = 2_000;

/// Measures how fast a backlog of `events` is delivered, while `dead` more are queued for an unreachable endpoint.
pub(crate) async fn backlog(
    servers: &Servers,
    calibration: &Calibration,
    events: u32,
    dead: u32,
    runs: usize,
) -> Result<Measurement> {
    let run = async || {
        let stage = Stage::new(servers).await;
        let receiver = Receiver::start().await;
        let arrivals = Arrivals::record(&receiver);
        let file = Endpoints::declare(&stage, &receiver).await?;

        publish(&stage, "payment.late", 0..dead).await?;
        publish(&stage, "order.closed", 0..events).await?;
        stage.wait_until_broker_idle().await?;

        let running = stage
            .start_quietly(&["--only", "webhooks", "--webhooks", file.path()], "running")
            .await?;
        arrivals.wait_for(events).await;

        let cpu = stage.cpu_used(&running)?;
        let run = Run {
            rate: Some(arrivals.rate()),
            cpu: Some(cpu),
            ..Run::default()
        };

        stage.close(Some(running)).await?;
        Ok(run)
    };
    let runs = calibration.repeat(runs, run).await?;

    let (name, description) = match dead {
        0 => ("webhooks", format!("webhooks: {events} events wait for one endpoint")),
        dead => (
            "webhooks_dead",
            format!("the same, {dead} more wait for an endpoint that is dead"),
        ),
    };
    Ok(Measurement::new(name, description, runs))
}

/// Measures the latency from publishing to delivery, at a steady rate of events.
pub(crate) async fn steady(
    servers: &Servers,
    calibration: &Calibration,
    per_second: u32,
    seconds: u32,
    runs: usize,
) -> Result<Measurement> {
    let run = async || {
        let stage = Stage::new(servers).await;
        let receiver = Receiver::start().await;
        let arrivals = Arrivals::record(&receiver);
        let file = Endpoints::declare(&stage, &receiver).await?;
        let running = stage
            .start_quietly(&["--only", "webhooks", "--webhooks", file.path()], "running")
            .await?;

        let (_connection, channel) = channel(&stage.world.amqp_url).await?;
        paced(per_second, seconds, async |numbers| {
            for number in numbers {
                publish_one(&channel, "order.closed", number).await?;
            }
            Ok(())
        })
        .await?;
        arrivals.wait_for(per_second * seconds).await;

        let cpu = stage.cpu_used(&running)?;
        let run = Run {
            lateness: Some(arrivals.lateness()),
            cpu: Some(cpu),
            ..Run::default()
        };

        stage.close(Some(running)).await?;
        Ok(run)
    };
    let runs = calibration.repeat(runs, run).await?;

    let description = format!("webhooks: {per_second} events/s for {seconds} s, from publishing to the endpoint");
    Ok(Measurement::new("webhooks_steady", description, runs))
}

/// A temporary `--webhooks` file. A working endpoint gets `order.*` events, and an unreachable one gets `payment.*`.
struct Endpoints(PathBuf);

impl Endpoints {
    /// Writes the file and declares the queues of its endpoints.
    async fn declare(stage: &Stage, receiver: &Receiver) -> Result<Self> {
        let endpoint = |name: &str, url: &str, types: &str| {
            format!(
                "[[endpoint]]\nname = \"{name}\"\nurl = \"{url}\"\ntypes = [\"{types}\"]\nallow_private = true\n\
                 keys = [\"whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw\"]\n"
            )
        };
        let text = endpoint("shop", &receiver.url(), "order.*") + &endpoint("dead", UNREACHABLE_URL, "payment.*");
        let file = Self(std::env::temp_dir().join(format!("overdue-{}-endpoints.toml", stage.world.vhost)));
        std::fs::write(&file.0, text)?;

        let output = stage
            .world
            .run_cli(&["topology", "declare", "--webhooks", file.path()])
            .await;
        ensure!(output.status.success(), "declaring the endpoints' queues: {output:?}");
        Ok(file)
    }

    fn path(&self) -> &str {
        self.0.to_str().unwrap_or_default()
    }
}

impl Drop for Endpoints {
    fn drop(&mut self) {
        let _ = std::fs::remove_file(&self.0);
    }
}

#[derive(Clone, Copy)]
struct Arrival {
    at: Instant,
    /// Time since the event was published.
    latency_ms: f64,
}

struct Arrivals(Arc<Mutex<Vec<Arrival>>>);

impl Arrivals {
    /// Records all further deliveries to this receiver.
    fn record(receiver: &Receiver) -> Self {
        let arrivals = Arc::new(Mutex::new(Vec::new()));
        let shared = Arc::clone(&arrivals);

        receiver.respond_with(move |received| {
            let sent_ns = received.event()["data"]["sent_ns"].as_i64().unwrap_or(0);
            let latency_ms = (now_ns() - sent_ns) as f64 / 1e6;
            shared.lock().push(Arrival {
                at: Instant::now(),
                latency_ms,
            });
            Reply::status(204)
        });

        Self(arrivals)
    }

    fn snapshot(&self) -> Vec<Arrival> {
        self.0.lock().clone()
    }

    async fn wait_for(&self, events: u32) {
        let waiting = async || u64::from(events).saturating_sub(self.snapshot().len() as u64);
        wait_for_zero(&format!("{events} events are delivered"), waiting).await;
    }

    /// Returns the deliveries per second between the first and the last one.
    fn rate(&self) -> f64 {
        let arrivals = self.snapshot();
        let (Some(first), Some(last)) = (arrivals.first(), arrivals.last()) else {
            return f64::NAN;
        };

        let elapsed = (last.at - first.at).max(Duration::from_nanos(1));
        (arrivals.len() - 1) as f64 / elapsed.as_secs_f64()
    }

    fn lateness(&self) -> Lateness {
        Lateness::of(self.snapshot().iter().map(|arrival| arrival.latency_ms).collect())
    }
}

fn now_ns() -> i64 {
    i64::try_from(OffsetDateTime::now_utc().unix_timestamp_nanos()).unwrap_or(i64::MAX)
}

/// Publishes events in confirmed batches, as the relay does.
async fn publish(stage: &Stage, kind: &str, numbers: std::ops::Range<u32>) -> Result<()> {
    let (_connection, channel) = channel(&stage.world.amqp_url).await?;

    for first in numbers.clone().step_by(PUBLISH_BATCH as usize) {
        let batch = first..numbers.end.min(first + PUBLISH_BATCH);
        try_join_all(batch.map(|number| publish_one(&channel, kind, number))).await?;
    }
    Ok(())
}

async fn publish_one(channel: &Channel, kind: &str, number: u32) -> Result<()> {
    let id = format!("evt_{kind}_{number}").replace('.', "_");
    let data = json!({ "sent_ns": now_ns() });
    let event = json!({ "specversion": "1.0", "id": id, "type": kind, "source": "/overdue", "data": data });

    let properties = BasicProperties::default()
        .with_content_type("application/cloudevents+json".into())
        .with_delivery_mode(PERSISTENT);
    let body = event.to_string();

    let confirm = channel
        .basic_publish(
            "overdue.events".into(),
            kind.into(),
            Default::default(),
            body.as_bytes(),
            properties,
        )
        .await?;
    confirm.await?;
    Ok(())
}
