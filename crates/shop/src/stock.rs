//! Stock in the table `inventory`. A new order moves units from `available` to `reserved`. When the order ends, they
//! leave `reserved`, and return to `available` unless the order was paid.

use std::collections::BTreeMap;

use order::{OrderId, OrderStatus, RELEASE_STOCK};
use sqlx::{AssertSqlSafe, Connection as _, PgConnection};

use crate::view_locks::has_views;
use crate::{Item, OrderError};

/// Stock of one or more SKUs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stock {
    /// Units that can be ordered.
    pub available: i64,
    /// Units that pending orders have reserved.
    pub reserved: i64,
}

/// Adds to the available stock of a SKU, and creates the SKU if it does not exist. Fails if `quantity` is negative,
/// because PostgreSQL checks the row to insert before it detects the conflict.
pub async fn add_stock(connection: &mut PgConnection, sku: &str, quantity: i64) -> Result<Stock, sqlx::Error> {
    if quantity >= 0
        && has_views(connection).await?
        && let Some(stock) = add_to_existing(connection, sku, quantity).await?
    {
        return Ok(stock);
    }

    let (available, reserved) = sqlx::query_as(
        "insert into inventory (sku_id, available, reserved) values ($1, $2, 0)
         on conflict (sku_id) do update set available = inventory.available + excluded.available
         returning trunc(available::numeric)::bigint, trunc(reserved::numeric)::bigint",
    )
    .bind(sku)
    .bind(quantity)
    .fetch_one(connection)
    .await?;

    Ok(Stock { available, reserved })
}

/// Adds stock by a plain update, because `on conflict` does not run the `instead of update` trigger of a view. Returns
/// `None` if the SKU does not exist.
async fn add_to_existing(
    connection: &mut PgConnection,
    sku: &str,
    quantity: i64,
) -> Result<Option<Stock>, sqlx::Error> {
    let mut transaction = connection.begin().await?;

    let lock = "select from inventory where sku_id = $1 for no key update";
    let locked_rows = sqlx::query(lock)
        .bind(sku)
        .execute(&mut *transaction)
        .await?
        .rows_affected();
    // Only a view can show a SKU twice. The SQL function raises the error for that.
    if locked_rows > 1 {
        sqlx::query("select overdue_refuse_copy('inventory', $1)")
            .bind(sku)
            .execute(&mut *transaction)
            .await?;
    }

    let stock = sqlx::query_as(
        "update inventory set available = available + $2 where sku_id = $1
         returning trunc(available::numeric)::bigint, trunc(reserved::numeric)::bigint",
    )
    .bind(sku)
    .bind(quantity)
    .fetch_optional(&mut *transaction)
    .await?;
    if locked_rows == 1 && stock.is_none() {
        require_written(&mut transaction, &[sku], &[]).await?;
    }

    transaction.commit().await?;
    Ok(stock.map(|(available, reserved)| Stock { available, reserved }))
}

/// Returns the total stock of all SKUs whose names start with `prefix`.
pub async fn stock(connection: &mut PgConnection, prefix: &str) -> Result<Stock, sqlx::Error> {
    let (available, reserved) = sqlx::query_as(
        "select coalesce(sum(available), 0)::bigint, coalesce(sum(reserved), 0)::bigint
         from inventory where starts_with(sku_id, $1)",
    )
    .bind(prefix)
    .fetch_one(connection)
    .await?;

    Ok(Stock { available, reserved })
}

/// Returns the quantity of each SKU, in the order in which all transactions lock stock.
pub(crate) fn quantities(items: &[Item]) -> Result<BTreeMap<&str, i64>, OrderError> {
    if items.is_empty() {
        return Err(OrderError::NoItems);
    }

    let mut quantities = BTreeMap::new();
    for item in items {
        let invalid_quantity = || OrderError::BadQuantity(item.sku.clone());
        if item.quantity < 1 {
            return Err(invalid_quantity());
        }

        let sum: &mut i64 = quantities.entry(item.sku.as_str()).or_default();
        *sum = sum.checked_add(item.quantity).ok_or_else(invalid_quantity)?;
    }

    Ok(quantities)
}

/// Moves stock from available to reserved. Locks the rows by ascending SKU first, as all transactions do, which
/// prevents deadlocks.
pub(crate) async fn reserve(
    transaction: &mut PgConnection,
    quantities: &BTreeMap<&str, i64>,
) -> Result<(), OrderError> {
    let (skus, counts): (Vec<&str>, Vec<i64>) = quantities.iter().map(|(sku, count)| (*sku, *count)).unzip();
    let stock: Vec<(String, i64)> = sqlx::query_as(
        "select sku_id::text, trunc(available::numeric)::bigint from inventory
         where sku_id = any($1) order by sku_id for no key update",
    )
    .bind(&skus)
    .fetch_all(&mut *transaction)
    .await?;

    // `inventory` may be a view that shows a SKU twice. The rows are sorted, so duplicates are neighbours.
    for pair in stock.windows(2) {
        if let [(sku, _), (next_sku, _)] = pair
            && sku == next_sku
        {
            return Err(OrderError::DuplicateRows {
                relation: "inventory",
                key: sku.clone(),
            });
        }
    }

    let stock: BTreeMap<String, i64> = stock.into_iter().collect();
    for (&sku, &wanted) in quantities {
        match stock.get(sku) {
            None => return Err(OrderError::UnknownSku(sku.to_owned())),
            Some(&available) if available < wanted => {
                return Err(OrderError::NotEnoughStock {
                    sku: sku.to_owned(),
                    wanted,
                    available,
                });
            }
            Some(_) => {}
        }
    }

    let written: Vec<String> = sqlx::query_scalar(
        "update inventory i set available = i.available - q.quantity, reserved = i.reserved + q.quantity
         from unnest($1::text[], $2::bigint[]) as q (sku_id, quantity) where i.sku_id = q.sku_id
         returning q.sku_id",
    )
    .bind(&skus)
    .bind(&counts)
    .fetch_all(&mut *transaction)
    .await?;

    Ok(require_written(transaction, &skus, &written).await?)
}

/// Fails with SQLSTATE `OV008` if a trigger has skipped one of the `wanted` SKUs.
async fn require_written(
    transaction: &mut PgConnection,
    wanted: &[&str],
    written: &[String],
) -> Result<(), sqlx::Error> {
    if written.len() < wanted.len() {
        sqlx::query("select overdue_require_stock_written($1, $2)")
            .bind(wanted)
            .bind(written)
            .execute(transaction)
            .await?;
    }

    Ok(())
}

/// Releases the reserved stock of an order. It is sold if the order was paid, and becomes available again otherwise.
/// The caller has called `lock_behind_views`.
pub(crate) async fn release(transaction: &mut PgConnection, id: &OrderId, to: OrderStatus) -> Result<(), sqlx::Error> {
    // `RELEASE_STOCK` is a list of common table expressions that reads the orders from `settled`. It ends with a comma,
    // so the expression `released` follows only to complete the statement.
    let release = format!(
        "with settled as (select $1::text as id, $2::text as status),
         {RELEASE_STOCK}
         released as (select from unwritten) select from released"
    );

    sqlx::query(AssertSqlSafe(release))
        .bind(id.as_str())
        .bind(to.as_str())
        .execute(transaction)
        .await?;
    Ok(())
}
