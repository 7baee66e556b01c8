use std::time::{Duration, Instant};

use anyhow::Result;
use futures_util::future::try_join_all;
use sqlx::mysql::MySqlDatabaseError;
use sqlx::{AssertSqlSafe, Connection as _, MySqlConnection};
use time::OffsetDateTime;

use super::bench_shop::BenchShop;
use super::shop_sql::{MEMBERS, SKUS};

/// Customers who order on as many connections as a small shop has.
pub(super) struct Customers {
    pub(super) per_second: u32,
    pub(super) seconds: u32,
    /// Time at which their orders are due, in SQL.
    pub(super) due: &'static str,
}

/// Order of a customer.
#[derive(Clone, Copy)]
pub(super) struct Visit {
    pub(super) begun: OffsetDateTime,
    /// `None` if the order has failed by a deadlock.
    pub(super) took_ms: Option<f64>,
}

const CONNECTIONS: u32 = 12;

/// Code of MariaDB for a deadlock.
const DEADLOCK: u16 = 1213;

impl Customers {
    /// Lets them order.
    pub(super) async fn order(self, shop: &BenchShop) -> Result<Vec<Visit>> {
        let lines = try_join_all((0..CONNECTIONS).map(|number| self.line(shop, number))).await?;
        Ok(lines.into_iter().flatten().collect())
    }

    /// Customers who use one connection, one after the other.
    async fn line(&self, shop: &BenchShop, line: u32) -> Result<Vec<Visit>> {
        let mut dice = fastrand::Rng::with_seed(line.into());
        let mut connection = shop.connect().await;
        let mut visits = Vec::new();
        let gap = Duration::from_secs(CONNECTIONS.into()) / self.per_second;
        let first = tokio::time::Instant::now() + gap * line / CONNECTIONS;
        for number in 0..self.per_second * self.seconds / CONNECTIONS {
            tokio::time::sleep_until(first + gap * number).await;
            let (begun, clock) = (OffsetDateTime::now_utc(), Instant::now());
            let took_ms = match self.place_order(shop, &mut connection, &mut dice).await {
                Ok(()) => Some(clock.elapsed().as_secs_f64() * 1e3),
                Err(error) if is_deadlock(&error) => None,
                Err(error) => return Err(error.into()),
            };
            visits.push(Visit { begun, took_ms });
        }
        Ok(visits)
    }

    /// Takes the stock of one to three SKUs, as they are in the cart, and stores the order.
    async fn place_order(
        &self,
        shop: &BenchShop,
        connection: &mut MySqlConnection,
        dice: &mut fastrand::Rng,
    ) -> sqlx::Result<()> {
        let (member, number) = (dice.u64(1..=MEMBERS).to_string(), dice.u64(..1 << 60).to_string());
        let created = shop.created(self.due);
        let lines: Vec<[String; 2]> = (0..dice.u32(1..=3))
            .map(|_| [dice.u64(1..=SKUS).to_string(), dice.u32(1..=3).to_string()])
            .collect();
        let order = |statement: &str| {
            statement
                .replace("$MEMBER", &member)
                .replace("$NUMBER", &number)
                .replace("$CREATED", &created)
        };
        let mut transaction = connection.begin().await?;
        for [sku, quantity] in &lines {
            let take = shop.sql.take.replace("$SKU", sku).replace("$QUANTITY", quantity);
            sqlx::raw_sql(AssertSqlSafe(take)).execute(&mut *transaction).await?;
        }
        let stored = sqlx::raw_sql(AssertSqlSafe(order(shop.sql.order)))
            .execute(&mut *transaction)
            .await?;
        for [sku, quantity] in &lines {
            let line = order(shop.sql.line).replace("$SKU", sku).replace("$QUANTITY", quantity);
            let line = line.replace("$ORDER", &stored.last_insert_id().to_string());
            sqlx::raw_sql(AssertSqlSafe(line)).execute(&mut *transaction).await?;
        }
        transaction.commit().await
    }
}

fn is_deadlock(error: &sqlx::Error) -> bool {
    let error = error
        .as_database_error()
        .and_then(|error| error.try_downcast_ref::<MySqlDatabaseError>());
    error.is_some_and(|error| error.number() == DEADLOCK)
}
