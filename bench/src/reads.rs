//! CPU cost of looking up an order's status, and how much a cache would save at the price of stale results.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use futures_util::future::{join, try_join_all};
use moka::sync::Cache;
use parking_lot::Mutex;
use reqwest::StatusCode;
use reqwest::header::{ETAG, IF_NONE_MATCH};
use serde_json::Value;
use sqlx::{Connection as _, PgConnection};
use time::OffsetDateTime;

use crate::alternatives::redis_server::RedisServer;
use crate::calibration::Calibration;
use crate::flows::paced;
use crate::results::{Measurement, Run};
use crate::servers::Servers;
use crate::stage::{Orders, Stage};

/// Number of clients, and lookups per second of each.
const CLIENTS: u32 = 4;
const PER_SECOND: u32 = 500;

/// Four of five lookups go to this many orders, and the rest to any order.
const HOT_ORDERS: u32 = 1_000;

/// Rate at which hot orders are paid, which makes their cached status stale.
const PAID_PER_SECOND: u32 = 20;

const CACHE_TTL: Duration = Duration::from_secs(10);

/// Key in [`Run::extra`]: CPU time per lookup, of the database and the processes that serve the lookup.
pub(crate) const CPU: &str = "CPU µs a look";
const STALE: &str = "stale of 1,000 looks";
const HITS: &str = "hits %";

/// How a client looks up an order.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Method {
    Sql,
    Get,
    ConditionalGet,
    Redis,
    InProcess,
    /// No lookup at all, to measure the cost of HTTP alone.
    HealthCheck,
}

impl Method {
    const ALL: [Self; 6] = [
        Self::Sql,
        Self::Get,
        Self::ConditionalGet,
        Self::Redis,
        Self::InProcess,
        Self::HealthCheck,
    ];

    fn name_and_description(self) -> (&'static str, &'static str) {
        match self {
            Self::Sql => ("sql", "SQL by key"),
            Self::Get => ("get", "GET /orders/{id}, end to end"),
            Self::ConditionalGet => (
                "get_tagged",
                "the same with If-None-Match: 304 where nothing has changed",
            ),
            Self::Redis => ("redis", "a read-through cache in Redis, TTL 10 s"),
            Self::InProcess => ("in_process", "a read-through cache in the process, TTL 10 s"),
            Self::HealthCheck => ("http", "GET /healthz: what HTTP costs without any order"),
        }
    }
}

/// The state that all clients of a run share.
struct Workload<'a> {
    stage: &'a Stage,
    redis: &'a RedisServer,
    base: &'a str,
    cache: Cache<String, String>,
    orders: u32,
    /// Commit time of each payment, by order ID.
    paid: Mutex<HashMap<String, Instant>>,
}

/// The parts of a response to `GET /orders/{id}` that a client uses.
#[derive(Clone)]
struct OrderResponse {
    etag: Option<String>,
    status: String,
}

/// The connections and counters of one client.
struct Client {
    connection: PgConnection,
    redis: redis::aio::MultiplexedConnection,
    http: reqwest::Client,
    /// The latest response per order, for conditional requests.
    responses: HashMap<String, OrderResponse>,
    rng: fastrand::Rng,
    hits: u32,
    stale: u32,
}

pub(crate) async fn measure(
    servers: &Servers,
    calibration: &Calibration,
    runs: usize,
    orders: u32,
    seconds: u32,
) -> Result<Vec<Measurement>> {
    let redis = RedisServer::start().await?;
    let stage = Stage::new(servers).await;
    let deadline = OffsetDateTime::now_utc() + Duration::from_secs(24 * 3600);
    stage.seed(Orders::due_at(deadline, orders).unarmed()).await?;
    stage.vacuum_and_checkpoint().await?;

    let api = stage
        .start_quietly(&["--only", "api", "--listen", "127.0.0.1:0"], "listening")
        .await?;
    let base = api.processes[0].http_base().await;

    let mut measurements = Vec::new();
    for method in Method::ALL {
        let run = async || {
            redis.flush_all().await?;
            // Undo the payments of the previous run.
            stage
                .world
                .execute("update orders set status = 'pending', paid_at = null where status = 'paid'")
                .await;

            let cache = Cache::builder().time_to_live(CACHE_TTL).max_capacity(100_000).build();
            let workload = Workload {
                stage: &stage,
                redis: &redis,
                base: &base,
                cache,
                orders,
                paid: Mutex::default(),
            };

            let process_ids = match method {
                Method::Get | Method::ConditionalGet | Method::HealthCheck => vec![api.processes[0].id()],
                Method::Sql | Method::InProcess => vec![std::process::id()],
                Method::Redis => vec![std::process::id(), redis.id()],
            };
            workload.run(method, seconds, &process_ids).await
        };
        let runs = calibration.repeat(runs, run).await?;

        let (name, description) = method.name_and_description();
        measurements.push(Measurement::new(format!("reads_{name}"), description, runs));
    }

    stage.stop(api).await?;
    stage.world.close().await;
    Ok(measurements)
}

impl Workload<'_> {
    async fn run(&self, method: Method, seconds: u32, process_ids: &[u32]) -> Result<Run> {
        let before = self.stage.servers.cpu(process_ids)?;
        let clients = try_join_all((0..CLIENTS).map(|seed| self.run_client(method, seconds, seed.into())));
        let (clients, paid) = join(clients, self.pay_hot_orders(seconds)).await;
        let clients = clients?;
        paid?;
        let used = self.stage.servers.cpu(process_ids)?.since(before);

        let lookups = f64::from(CLIENTS * PER_SECOND * seconds);
        let sum = |counter: fn(&Client) -> u32| f64::from(clients.iter().map(counter).sum::<u32>());
        let mut run = Run::default();
        run.extra.insert(CPU, (used.overdue + used.database) / lookups * 1e6);
        if method != Method::HealthCheck {
            run.extra.insert(STALE, sum(|client| client.stale) / lookups * 1e3);
        }
        if matches!(method, Method::ConditionalGet | Method::Redis | Method::InProcess) {
            run.extra.insert(HITS, sum(|client| client.hits) / lookups * 100.0);
        }

        Ok(run)
    }

    async fn run_client(&self, method: Method, seconds: u32, seed: u64) -> Result<Client> {
        let mut client = Client {
            connection: PgConnection::connect(&self.stage.world.database_url).await?,
            redis: self.redis.connection().await?,
            http: reqwest::Client::new(),
            responses: HashMap::new(),
            rng: fastrand::Rng::with_seed(seed),
            hits: 0,
            stale: 0,
        };

        let orders = Orders::due_at(OffsetDateTime::UNIX_EPOCH, self.orders);
        paced(PER_SECOND, seconds, async |numbers| {
            for _ in numbers {
                let highest = if client.rng.u32(0..5) < 4 {
                    HOT_ORDERS
                } else {
                    self.orders
                };
                let id = orders.id(client.rng.u32(1..=highest));
                let started = Instant::now();
                let status = self.look_up(method, &mut client, &id).await?;

                let was_paid = self.paid.lock().get(&id).is_some_and(|paid_at| *paid_at < started);
                if was_paid && status == "pending" {
                    client.stale += 1;
                }
            }
            Ok(())
        })
        .await?;

        Ok(client)
    }

    /// Returns the status of an order.
    async fn look_up(&self, method: Method, client: &mut Client, id: &str) -> Result<String> {
        match method {
            Method::Sql => query_status(client, id).await,
            Method::Get => {
                let response = self.get(client, id, None).await?.context("unexpected 304")?;
                Ok(response.status)
            }
            Method::ConditionalGet => {
                let cached = client.responses.get(id).cloned();
                let etag = cached.as_ref().and_then(|cached| cached.etag.as_deref());
                let Some(response) = self.get(client, id, etag).await? else {
                    client.hits += 1;
                    return Ok(cached.context("unexpected 304")?.status);
                };

                anyhow::ensure!(response.etag.is_some(), "the response has no ETag");
                let status = response.status.clone();
                client.responses.insert(id.to_owned(), response);
                Ok(status)
            }
            Method::Redis => {
                let cached: Option<String> = redis::cmd("GET").arg(id).query_async(&mut client.redis).await?;
                if let Some(status) = cached {
                    client.hits += 1;
                    return Ok(status);
                }

                let status = query_status(client, id).await?;
                redis::cmd("SET")
                    .arg(id)
                    .arg(&status)
                    .arg("EX")
                    .arg(CACHE_TTL.as_secs())
                    .query_async::<()>(&mut client.redis)
                    .await?;
                Ok(status)
            }
            Method::InProcess => {
                if let Some(status) = self.cache.get(id) {
                    client.hits += 1;
                    return Ok(status);
                }

                let status = query_status(client, id).await?;
                self.cache.insert(id.to_owned(), status.clone());
                Ok(status)
            }
            Method::HealthCheck => {
                client
                    .http
                    .get(format!("{}/healthz", self.base))
                    .send()
                    .await?
                    .bytes()
                    .await?;
                Ok(String::new())
            }
        }
    }

    /// Requests an order from the API. Returns `None` if it still has the `cached` ETag.
    async fn get(&self, client: &Client, id: &str, cached: Option<&str>) -> Result<Option<OrderResponse>> {
        let mut request = client.http.get(format!("{}/orders/{id}", self.base));
        if let Some(tag) = cached {
            request = request.header(IF_NONE_MATCH, tag);
        }

        let response = request.send().await?.error_for_status()?;
        if response.status() == StatusCode::NOT_MODIFIED {
            return Ok(None);
        }

        let etag = response
            .headers()
            .get(ETAG)
            .and_then(|tag| tag.to_str().ok())
            .map(str::to_owned);
        let order: Value = response.json().await?;
        let status = order["status"].as_str().context("a status")?.to_owned();
        Ok(Some(OrderResponse { etag, status }))
    }

    /// Pays hot orders at a steady rate, and records the time of each payment.
    async fn pay_hot_orders(&self, seconds: u32) -> Result<()> {
        let mut connection = PgConnection::connect(&self.stage.world.database_url).await?;
        let orders = Orders::due_at(OffsetDateTime::UNIX_EPOCH, self.orders);

        paced(PAID_PER_SECOND, seconds, async |numbers| {
            for number in numbers {
                let pay = "update orders set status = 'paid', paid_at = clock_timestamp() where id = $1";
                sqlx::query(pay)
                    .bind(orders.id(number))
                    .execute(&mut connection)
                    .await?;
                self.paid.lock().insert(orders.id(number), Instant::now());
            }
            Ok(())
        })
        .await
    }
}

async fn query_status(client: &mut Client, id: &str) -> Result<String> {
    let query = "select status, amount_minor, currency, payment_deadline, paid_at, closed_at from orders where id = $1";
    let row = sqlx::query(query).bind(id).fetch_one(&mut client.connection).await?;
    Ok(sqlx::Row::try_get(&row, "status")?)
}
