use std::collections::HashMap;

use anyhow::{Result, ensure};
use sqlx::mysql::MySqlArguments;
use sqlx::{AssertSqlSafe, Connection as _, MySqlConnection, Row as _};

use super::bench_shop::BenchShop;
use super::shop_sql::{ORDERS, PENDING, ShopSql};

/// The baseline for closes in a shop's database: a loop that runs only the updates, with all rows read in advance.
pub(super) struct ClosingLoop {
    sql: &'static ShopSql,
    connection: MySqlConnection,
    /// One entry per step in [`ShopSql::steps`].
    rows_by_step: Vec<ParametersByOrder>,
}

/// For each order ID, the parameters of every update that a step runs for it.
type ParametersByOrder = HashMap<i64, Vec<Vec<i64>>>;

/// The same transaction size as Overdue's.
const ORDERS_PER_TRANSACTION: usize = 32;

impl ClosingLoop {
    /// Reads the rows of all pending orders.
    pub(super) async fn prepare(shop: &BenchShop) -> Result<Self> {
        let mut connection = shop.connect().await;
        let mut rows_by_step = Vec::new();

        for step in shop.sql.steps {
            let mut rows = ParametersByOrder::new();
            for row in sqlx::query(step.rows).fetch_all(&mut connection).await? {
                let integer = |column| row.try_get_unchecked::<i64, _>(column);
                let values = (1..row.len()).map(integer).collect::<Result<_, _>>()?;
                let order_id = integer(0)?;
                rows.entry(order_id).or_default().push(values);
            }
            rows_by_step.push(rows);
        }

        Ok(Self {
            sql: shop.sql,
            connection,
            rows_by_step,
        })
    }

    /// Closes `count` of the pending orders, starting at `offset`.
    pub(super) async fn close(&mut self, offset: u32, count: u32) -> Result<()> {
        let first = i64::from(ORDERS - PENDING + 1 + offset);
        let ids: Vec<i64> = (first..first + i64::from(count)).collect();

        for ids in ids.chunks(ORDERS_PER_TRANSACTION) {
            let mut transaction = self.connection.begin().await?;
            let placeholders = vec!["?"; ids.len()].join(", ");
            let close = format!("{} ({placeholders})", self.sql.close);
            let closed = execute(&mut transaction, &close, ids).await?;
            ensure!(
                closed == ids.len() as u64,
                "only {closed} of {} orders were closed",
                ids.len()
            );

            for (step, rows) in self.sql.steps.iter().zip(&self.rows_by_step) {
                let mut rows: Vec<&Vec<i64>> = ids.iter().filter_map(|id| rows.get(id)).flatten().collect();
                rows.sort_by_key(|values| values[step.key]);
                for values in rows {
                    let changed = execute(&mut transaction, step.change, values).await?;
                    ensure!(changed == 1, "{changed} rows were changed by {}", step.change);
                }
            }

            transaction.commit().await?;
        }
        Ok(())
    }
}

async fn execute(connection: &mut MySqlConnection, statement: &str, values: &[i64]) -> Result<u64> {
    let mut arguments = MySqlArguments::default();
    for value in values {
        sqlx::Arguments::add(&mut arguments, *value).map_err(sqlx::Error::Encode)?;
    }

    let result = sqlx::query_with(AssertSqlSafe(statement), arguments)
        .execute(connection)
        .await?;
    Ok(result.rows_affected())
}
