//! Locks for changes through views over a shop's own tables.
//!
//! An `instead of` trigger gets `old` and `new` from the snapshot of its statement, so it can overwrite a change that
//! was committed while it waited for the row. Rows of views are therefore locked by an earlier statement.

use order::OrderId;
use sqlx::PgConnection;

/// Locks an order and, if it is pending, its stock. Does nothing unless `orders` or `inventory` is a view.
pub(crate) async fn lock_behind_views(transaction: &mut PgConnection, id: &OrderId) -> Result<(), sqlx::Error> {
    if !has_views(transaction).await? {
        return Ok(());
    }

    let lock_order = "select (status = 'pending') is true from orders where id = $1 for no key update";
    let is_pending = sqlx::query_scalar(lock_order)
        .bind(id.as_str())
        .fetch_optional(&mut *transaction)
        .await?;

    if is_pending == Some(true) {
        let lock_stock = "select from inventory where sku_id in (select sku_id from order_items where order_id = $1)
                          order by sku_id for no key update";
        sqlx::query(lock_stock).bind(id.as_str()).execute(transaction).await?;
    }

    Ok(())
}

/// Returns true if `orders` or `inventory` is a view.
pub(crate) async fn has_views(connection: &mut PgConnection) -> Result<bool, sqlx::Error> {
    let query = "select bool_or(relkind = 'v') from pg_class where oid in ('orders'::regclass, 'inventory'::regclass)";
    sqlx::query_scalar(query).fetch_one(connection).await
}
