//! A shop and its customers, for tests in which servers fail. Unlike [`World`]'s helpers, they follow a failover.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use database::{DatabaseUrl, PoolSettings, Purpose, SqlxPool};
use order::OrderId;
use shop::{Item, NewOrder};
use sqlx::AssertSqlSafe;
use sqlx::postgres::PgRow;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::{World, eventually};

/// Payment timeout of the customers' orders. The world needs a lane for it.
const PAYMENT_TIMEOUT: Duration = Duration::from_secs(2);

/// A client of the shop's database, whose URL may list several hosts.
#[derive(Clone)]
pub struct Shop {
    url: String,
    pool: SqlxPool,
}

/// A background task that creates orders continuously on the current primary.
pub struct Customers {
    shutdown: CancellationToken,
    task: JoinHandle<Vec<OrderId>>,
}

impl Shop {
    /// Creates a connection pool for this URL.
    ///
    /// # Panics
    /// If the URL is invalid.
    #[must_use]
    pub fn connect(url: &str) -> Self {
        let parsed = DatabaseUrl::parse(&url.into()).expect("a URL");
        let settings = PoolSettings {
            connections_max: 4,
            statement_timeout: Duration::from_secs(5),
            purpose: Purpose::Shop,
        };

        Self {
            url: url.to_owned(),
            pool: SqlxPool::new(&parsed, &settings).expect("a pool"),
        }
    }

    /// Tries to create an order. Returns `None` if the database did not confirm it within five seconds.
    ///
    /// # Panics
    /// If the ID is invalid.
    pub async fn try_create_order(
        &self,
        id: &str,
        gateway: Option<&str>,
        payment_timeout: Duration,
    ) -> Option<OrderId> {
        let new = NewOrder {
            id: OrderId::new(id).expect("an order ID"),
            amount_minor: 1999,
            currency: "CNY".to_owned(),
            items: vec![Item {
                sku: "tea".to_owned(),
                quantity: 1,
            }],
            gateway: gateway.map(str::to_owned),
            payment_timeout,
        };

        let creating = async {
            let mut connection = self.pool.get().await.ok()?;
            match shop::create(&mut connection, &new).await {
                Ok(order) => Some(order.id),
                Err(_) => {
                    connection.discard();
                    None
                }
            }
        };
        tokio::time::timeout(Duration::from_secs(5), creating)
            .await
            .ok()
            .flatten()
    }

    /// Marks an order as paid.
    ///
    /// # Panics
    /// If the database is unavailable, or the order cannot be paid.
    pub async fn pay(&self, id: &OrderId) {
        let mut connection = self.pool.get().await.expect("a connection");
        shop::pay(&mut connection, id, None).await.expect("the order is paid");
    }

    /// Cancels an order.
    ///
    /// # Panics
    /// If the database is unavailable, or the order cannot be cancelled.
    pub async fn cancel(&self, id: &OrderId) {
        let mut connection = self.pool.get().await.expect("a connection");
        shop::cancel(&mut connection, id).await.expect("the order is cancelled");
    }

    /// Runs an `overdue` command against this database.
    ///
    /// # Panics
    /// If the command fails.
    pub async fn run_cli(&self, world: &World, arguments: &[&str]) {
        let output = world
            .command(arguments)
            .env("OVERDUE_DATABASE_URL", &self.url)
            .output()
            .await
            .expect("the program runs");

        let stdout = String::from_utf8_lossy(&output.stdout);
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{arguments:?}: {stdout}{stderr}");
    }

    /// Runs a query that returns a single `bigint`.
    ///
    /// # Panics
    /// If no server responds for a minute.
    pub async fn query_i64(&self, query: &str) -> i64 {
        self.rows::<(i64,)>(query).await[0].0
    }

    /// Returns the number of closed orders.
    pub async fn closed_count(&self) -> i64 {
        self.query_i64("select count(*) from orders where status = 'closed'")
            .await
    }

    /// Waits until `more` additional orders are closed.
    pub async fn wait_for_more_closes(&self, more: i64) {
        let before = self.closed_count().await;
        eventually("orders close", async || self.closed_count().await >= before + more).await;
    }

    /// Waits until no order is pending and the outbox is empty. Rows that a relay had claimed when a server failed are
    /// published only after their lease expires.
    pub async fn wait_until_idle(&self) {
        let pending = "select count(*) from orders where status = 'pending'";
        eventually("every order is settled", async || self.query_i64(pending).await == 0).await;

        eventually("the outbox is empty", async || {
            self.query_i64("select count(*) from outbox").await == 0
        })
        .await;
    }

    /// Returns the status of every order, by ID.
    ///
    /// # Panics
    /// If no server responds for a minute.
    pub async fn statuses(&self) -> BTreeMap<String, String> {
        self.rows("select id::text, status::text from orders")
            .await
            .into_iter()
            .collect()
    }

    /// Runs a query, retrying until a server responds.
    ///
    /// # Panics
    /// If the query keeps failing for a minute.
    pub async fn rows<R>(&self, query: &str) -> Vec<R>
    where
        R: Send + Unpin + for<'r> sqlx::FromRow<'r, PgRow>,
    {
        let deadline = Instant::now() + Duration::from_secs(60);

        loop {
            if let Ok(mut connection) = self.pool.get().await {
                match sqlx::query_as(AssertSqlSafe(query)).fetch_all(&mut *connection).await {
                    Ok(rows) => return rows,
                    Err(error) => assert!(Instant::now() < deadline, "{query}: {error}"),
                }
                connection.discard();
            }

            assert!(Instant::now() < deadline, "no server responds");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }
}

impl Customers {
    /// Starts creating about 50 orders per second, with the IDs `<name>-<number>`.
    #[must_use]
    pub fn start(shop: &Shop, name: &'static str) -> Self {
        let shutdown = CancellationToken::new();
        let task = tokio::spawn(create_orders(shop.clone(), name, shutdown.clone()));

        Self { shutdown, task }
    }

    /// Stops the task, and returns the orders whose creation was confirmed.
    ///
    /// # Panics
    /// If the task panicked.
    pub async fn stop(self) -> Vec<OrderId> {
        self.shutdown.cancel();
        self.task.await.expect("the task stops without a panic")
    }
}

async fn create_orders(shop: Shop, name: &str, shutdown: CancellationToken) -> Vec<OrderId> {
    let mut confirmed = Vec::new();

    for number in 0.. {
        if shutdown.is_cancelled() {
            break;
        }

        let id = format!("{name}-{number}");
        if let Some(id) = shop.try_create_order(&id, None, PAYMENT_TIMEOUT).await {
            confirmed.push(id);
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }

    confirmed
}
