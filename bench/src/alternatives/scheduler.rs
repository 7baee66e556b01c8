//! The alternative schedulers, implemented in the usual way. Each runs as a child process of the benchmark. All but
//! the batch scan close one order per transaction.

use std::io::Write as _;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::{Context, Result};
use clap::{Args, ValueEnum};
use futures_util::future::try_join_all;
use futures_util::{FutureExt, StreamExt};
use lapin::options::{BasicAckOptions, BasicConsumeOptions, BasicQosOptions};
use lapin::types::FieldTable;
use sqlx::{Connection as _, PgConnection};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio_util::time::DelayQueue;

use crate::alternatives::{batch_scan, plain};
use crate::amqp::channel;
use crate::limits::{CONNECTIONS, close_one};

/// How a scheduler finds the orders that are due.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Kind {
    /// A query for overdue orders, every second
    Scan,
    /// A statement that closes overdue orders in batches, every 100 ms
    BatchScan,
    /// A queue with message TTL, a dead-letter exchange and a consumer
    TtlQueue,
    /// A sorted set, popped by a script every 100 ms
    Redis,
    /// A delay queue in the memory of the process, filled from the table when it starts
    Memory,
}

/// Runs an alternative scheduler until it is killed.
#[derive(Debug, Args)]
pub(crate) struct Scheduler {
    kind: Kind,
    #[arg(long)]
    database_url: String,
    #[arg(long)]
    amqp_url: String,
    #[arg(long)]
    redis_url: String,
}

/// A scheduler prints this when it has started.
pub(crate) const READY: &str = "scheduler ready";
/// The in-memory scheduler prints this, followed by its port.
pub(crate) const LISTENING_ON: &str = "listening on port ";

/// Pauses after a poll that did not return a full batch.
const SCAN_EVERY: Duration = Duration::from_secs(1);
const BATCH_SCAN_EVERY: Duration = Duration::from_millis(100);
const POP_EVERY: Duration = Duration::from_millis(100);

/// Batch sizes.
const SCAN_MAX: i64 = 1_000;
pub(crate) const POP_MAX: usize = 100;

/// The name of the sorted set: order IDs by their deadline in milliseconds.
pub(crate) const SORTED_SET: &str = "due";

const POP_SCRIPT: &str = include_str!("pop_due.lua");

/// An order in the in-memory queue.
struct Timeout {
    id: String,
    due_at_ms: i64,
}

impl Scheduler {
    pub(crate) async fn run(&self) -> Result<()> {
        match self.kind {
            Kind::Scan => self.scan_table().await,
            Kind::BatchScan => self.scan_in_batches().await,
            Kind::TtlQueue => self.consume_queue().await,
            Kind::Redis => self.poll_redis().await,
            Kind::Memory => self.serve_from_memory().await,
        }
    }

    async fn connections(&self) -> Result<Vec<PgConnection>> {
        let mut connections = Vec::new();
        for _ in 0..CONNECTIONS {
            connections.push(PgConnection::connect(&self.database_url).await?);
        }
        Ok(connections)
    }

    async fn scan_table(&self) -> Result<()> {
        let mut connections = self.connections().await?;
        announce(READY);

        loop {
            let overdue = "select id from orders where status = 'pending' and payment_deadline <= now()
                           order by payment_deadline limit $1";
            let ids: Vec<String> = sqlx::query_scalar(overdue)
                .bind(SCAN_MAX)
                .fetch_all(&mut connections[0])
                .await?;
            close_all(&mut connections, &ids).await?;

            if ids.len() < SCAN_MAX as usize {
                tokio::time::sleep(SCAN_EVERY).await;
            }
        }
    }

    async fn scan_in_batches(&self) -> Result<()> {
        let mut connections = self.connections().await?;
        for connection in &mut connections {
            sqlx::raw_sql(batch_scan::SETTINGS).execute(connection).await?;
        }
        announce(READY);

        loop {
            try_join_all(connections.iter_mut().map(batch_scan::close_due_orders)).await?;
            tokio::time::sleep(BATCH_SCAN_EVERY).await;
        }
    }

    async fn consume_queue(&self) -> Result<()> {
        plain::declare(&self.amqp_url).await?;
        let mut connections = self.connections().await?;

        let consumers = connections.iter_mut().map(|connection| async {
            let (_connection, channel) = channel(&self.amqp_url).await?;
            channel.basic_qos(100, BasicQosOptions::default()).await?;
            let options = BasicConsumeOptions::default();
            let arguments = FieldTable::default();
            let mut consumer = channel
                .basic_consume(plain::DUE.into(), "".into(), options, arguments)
                .await?;
            announce(READY);

            while let Some(delivery) = consumer.next().await {
                let delivery = delivery?;
                close_one(connection, std::str::from_utf8(&delivery.data)?).await?;
                delivery.ack(BasicAckOptions::default()).await?;
            }
            anyhow::Ok(())
        });

        try_join_all(consumers).await.map(drop)
    }

    async fn poll_redis(&self) -> Result<()> {
        let mut connections = self.connections().await?;
        let mut redis = redis::Client::open(self.redis_url.as_str())?
            .get_multiplexed_async_connection()
            .await?;
        let script = redis::Script::new(POP_SCRIPT);
        announce(READY);

        loop {
            let ids: Vec<String> = script.key(SORTED_SET).arg(POP_MAX).invoke_async(&mut redis).await?;
            close_all(&mut connections, &ids).await?;
            if ids.len() < POP_MAX {
                tokio::time::sleep(POP_EVERY).await;
            }
        }
    }

    /// Keeps timeouts in memory. They pass from the TCP connections through the delay queue to the task that closes.
    async fn serve_from_memory(&self) -> Result<()> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let (timeout_sender, timeouts) = mpsc::unbounded_channel();
        let (due_sender, mut due_orders) = mpsc::unbounded_channel();

        self.load_pending(&timeout_sender).await?;
        tokio::spawn(delay_until_due(timeouts, due_sender));

        let mut connections = self.connections().await?;
        tokio::spawn(async move {
            let mut batch = Vec::new();
            while due_orders.recv_many(&mut batch, POP_MAX).await > 0 {
                if let Err(error) = close_all(&mut connections, &batch).await {
                    log_error(&error);
                }
                batch.clear();
            }
        });

        announce(&format!("{READY}, {LISTENING_ON}{}", listener.local_addr()?.port()));
        loop {
            let (socket, _) = listener.accept().await?;
            let timeout_sender = timeout_sender.clone();
            tokio::spawn(async move {
                if let Err(error) = receive_orders(socket, &timeout_sender).await {
                    log_error(&error);
                }
            });
        }
    }

    async fn load_pending(&self, timeouts: &mpsc::UnboundedSender<Timeout>) -> Result<()> {
        let query =
            "select (extract(epoch from payment_deadline) * 1000)::bigint, id from orders where status = 'pending'";
        let mut connection = PgConnection::connect(&self.database_url).await?;

        for (due_at_ms, id) in sqlx::query_as(query).fetch_all(&mut connection).await? {
            timeouts.send(Timeout { id, due_at_ms })?;
        }
        Ok(())
    }
}

async fn delay_until_due(mut timeouts: mpsc::UnboundedReceiver<Timeout>, due: mpsc::UnboundedSender<String>) {
    let mut queue = DelayQueue::new();

    loop {
        tokio::select! {
            Some(timeout) = timeouts.recv() => {
                let remaining_ms = u64::try_from(timeout.due_at_ms - now_ms()).unwrap_or(0);
                queue.insert(timeout.id, Duration::from_millis(remaining_ms));
            }
            Some(expired) = queue.next() => {
                let _ = due.send(expired.into_inner());
            }
        }
    }
}

/// Reads lines of the form `<deadline in Unix milliseconds> <order ID>`, and acknowledges each with a line.
async fn receive_orders(socket: TcpStream, timeouts: &mpsc::UnboundedSender<Timeout>) -> Result<()> {
    socket.set_nodelay(true)?;
    let (read, mut write) = socket.into_split();
    let mut lines = BufReader::new(read).lines();

    while let Some(line) = lines.next_line().await? {
        let (at_ms, id) = line.split_once(' ').context("a deadline and an ID")?;
        timeouts.send(Timeout {
            id: id.to_owned(),
            due_at_ms: at_ms.parse()?,
        })?;
        write.write_all(b"armed\n").await?;
    }
    Ok(())
}

/// Closes orders one by one, on several connections.
async fn close_all(connections: &mut [PgConnection], ids: &[String]) -> Result<()> {
    let next = &AtomicUsize::new(0);
    let closing = connections.iter_mut().map(|connection| {
        async move {
            while let Some(id) = ids.get(next.fetch_add(1, Ordering::Relaxed)) {
                close_one(connection, id).await?;
            }
            anyhow::Ok(())
        }
        .boxed()
    });

    try_join_all(closing).await.map(drop)
}

pub(crate) fn now_ms() -> i64 {
    let now = time::OffsetDateTime::now_utc().unix_timestamp_nanos() / 1_000_000;
    i64::try_from(now).unwrap_or(i64::MAX)
}

/// Prints a line for the parent process.
fn announce(text: &str) {
    let _ = writeln!(std::io::stdout(), "{text}");
}

fn log_error(error: &anyhow::Error) {
    eprintln!("error: {error:#}");
}
