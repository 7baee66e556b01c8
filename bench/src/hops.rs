//! CPU cost of a *hop*, the move of a message from one delay queue to the next.
//!
//! In Overdue, a worker republishes the message. The alternative is a *ladder* of queues that dead-letter into each
//! other inside the broker. Each cost is the difference between two runs with different numbers of hops.

use std::time::Duration;

use anyhow::{Context, Result};
use broker::{OutgoingMessage, Publisher};
use lapin::options::{
    BasicPublishOptions, ExchangeBindOptions, ExchangeDeclareOptions, QueueBindOptions, QueueDeclareOptions,
};
use lapin::types::{AMQPValue, FieldTable};
use lapin::{BasicProperties, Channel, ExchangeKind};
use order::{Deadline, Hop, Lane, OrderId, Shard, TimeoutKind};
use tests::wait_for_zero;
use time::OffsetDateTime;

use crate::amqp::{PERSISTENT, channel};
use crate::calibration::Calibration;
use crate::flows::paced;
use crate::results::{Measurement, Run};
use crate::servers::{Cpu, Servers};
use crate::stage::Stage;

const PER_SECOND: u32 = 500;

// Keys in `Run::extra`.
const OVERDUE_CPU: &str = "CPU µs a hop, program";
const BROKER_CPU: &str = "CPU µs a hop, broker";

pub(crate) async fn measure(
    servers: &Servers,
    calibration: &Calibration,
    runs: usize,
    seconds: u32,
) -> Result<Vec<Measurement>> {
    let worker = calibration
        .repeat(runs, async || worker_hop(servers, seconds).await)
        .await?;
    let classic = calibration
        .repeat(runs, async || ladder_hop(servers, seconds, "classic").await)
        .await?;
    let quorum = calibration
        .repeat(runs, async || ladder_hop(servers, seconds, "quorum").await)
        .await?;

    let describe = |hop: &str| format!("{hop}, {PER_SECOND} messages/s");
    Ok(vec![
        Measurement::new("hop_worker", describe("a hop by a worker"), worker),
        Measurement::new(
            "hop_classic",
            describe("a hop inside the broker, classic queues"),
            classic,
        ),
        Measurement::new(
            "hop_quorum",
            describe("the same, quorum queues that dead-letter at least once"),
            quorum,
        ),
    ])
}

async fn worker_hop(servers: &Servers, seconds: u32) -> Result<Run> {
    let one_hop = worker_cpu(servers, seconds, "1s", Duration::from_millis(900)).await?;
    let no_hop = worker_cpu(servers, seconds, "1h", Duration::from_secs(1800)).await?;

    Ok(cost_per_hop(one_hop.since(no_hop), seconds, 1))
}

async fn ladder_hop(servers: &Servers, seconds: u32, queue_type: &str) -> Result<Run> {
    // A delay of 4 s uses one level of the ladder, and a delay of 7 s (4 + 2 + 1) uses three.
    let one_hop = ladder_cpu(servers, seconds, 4, queue_type).await?;
    let three_hops = ladder_cpu(servers, seconds, 7, queue_type).await?;

    Ok(cost_per_hop(three_hops.since(one_hop), seconds, 2))
}

/// Divides the `extra` CPU time that resulted from `hops` additional hops per message.
fn cost_per_hop(extra: Cpu, seconds: u32, hops: u32) -> Run {
    let per_hop_us = |total: f64| total / f64::from(PER_SECOND * seconds * hops) * 1e6;

    let mut run = Run::default();
    run.extra.insert(OVERDUE_CPU, per_hop_us(extra.overdue));
    run.extra.insert(BROKER_CPU, per_hop_us(extra.broker));
    run
}

/// Publishes timeouts that are due tomorrow to a lane. If they expire during the run, a worker forwards them.
async fn worker_cpu(servers: &Servers, seconds: u32, lane: &str, wait: Duration) -> Result<Cpu> {
    let stage = Stage::new(servers).await;
    let running = stage
        .start_quietly(&["--only", "worker", "--listen", "127.0.0.1:0"], "consuming")
        .await?;

    let lane: Lane = lane.parse().map_err(|error| anyhow::anyhow!("{error}"))?;
    let hop = Hop::Lane {
        lane,
        wait_ms: u64::try_from(wait.as_millis())?,
    };
    let expires_during_run = wait < Duration::from_secs(1);
    let deadline = Deadline::at(stage.seconds_from_now(24.0 * 3600.0).await?);

    let mut publisher = Publisher::new(stage.world.broker(), "hops", Publisher::CONFIRM_TIMEOUT);
    paced(PER_SECOND, seconds, async |numbers| {
        let message = |number: u32| {
            let id = OrderId::new(&format!("o-{number}"))?;
            let message = OutgoingMessage::timeout(TimeoutKind::Payment, &[(id.into(), deadline)], hop, Shard::FIRST);
            Ok(message.leaving_lane_at(OffsetDateTime::now_utc()))
        };
        let messages = numbers.map(message).collect::<Result<Vec<_>>>()?;
        Ok(publisher.publish_all(&messages).await?)
    })
    .await?;

    let count = u64::from(PER_SECOND * seconds);
    if expires_during_run {
        wait_for_zero("all messages are forwarded", async || {
            let forwarded = running
                .metrics()
                .await
                .map_or(0.0, |metrics| metrics.sum("overdue_sent_on_total"));
            count.saturating_sub(forwarded as u64)
        })
        .await;
    } else {
        // Match the duration of a run that waits for its last message to expire.
        tokio::time::sleep(Duration::from_secs(1)).await;
    }

    let cpu = stage.cpu_used(&running)?;
    publisher.close().await;
    stage.stop(running).await?;
    stage.world.close().await;
    Ok(cpu)
}

/// Number of levels in the ladder. The queue `ladder.<n>` delays by 2^n seconds.
const LEVELS: i32 = 3;

/// The exchange and queue below the lowest level.
const END: &str = "ladder.end";

/// Delays messages by `wait_s` seconds. The routing key is that number in binary, and a message waits in the levels
/// whose bit is set, as in NServiceBus (<https://docs.particular.net/transports/rabbitmq/delayed-delivery>).
async fn ladder_cpu(servers: &Servers, seconds: u32, wait_s: u32, queue_type: &str) -> Result<Cpu> {
    let stage = Stage::new(servers).await;
    let (_connection, channel) = channel(&stage.world.amqp_url).await?;
    declare_ladder(&channel, queue_type).await?;
    let before = stage.servers.cpu(&[])?;

    let bits: Vec<String> = (0..LEVELS)
        .rev()
        .map(|level| (wait_s >> level & 1).to_string())
        .collect();
    let key = format!("{}.end", bits.join("."));
    let exchange = format!("ladder.{}", LEVELS - 1);

    paced(PER_SECOND, seconds, async |numbers| {
        let mut confirms = Vec::new();
        for number in numbers {
            let body = format!("o-{number}");
            let properties = BasicProperties::default().with_delivery_mode(PERSISTENT);
            let confirm = channel
                .basic_publish(
                    exchange.as_str().into(),
                    key.as_str().into(),
                    BasicPublishOptions::default(),
                    body.as_bytes(),
                    properties,
                )
                .await?;
            confirms.push(confirm);
        }

        for confirm in confirms {
            confirm.await?;
        }
        Ok(())
    })
    .await?;

    let count = u64::from(PER_SECOND * seconds);
    wait_for_zero("all messages have left the ladder", async || {
        let options = QueueDeclareOptions {
            passive: true,
            ..QueueDeclareOptions::default()
        };
        let queue = channel.queue_declare(END.into(), options, FieldTable::default()).await;
        count.saturating_sub(queue.map_or(0, |queue| queue.message_count().into()))
    })
    .await;

    let cpu = stage.servers.cpu(&[])?.since(before);
    stage.world.close().await;
    Ok(cpu)
}

async fn declare_ladder(channel: &Channel, queue_type: &str) -> Result<()> {
    let options = ExchangeDeclareOptions {
        durable: true,
        ..ExchangeDeclareOptions::default()
    };
    for name in (0..LEVELS)
        .map(|level| format!("ladder.{level}"))
        .chain([END.to_owned()])
    {
        channel
            .exchange_declare(name.into(), ExchangeKind::Topic, options, FieldTable::default())
            .await?;
    }

    for level in 0..LEVELS {
        declare_level(channel, level, queue_type).await?;
    }
    declare_queue(channel, END, "#", FieldTable::default()).await
}

/// Routes messages to this level's queue if their bit for it is set, and otherwise directly to the next level.
async fn declare_level(channel: &Channel, level: i32, queue_type: &str) -> Result<()> {
    let name = format!("ladder.{level}");
    let next = if level > 0 {
        format!("ladder.{}", level - 1)
    } else {
        END.to_owned()
    };

    let string = |value: &str| AMQPValue::LongString(value.into());
    let mut arguments = FieldTable::default();
    arguments.insert("x-queue-type".into(), string(queue_type));
    arguments.insert("x-message-ttl".into(), AMQPValue::LongInt(1_000 << level));
    arguments.insert("x-dead-letter-exchange".into(), string(&next));
    if queue_type == "quorum" {
        arguments.insert("x-dead-letter-strategy".into(), string("at-least-once"));
        arguments.insert("x-overflow".into(), string("reject-publish"));
    }

    let higher_bits = "*.".repeat(usize::try_from(LEVELS - 1 - level).context("a level")?);
    declare_queue(channel, &name, &format!("{higher_bits}1.#"), arguments).await?;
    channel
        .exchange_bind(
            next.into(),
            name.into(),
            format!("{higher_bits}0.#").into(),
            ExchangeBindOptions::default(),
            FieldTable::default(),
        )
        .await?;
    Ok(())
}

/// Declares a durable queue and binds it to the exchange of the same name.
async fn declare_queue(channel: &Channel, name: &str, pattern: &str, arguments: FieldTable) -> Result<()> {
    let durable = QueueDeclareOptions {
        durable: true,
        ..QueueDeclareOptions::default()
    };
    channel.queue_declare(name.into(), durable, arguments).await?;

    channel
        .queue_bind(
            name.into(),
            name.into(),
            pattern.into(),
            QueueBindOptions::default(),
            FieldTable::default(),
        )
        .await?;
    Ok(())
}
