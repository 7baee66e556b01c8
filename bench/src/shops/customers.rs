use std::time::{Duration, Instant};

use anyhow::Result;
use futures_util::future::try_join_all;
use sqlx::mysql::MySqlDatabaseError;
use sqlx::{AssertSqlSafe, Connection as _, MySqlConnection};
use time::OffsetDateTime;

use super::bench_shop::BenchShop;
use super::shop_sql::{MEMBERS, SKUS};

/// A load generator that places orders in a shop's database at a constant rate.
pub(super) struct Customers {
    pub(super) per_second: u32,
    pub(super) seconds: u32,
    /// Time at which their orders are due, in SQL.
    pub(super) due: &'static str,
}

/// One attempt to place an order.
#[derive(Clone, Copy)]
pub(super) struct Checkout {
    pub(super) started: OffsetDateTime,
    /// `None` if the attempt failed with a deadlock.
    pub(super) latency_ms: Option<f64>,
}

/// The pool size of a small shop.
const CONNECTIONS: u32 = 12;

/// MariaDB's error code for a deadlock.
const DEADLOCK: u16 = 1213;

impl Customers {
    /// Places all orders, and returns their latencies.
    pub(super) async fn order(self, shop: &BenchShop) -> Result<Vec<Checkout>> {
        let per_connection = try_join_all((0..CONNECTIONS).map(|index| self.run_connection(shop, index))).await?;
        Ok(per_connection.into_iter().flatten().collect())
    }

    /// Places one connection's share of the orders. The connections are staggered by their `index`.
    async fn run_connection(&self, shop: &BenchShop, index: u32) -> Result<Vec<Checkout>> {
        let mut rng = fastrand::Rng::with_seed(index.into());
        let mut connection = shop.connect().await;
        let mut checkouts = Vec::new();

        let interval = Duration::from_secs(CONNECTIONS.into()) / self.per_second;
        let first = tokio::time::Instant::now() + interval * index / CONNECTIONS;
        for number in 0..self.per_second * self.seconds / CONNECTIONS {
            tokio::time::sleep_until(first + interval * number).await;

            let started = OffsetDateTime::now_utc();
            let clock = Instant::now();
            let latency_ms = match self.place_order(shop, &mut connection, &mut rng).await {
                Ok(()) => Some(clock.elapsed().as_secs_f64() * 1e3),
                Err(error) if is_deadlock(&error) => None,
                Err(error) => return Err(error.into()),
            };
            checkouts.push(Checkout { started, latency_ms });
        }

        Ok(checkouts)
    }

    /// Reserves stock for one to three random SKUs, in cart order rather than sorted, and stores the order.
    async fn place_order(
        &self,
        shop: &BenchShop,
        connection: &mut MySqlConnection,
        rng: &mut fastrand::Rng,
    ) -> sqlx::Result<()> {
        let member = rng.u64(1..=MEMBERS).to_string();
        let number = rng.u64(..1 << 60).to_string();
        let created = shop.created(self.due);
        let lines: Vec<[String; 2]> = (0..rng.u32(1..=3))
            .map(|_| [rng.u64(1..=SKUS).to_string(), rng.u32(1..=3).to_string()])
            .collect();
        let fill_in = |statement: &str| {
            statement
                .replace("$MEMBER", &member)
                .replace("$NUMBER", &number)
                .replace("$CREATED", &created)
        };

        let mut transaction = connection.begin().await?;
        for [sku, quantity] in &lines {
            let take = shop
                .sql
                .reserve_stock
                .replace("$SKU", sku)
                .replace("$QUANTITY", quantity);
            sqlx::raw_sql(AssertSqlSafe(take)).execute(&mut *transaction).await?;
        }

        let stored = sqlx::raw_sql(AssertSqlSafe(fill_in(shop.sql.insert_order)))
            .execute(&mut *transaction)
            .await?;
        for [sku, quantity] in &lines {
            let line = fill_in(shop.sql.insert_line)
                .replace("$SKU", sku)
                .replace("$QUANTITY", quantity)
                .replace("$ORDER", &stored.last_insert_id().to_string());
            sqlx::raw_sql(AssertSqlSafe(line)).execute(&mut *transaction).await?;
        }

        transaction.commit().await
    }
}

fn is_deadlock(error: &sqlx::Error) -> bool {
    error
        .as_database_error()
        .and_then(|error| error.try_downcast_ref::<MySqlDatabaseError>())
        .is_some_and(|error| error.number() == DEADLOCK)
}
