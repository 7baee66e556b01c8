//! Baselines for Overdue's results: the rates that the database and the broker reach with a client that does nothing
//! but the bare operation.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use futures_util::StreamExt;
use futures_util::future::try_join_all;
use lapin::options::{BasicAckOptions, BasicConsumeOptions, BasicPublishOptions, BasicQosOptions};
use lapin::types::FieldTable;
use lapin::{BasicProperties, Confirmation};
use order::OrderId;
use sqlx::postgres::PgPoolOptions;
use sqlx::{Connection as _, PgConnection};
use store::orders::{Actor, ItemReply};
use time::OffsetDateTime;

use crate::amqp::{PERSISTENT, REPLY_SUCCESS, channel};
use crate::stage::{Orders, Stage};

/// The same number of connections (one per pipeline) and batch size as Overdue's defaults.
pub(crate) const CONNECTIONS: usize = 2;
pub(crate) const BATCH: u32 = 4096;

/// Closes all orders with Overdue's settle statement. Returns orders per second.
pub(crate) async fn settle(stage: &Stage, orders: Orders<'_>) -> Result<f64> {
    let next = AtomicU32::new(0);
    let store = stage.world.direct_close();
    let actor = Actor::on_timeout("worker");

    let started = Instant::now();
    let connection = async || {
        while let Some(batch) = next_batch(&next, &orders) {
            let ids = batch
                .map(|number| OrderId::new(&orders.id(number)))
                .collect::<Result<Vec<_>, _>>()?;
            let replies = store.close_due(&ids, &actor, None).await?.items;

            let closed = replies
                .values()
                .filter(|item| matches!(item, ItemReply::Done(_)))
                .count();
            ensure!(closed == ids.len(), "only {closed} of {} were closed", ids.len());
        }
        Ok(())
    };

    try_join_all((0..CONNECTIONS).map(|_| connection())).await?;
    Ok(f64::from(orders.count) / started.elapsed().as_secs_f64())
}

/// Loads all orders with Overdue's load query. Returns orders per second.
pub(crate) async fn load(stage: &Stage, orders: Orders<'_>) -> Result<f64> {
    let next = AtomicU32::new(0);
    let store = stage.world.store();

    let started = Instant::now();
    let connection = async || {
        while let Some(batch) = next_batch(&next, &orders) {
            let ids = batch
                .map(|number| OrderId::new(&orders.id(number)))
                .collect::<Result<Vec<_>, _>>()?;
            ensure!(
                store.sync(&ids, None).await?.items.len() == ids.len(),
                "orders are missing"
            );
        }
        Ok(())
    };

    try_join_all((0..CONNECTIONS).map(|_| connection())).await?;
    Ok(f64::from(orders.count) / started.elapsed().as_secs_f64())
}

/// Claims the next batch of order numbers from a counter that the connections share.
pub(crate) fn next_batch(next: &AtomicU32, orders: &Orders<'_>) -> Option<std::ops::RangeInclusive<u32>> {
    let first = next.fetch_add(BATCH, Ordering::Relaxed) + 1;
    if first > orders.count {
        return None;
    }

    let last = (first + BATCH - 1).min(orders.count);
    Some(first..=last)
}

/// Closes all orders in the usual way, with one transaction per order. Returns orders per second.
pub(crate) async fn one_by_one(stage: &Stage, orders: Orders<'_>) -> Result<f64> {
    let next = AtomicU32::new(1);

    let started = Instant::now();
    let connection = async || {
        let mut connection = PgConnection::connect(&stage.world.database_url).await?;
        loop {
            let number = next.fetch_add(1, Ordering::Relaxed);
            if number > orders.count {
                return Ok::<_, anyhow::Error>(());
            }
            close_one(&mut connection, &orders.id(number)).await?;
        }
    };

    try_join_all((0..CONNECTIONS).map(|_| connection())).await?;
    Ok(f64::from(orders.count) / started.elapsed().as_secs_f64())
}

/// Closes an order if it is still pending, in one transaction that writes the same rows as Overdue.
pub(crate) async fn close_one(connection: &mut PgConnection, id: &str) -> Result<()> {
    let mut transaction = connection.begin().await?;
    let status: String = sqlx::query_scalar("select status from orders where id = $1 for update")
        .bind(id)
        .fetch_one(&mut *transaction)
        .await?;

    if status == "pending" {
        let close = "update orders set status = 'closed', closed_at = clock_timestamp() where id = $1";
        sqlx::query(close).bind(id).execute(&mut *transaction).await?;

        let items: Vec<(String, i64)> =
            sqlx::query_as("select sku_id, quantity from order_items where order_id = $1 order by sku_id")
                .bind(id)
                .fetch_all(&mut *transaction)
                .await?;
        for (sku, quantity) in items {
            let restock = "update inventory set available = available + $2, reserved = reserved - $2 where sku_id = $1";
            sqlx::query(restock)
                .bind(sku)
                .bind(quantity)
                .execute(&mut *transaction)
                .await?;
        }

        let log = "insert into order_log (order_id, from_status, to_status, reason, actor)
                   values ($1, 'pending', 'closed', 'payment timeout', 'loop')";
        sqlx::query(log).bind(id).execute(&mut *transaction).await?;

        let key = "insert into idempotency_keys (key, order_id, outcome)
                   values ('loop:' || $1, $1, 'closed') on conflict do nothing";
        sqlx::query(key).bind(id).execute(&mut *transaction).await?;

        let event = "insert into outbox (order_id, due_at, event, event_id, data)
                     values ($1, now(), 'order.closed', 'loop:' || $1, json_build_object('order_id', $1))";
        sqlx::query(event).bind(id).execute(&mut *transaction).await?;
    }

    transaction.commit().await?;
    Ok(())
}

/// Maximum number of unconfirmed messages per connection, as in Overdue.
const IN_FLIGHT_MAX: usize = 1024;

/// When a message leaves its lane.
#[derive(PartialEq)]
pub(crate) enum Expiry {
    LaneTtl,
    OrderDeadline,
}

/// Publishes one confirmed message per order to a lane, with the bare ID as its body. Returns messages per second.
pub(crate) async fn publish(
    stage: &Stage,
    orders: Orders<'_>,
    lane: &str,
    expiry: Expiry,
    connections: usize,
) -> Result<f64> {
    let shards = stage.world.lanes.shards();
    let key = |id: &str| format!("{lane}.payment{}", shards.of(id));

    publish_to(stage, orders, "overdue.delay", key, expiry, connections).await
}

/// Like [`publish`], to any exchange. `key` returns the routing key for an ID.
pub(crate) async fn publish_to(
    stage: &Stage,
    orders: Orders<'_>,
    exchange: &str,
    key: impl Fn(&str) -> String,
    expiry: Expiry,
    connections: usize,
) -> Result<f64> {
    let next = AtomicU32::new(1);
    let started = Instant::now();

    let connection = async || {
        let (connection, channel) = channel(&stage.world.amqp_url).await?;
        let mut confirms = std::collections::VecDeque::new();
        loop {
            let number = next.fetch_add(1, Ordering::Relaxed);
            if number > orders.count {
                break;
            }

            if confirms.len() >= IN_FLIGHT_MAX
                && let Some(oldest) = confirms.pop_front()
            {
                ensure_confirmed(oldest).await?;
            }

            let mut properties = BasicProperties::default().with_delivery_mode(PERSISTENT);
            if expiry == Expiry::OrderDeadline {
                let remaining = (orders.deadline - OffsetDateTime::now_utc())
                    .whole_milliseconds()
                    .max(0);
                properties = properties.with_expiration((remaining + 1).to_string().into());
            }

            let body = orders.id(number);
            let options = BasicPublishOptions {
                mandatory: true,
                ..BasicPublishOptions::default()
            };
            let confirm = channel
                .basic_publish(exchange.into(), key(&body).into(), options, body.as_bytes(), properties)
                .await?;
            confirms.push_back(confirm);
        }

        for confirm in confirms {
            ensure_confirmed(confirm).await?;
        }
        connection.close(REPLY_SUCCESS, "".into()).await?;
        Ok::<_, anyhow::Error>(())
    };

    try_join_all((0..connections).map(|_| connection())).await?;
    Ok(f64::from(orders.count) / started.elapsed().as_secs_f64())
}

async fn ensure_confirmed(confirm: lapin::PublisherConfirm) -> Result<()> {
    ensure!(
        matches!(confirm.await?, Confirmation::Ack(None)),
        "the broker did not accept a message"
    );
    Ok(())
}

/// Maximum time without a message. It is longer than the lane of 30 s in which messages wait first.
const SILENCE_MAX: Duration = Duration::from_secs(60);

/// The same prefetch as Overdue's consumers.
const PREFETCH: u16 = 4096;
const MESSAGES_PER_ACK: u32 = 256;

/// Consumes this many messages, and passes each body to `on_message`. Fails if none arrives for [`SILENCE_MAX`].
pub(crate) async fn consume(
    stage: &Stage,
    queues: &[String],
    messages: u32,
    on_message: impl Fn(&[u8]) + Send + Sync + 'static,
) -> Result<()> {
    let on_message = Arc::new(on_message);
    let received = Arc::new(AtomicU32::new(0));

    let consumer = async |queue: String| {
        let (connection, channel) = channel(&stage.world.amqp_url).await?;
        channel.basic_qos(PREFETCH, BasicQosOptions::default()).await?;
        let mut consumer = channel
            .basic_consume(
                queue.into(),
                "".into(),
                BasicConsumeOptions::default(),
                FieldTable::default(),
            )
            .await?;

        let mut unacked = 0;
        let mut counted = 0;
        let mut changed_at = Instant::now();
        while received.load(Ordering::Relaxed) < messages {
            // Another consumer may have received the last message.
            let Ok(delivery) = tokio::time::timeout(Duration::from_millis(200), consumer.next()).await else {
                let current = received.load(Ordering::Relaxed);
                if current != counted {
                    counted = current;
                    changed_at = Instant::now();
                }
                ensure!(
                    changed_at.elapsed() < SILENCE_MAX,
                    "{counted} of {messages} messages arrived in {queues:?}"
                );
                continue;
            };

            let Some(delivery) = delivery.transpose()? else { break };
            on_message(&delivery.data);

            unacked += 1;
            let total = received.fetch_add(1, Ordering::Relaxed) + 1;
            if unacked == MESSAGES_PER_ACK || total == messages {
                channel
                    .basic_ack(delivery.delivery_tag, BasicAckOptions { multiple: true })
                    .await?;
                unacked = 0;
            }
        }

        connection.close(REPLY_SUCCESS, "".into()).await?;
        Ok::<_, anyhow::Error>(())
    };

    let consumers = queues.iter().cycle().take(CONNECTIONS.max(queues.len()));
    try_join_all(consumers.map(|queue| consumer(queue.clone()))).await?;
    Ok(())
}

/// Returns a separate connection pool for a load generator.
pub(crate) fn pool(url: &str) -> Result<sqlx::PgPool> {
    Ok(PgPoolOptions::new().max_connections(4).connect_lazy(url)?)
}
