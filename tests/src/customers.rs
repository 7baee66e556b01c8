use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use database::{DatabaseUrl, PoolSettings, Purpose, SqlxPool};
use order::OrderId;
use shop::{Item, NewOrder};
use sqlx::AssertSqlSafe;
use sqlx::postgres::PgRow;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::{World, eventually};

/// How long customers have to pay: a world for them has such a lane.
const PAYMENT_TIMEOUT: Duration = Duration::from_secs(2);

/// The shop's database, behind a URL with one host or several.
#[derive(Clone)]
pub struct Shop {
    url: String,
    pool: SqlxPool,
}

/// Customers who order without a pause, at whichever server takes writes.
pub struct Customers {
    orders: Arc<Mutex<Vec<OrderId>>>,
    leave: CancellationToken,
    task: JoinHandle<()>,
}

impl Shop {
    /// The shop's database at this URL.
    ///
    /// # Panics
    /// If it is none.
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

    /// Creates an order; whether that was confirmed.
    ///
    /// # Panics
    /// If no server takes writes for a minute, or the shop refuses.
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
    /// If no server takes writes for a minute, or the shop refuses.
    pub async fn pay(&self, id: &OrderId) {
        shop::pay(&mut self.pool.get().await.expect("a connection"), id, None)
            .await
            .expect("it is paid");
    }

    /// Cancels an order.
    ///
    /// # Panics
    /// If no server takes writes for a minute, or the shop refuses.
    pub async fn cancel(&self, id: &OrderId) {
        shop::cancel(&mut self.pool.get().await.expect("a connection"), id)
            .await
            .expect("it is cancelled");
    }

    /// Runs a command on this database, and fails unless it succeeds; `audit` does if the books are clean.
    ///
    /// # Panics
    /// If it does not.
    pub async fn run_cli(&self, world: &World, arguments: &[&str]) {
        let mut command = world.command(arguments);
        let output = command
            .env("OVERDUE_DATABASE_URL", &self.url)
            .output()
            .await
            .expect("the program runs");
        let [out, err] = [output.stdout, output.stderr].map(|text| String::from_utf8_lossy(&text).into_owned());
        assert!(output.status.success(), "{arguments:?}: {out}{err}");
    }

    /// A number from the database.
    ///
    /// # Panics
    /// If no server answers for a minute.
    pub async fn query_i64(&self, query: &str) -> i64 {
        self.rows::<(i64,)>(query).await[0].0
    }

    /// How many orders are closed.
    pub async fn closed_count(&self) -> i64 {
        self.query_i64("select count(*) from orders where status = 'closed'")
            .await
    }

    /// Waits until so many more orders have closed.
    pub async fn wait_for_more_closes(&self, more: i64) {
        let before = self.closed_count().await;
        eventually("orders close", async || self.closed_count().await >= before + more).await;
    }

    /// Waits until every order is settled and all is sent: what a relay had in its hands when a server failed is sent again once
    /// its lease is over.
    pub async fn wait_until_idle(&self) {
        let open = "select count(*) from orders where status = 'pending'";
        eventually("every order is settled", async || self.query_i64(open).await == 0).await;
        eventually("all is sent", async || {
            self.query_i64("select count(*) from outbox").await == 0
        })
        .await;
    }

    /// Orders by their IDs, with their status.
    ///
    /// # Panics
    /// If no server answers for a minute.
    pub async fn statuses(&self) -> BTreeMap<String, String> {
        self.rows("select id::text, status::text from orders")
            .await
            .into_iter()
            .collect()
    }

    /// What the database answers, as soon as there is one that does.
    ///
    /// # Panics
    /// If none answers for a minute.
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
            assert!(Instant::now() < deadline, "no server answers");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }
}

impl Customers {
    /// Some fifty a second. Their orders are called `name` and a number.
    pub fn start(shop: &Shop, name: &'static str) -> Self {
        let (shop, orders, leave) = (
            shop.clone(),
            Arc::<Mutex<Vec<OrderId>>>::default(),
            CancellationToken::new(),
        );
        let (noted, left) = (Arc::clone(&orders), leave.clone());
        let task = tokio::spawn(async move {
            for number in 0.. {
                if left.is_cancelled() {
                    return;
                }
                let id = shop
                    .try_create_order(&format!("{name}-{number}"), None, PAYMENT_TIMEOUT)
                    .await;
                noted.lock().unwrap_or_else(PoisonError::into_inner).extend(id);
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        });
        Self { orders, leave, task }
    }

    /// Returns the orders whose creation was confirmed.
    ///
    /// # Panics
    /// If no server takes writes for a minute, or the shop refuses.
    pub async fn stop(self) -> Vec<OrderId> {
        self.leave.cancel();
        self.task.await.expect("the customers leave");
        std::mem::take(&mut *self.orders.lock().unwrap_or_else(PoisonError::into_inner))
    }
}
