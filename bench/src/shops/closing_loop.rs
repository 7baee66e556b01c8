use std::collections::HashMap;

use anyhow::{Result, ensure};
use sqlx::mysql::MySqlArguments;
use sqlx::{AssertSqlSafe, Connection as _, MySqlConnection, Row as _};

use super::bench_shop::BenchShop;
use super::shop_sql::{ORDERS, ShopSql, WAITING};

/// Loop that closes orders with the statements of their shop and knows all rows beforehand, so that nothing is faster.
pub(super) struct ClosingLoop {
    sql: &'static ShopSql,
    connection: MySqlConnection,
    /// For each step, the parameters of the changes of an order.
    rows_by_step: Vec<HashMap<i64, Vec<Vec<i64>>>>,
}

/// Number of orders in a transaction, as many as Overdue has.
const TRANSACTION: usize = 32;

impl ClosingLoop {
    /// Reads the rows of all waiting orders.
    pub(super) async fn prepare(shop: &BenchShop) -> Result<Self> {
        let mut connection = shop.connect().await;
        let mut rows_by_step = Vec::new();
        for step in shop.sql.steps {
            let mut rows: HashMap<i64, Vec<Vec<i64>>> = HashMap::new();
            for row in sqlx::query(step.rows).fetch_all(&mut connection).await? {
                let integer = |column| row.try_get_unchecked::<i64, _>(column);
                let values = (1..row.len()).map(integer).collect::<Result<_, _>>()?;
                rows.entry(integer(0)?).or_default().push(values);
            }
            rows_by_step.push(rows);
        }
        Ok(Self {
            sql: shop.sql,
            connection,
            rows_by_step,
        })
    }

    /// Closes this number of waiting orders, without the first ones.
    pub(super) async fn close(&mut self, first: u32, count: u32) -> Result<()> {
        let first = i64::from(ORDERS - WAITING + 1 + first);
        let ids: Vec<i64> = (first..first + i64::from(count)).collect();
        for ids in ids.chunks(TRANSACTION) {
            let mut transaction = self.connection.begin().await?;
            let places = vec!["?"; ids.len()].join(", ");
            let close = format!("{} ({places})", self.sql.close);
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
                    ensure!(
                        execute(&mut transaction, step.change, values).await? == 1,
                        "{}",
                        step.change
                    );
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
    Ok(sqlx::query_with(AssertSqlSafe(statement), arguments)
        .execute(connection)
        .await?
        .rows_affected())
}
