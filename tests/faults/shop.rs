//! A shop that keeps taking orders during faults, and then compares the database with its customers' actions.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use broker::{OutgoingMessage, Publisher};
use lapin::options::{BasicGetOptions, QueueBindOptions, QueueDeclareOptions};
use lapin::types::{AMQPValue, FieldTable};
use order::{Lanes, OrderId, TimerId};
use outbox::TimerDue;
use parking_lot::Mutex;
use serde_json::Value;
use shop::{NewOrder, OrderError};
use tests::World;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

/// The status that an order must end in, given the responses that its customer received.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Expected {
    Closed,
    Paid,
    Cancelled,
    /// A request's outcome is unknown, so the order may have any final status, or may not exist.
    Unknown,
}

type Expectations = HashMap<OrderId, Expected>;

/// The outcome of a customer's request.
#[derive(Clone, Copy, PartialEq, Eq)]
enum RequestOutcome {
    Accepted,
    Rejected,
    /// A timeout or a database error: the transaction may have committed.
    Unknown,
}

/// Totals and problems at the end of a scenario.
#[derive(Debug, Default)]
pub(crate) struct Report {
    pub(crate) orders: u64,
    pub(crate) closed: u64,
    pub(crate) paid: u64,
    pub(crate) cancelled: u64,
    /// Orders that the sweep closed.
    pub(crate) rescued: u64,
    /// Timers that have fired.
    pub(crate) timers: u64,
    /// Distinct events received from RabbitMQ.
    pub(crate) events: u64,
    /// Distinct events received as webhooks.
    pub(crate) delivered: u64,
    /// Orders that are still pending.
    pub(crate) lost: u64,
    /// Longest time from an order's deadline to its close.
    pub(crate) late_max_s: f64,
    /// Descriptions of all other problems.
    pub(crate) problems: Vec<String>,
}

impl Report {
    /// One event is expected per closed or paid order, and per fired timer. No timer is armed twice.
    pub(crate) fn expected_events(&self) -> u64 {
        self.closed + self.paid + self.timers
    }

    /// Records the number of distinct webhook events, and a problem if it is not the expected one.
    pub(crate) fn record_deliveries(&mut self, delivered: u64) {
        self.delivered = delivered;
        if delivered != self.expected_events() {
            self.problems.push(format!(
                "{delivered} events delivered, expected {}",
                self.expected_events()
            ));
        }
    }

    pub(crate) fn verdict(&self) -> String {
        match (self.lost, self.problems.as_slice()) {
            (0, []) => "clean".to_owned(),
            (lost, problems) => format!("{lost} lost; {}", problems.join("; ")),
        }
    }
}

/// The flow of orders.
pub(crate) struct Shop {
    stop: CancellationToken,
    expectations: Arc<Mutex<Expectations>>,
    task: JoinHandle<()>,
}

/// Initial stock, more than any scenario sells.
const STOCK: i64 = 1_000_000;

/// How long orders may take to settle after the last fault.
const SETTLED_WITHIN: Duration = Duration::from_secs(120);

const LISTENER: &str = "listener";

impl Shop {
    /// Starts creating about forty orders per second, each due in two or three seconds.
    pub(crate) async fn open(world: &Arc<World>) -> Self {
        world.add_stock("tea", STOCK).await;
        subscribe_to_events(world).await;

        let stop = CancellationToken::new();
        let expectations = Arc::default();
        let task = tokio::spawn(generate_orders(
            Arc::clone(world),
            stop.clone(),
            Arc::clone(&expectations),
        ));
        Self {
            stop,
            expectations,
            task,
        }
    }

    /// Returns the number of orders so far.
    pub(crate) fn orders(&self) -> usize {
        self.expectations.lock().len()
    }

    /// Waits for `count` more orders, or at most a minute.
    pub(crate) async fn wait_for_orders(&self, count: usize) {
        let enough = self.orders() + count;
        let deadline = tokio::time::Instant::now() + Duration::from_secs(60);
        while self.orders() < enough && tokio::time::Instant::now() < deadline {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    /// Stops creating orders, waits until all are settled, and checks statuses, stock, timers and events.
    pub(crate) async fn close(self, world: &World) -> Report {
        self.stop.cancel();
        self.task.await.expect("the shop does not panic");
        let expectations = std::mem::take(&mut *self.expectations.lock());
        wait_until_settled(world).await;

        let mut report = Report {
            orders: expectations.len() as u64,
            ..Report::default()
        };
        check_statuses(world, &expectations, &mut report).await;
        report.late_max_s = sqlx::query_scalar(LATE_MAX)
            .fetch_one(&world.pool)
            .await
            .expect("the lateness");
        report.rescued = world
            .query_i64("select count(*) from order_log where actor = 'sweep'")
            .await as u64;

        let tests::Stock { available, reserved } = world.stock_levels("tea").await;
        if available != STOCK - report.paid as i64 || reserved != report.lost as i64 {
            report.problems.push(format!("the stock is {available} and {reserved}"));
        }
        if world.query_i64(UNSENT).await != 0 {
            report.problems.push("the outbox is not empty".to_owned());
        }

        let audit = world.audit_report().await;
        if !audit.clean {
            let violated: Vec<_> = audit.checks.iter().filter(|check| check.violations > 0).collect();
            report.problems.push(format!("{violated:?}"));
        }

        report.timers = world
            .query_i64("select count(*) from timers where state = 'fired'")
            .await as u64;
        if count(world, ARMED).await != Some(0) {
            report.problems.push("timers are still armed".to_owned());
        }

        let expected_events = report.expected_events();
        report.events = count_events(world, expected_events).await;
        if report.events != expected_events {
            report
                .problems
                .push(format!("{} events, expected {expected_events}", report.events));
        }

        report
    }
}

const PENDING: &str = "select count(*) from orders where status = 'pending'";
const UNSENT: &str = "select count(*) from outbox";
const ARMED: &str = "select count(*) from timers where state = 'armed'";

/// Maximum lateness of this shop's orders. Neighbours use other SKUs.
const LATE_MAX: &str = "select coalesce(max(extract(epoch from o.closed_at - o.payment_deadline)), 0)::float8
    from orders o join order_items i on i.order_id = o.id where o.status = 'closed' and i.sku_id = 'tea'";

/// Returns without failing after `SETTLED_WITHIN`, so that the report can list the leftovers.
async fn wait_until_settled(world: &World) {
    let deadline = tokio::time::Instant::now() + SETTLED_WITHIN;

    loop {
        let is_settled = count(world, PENDING).await == Some(0)
            && count(world, ARMED).await == Some(0)
            && count(world, UNSENT).await == Some(0);
        if is_settled || tokio::time::Instant::now() >= deadline {
            return;
        }

        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

/// Counts the orders by status, and records each unexpected status.
async fn check_statuses(world: &World, expectations: &Expectations, report: &mut Report) {
    let rows: Vec<(String, String)> = sqlx::query_as("select id, status from orders")
        .fetch_all(&world.pool)
        .await
        .expect("the orders");
    let statuses: HashMap<String, String> = rows.into_iter().collect();

    for (id, expected) in expectations {
        let status = statuses.get(id.as_str()).map(String::as_str);
        let is_expected = match expected {
            Expected::Closed => status == Some("closed"),
            Expected::Paid => status == Some("paid"),
            Expected::Cancelled => status == Some("cancelled"),
            Expected::Unknown => true,
        };

        // Pending orders are counted as lost below.
        if !is_expected && status != Some("pending") {
            report
                .problems
                .push(format!("order {id}: expected {expected:?}, found {status:?}"));
        }
    }

    for status in statuses.values() {
        match status.as_str() {
            "closed" => report.closed += 1,
            "paid" => report.paid += 1,
            "cancelled" => report.cancelled += 1,
            _ => report.lost += 1,
        }
    }
}

async fn count(world: &World, query: &'static str) -> Option<i64> {
    sqlx::query_scalar(query).fetch_one(&world.pool).await.ok()
}

/// Creates orders until stopped. A third of them are paid, and a sixth cancelled.
async fn generate_orders(world: Arc<World>, stop: CancellationToken, expectations: Arc<Mutex<Expectations>>) {
    let expect = |id: &OrderId, expected| {
        expectations.lock().insert(id.clone(), expected);
    };
    let mut publisher = Publisher::new(world.broker(), "foreign", Duration::from_secs(1));
    let lanes = Lanes::standard(&["2s".parse().expect("a lane"), "3s".parse().expect("a lane")]);

    for number in 0_u64.. {
        if stop.is_cancelled() {
            break;
        }

        let timeout = Duration::from_secs(2 + number % 2);
        let new = NewOrder {
            payment_timeout: timeout,
            ..world.new_order(&[("tea", 1)], timeout)
        };
        let id = new.id.clone();
        let is_created = outcome_of(world.create(&new)).await == RequestOutcome::Accepted;
        let expected = if is_created {
            Expected::Closed
        } else {
            Expected::Unknown
        };
        expect(&id, expected);

        // Each order gets a reminder timer, and every seventh timer is cancelled.
        outcome_of(remind(&world, &id, number % 7 == 0)).await;

        if is_created {
            match number % 6 {
                0 | 1 => {
                    let outcome = outcome_of(world.pay(&id, None)).await;
                    expect(&id, expected_after(outcome, Expected::Paid));
                }
                2 => {
                    let outcome = outcome_of(world.cancel(&id)).await;
                    expect(&id, expected_after(outcome, Expected::Cancelled));
                }
                // A foreign publisher sends two duplicates of the timeout.
                3 if number % 4 == 3 => {
                    let hop = lanes.choose(timeout);
                    let message =
                        OutgoingMessage::bare_timeout(order::TimeoutKind::Payment, &id, hop, order::Shard::FIRST);
                    let _ = publisher.publish(&[message.clone(), message]).await;
                }
                _ => {}
            }
        }

        tokio::time::sleep(Duration::from_millis(20)).await;
    }

    publisher.close().await;
}

async fn remind(world: &World, id: &OrderId, is_unwanted: bool) -> Result<(), OrderError> {
    let timer = TimerId::new("remind", id.as_str()).expect("a timer's name");
    let mut connection = world.pool.acquire().await?;
    outbox::arm_timer(&mut connection, &timer, TimerDue::After(Duration::from_secs(1)), None).await?;
    if is_unwanted {
        outbox::cancel_timer(&mut connection, &timer).await?;
    }
    Ok(())
}

async fn outcome_of<T>(request: impl Future<Output = Result<T, OrderError>>) -> RequestOutcome {
    match tokio::time::timeout(Duration::from_secs(5), request).await {
        Ok(Ok(_)) => RequestOutcome::Accepted,
        Err(_) | Ok(Err(OrderError::Database(_))) => RequestOutcome::Unknown,
        Ok(Err(_)) => RequestOutcome::Rejected,
    }
}

fn expected_after(outcome: RequestOutcome, if_accepted: Expected) -> Expected {
    match outcome {
        RequestOutcome::Accepted => if_accepted,
        // The request most likely came after the deadline.
        RequestOutcome::Rejected => Expected::Closed,
        RequestOutcome::Unknown => Expected::Unknown,
    }
}

/// Declares and binds a queue for all events, as a subscriber does each time that it connects.
pub(crate) async fn subscribe_to_events(world: &World) {
    let amqp = world.amqp_client().await;
    let mut arguments = FieldTable::default();
    arguments.insert("x-queue-type".into(), AMQPValue::LongString("quorum".into()));
    let options = QueueDeclareOptions {
        durable: true,
        ..QueueDeclareOptions::default()
    };

    amqp.channel
        .queue_declare(LISTENER.into(), options, arguments)
        .await
        .expect("the listener's queue");

    amqp.channel
        .queue_bind(
            LISTENER.into(),
            "overdue.events".into(),
            "#".into(),
            QueueBindOptions::default(),
            FieldTable::default(),
        )
        .await
        .expect("the binding");
}

/// Drains the listener's queue and counts distinct events. Gives up after 30 s without a new one.
async fn count_events(world: &World, expected: u64) -> u64 {
    const PATIENCE: Duration = Duration::from_secs(30);

    let amqp = world.amqp_client().await;
    let mut ids = std::collections::HashSet::new();
    let mut deadline = tokio::time::Instant::now() + PATIENCE;

    while tokio::time::Instant::now() < deadline {
        let message = amqp
            .channel
            .basic_get(LISTENER.into(), BasicGetOptions { no_ack: true })
            .await
            .expect("basic.get");
        match message {
            Some(message) => {
                let event: Value = serde_json::from_slice(&message.delivery.data).expect("an event");
                if ids.insert(event["id"].to_string()) {
                    deadline = tokio::time::Instant::now() + PATIENCE;
                }
            }
            None if ids.len() as u64 >= expected => break,
            None => tokio::time::sleep(Duration::from_millis(50)).await,
        }
    }

    ids.len() as u64
}
