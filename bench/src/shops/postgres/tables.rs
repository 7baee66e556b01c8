//! The statements that the benchmark runs as the shop, and the bare loop that Overdue is compared with.

use std::time::Instant;

use anyhow::{Result, ensure};
use sqlx::{PgPool, query, query_as, query_scalar};
use time::OffsetDateTime;

use crate::shops::shop_sql::{ORDERS, PENDING};

const LINES_PER_ORDER: usize = 2;

/// The loop closes 32 orders per transaction, as Overdue does.
const TRANSACTION_LINES: usize = 32 * LINES_PER_ORDER;

struct Line {
    order_id: i64,
    sku: i32,
    quantity: i32,
}

/// Makes the newest orders pending with this deadline, and allocates their stock. The payment timeout is one minute.
pub(super) async fn reset_orders(pool: &PgPool, deadline: OffsetDateTime) -> Result<()> {
    let statement = "
        with placed as (update shop.orders set status = 'unpaid', placed_at = $2 - interval '1 minute' where id > $1)
        update shop.stock set allocated = taken.quantity
        from (select sku, sum(quantity) as quantity from shop.lines where order_id > $1 group by 1) taken
        where id = taken.sku";
    query(statement)
        .bind(i64::from(ORDERS - PENDING))
        .bind(deadline)
        .execute(pool)
        .await?;

    sqlx::raw_sql("vacuum analyze shop.orders, shop.stock")
        .execute(pool)
        .await?;
    Ok(())
}

/// Adds an order with two lines that is due after `due_s` seconds, and returns its ID.
pub(crate) async fn check_out(pool: &PgPool, due_s: f64) -> Result<i64> {
    let statement = "
        with placed as (
            insert into shop.orders (status, placed_at)
            values ('unpaid', now() - interval '1 minute' + $2 * interval '1 second') returning id
        ), taken as (update shop.stock set allocated = allocated + 1 where id in ($1, $1 + 500) returning id)
        insert into shop.lines (order_id, sku, quantity) select placed.id, taken.id, 1 from placed, taken
        returning order_id";

    let sku = fastrand::i32(1..=500);
    Ok(query_scalar(statement).bind(sku).bind(due_s).fetch_one(pool).await?)
}

/// Closes the pending orders with the shop file's updates, after reading all rows. Returns orders per second.
pub(super) async fn close_in_loop(pool: &PgPool) -> Result<f64> {
    let select = "select order_id, sku, quantity from shop.lines l join shop.orders o on o.id = l.order_id
                  where status = 'unpaid' order by 1, 2";
    let lines: Vec<Line> = query_as(select)
        .fetch_all(pool)
        .await?
        .into_iter()
        .map(|(order_id, sku, quantity)| Line {
            order_id,
            sku,
            quantity,
        })
        .collect();
    let started = Instant::now();

    for lines in lines.chunks(TRANSACTION_LINES) {
        let ids: Vec<i64> = lines
            .iter()
            .step_by(LINES_PER_ORDER)
            .map(|line| line.order_id)
            .collect();
        let mut transaction = pool.begin().await?;

        let close =
            "update shop.orders set status = 'expired', updated_at = now() where id = any($1) and status = 'unpaid'";
        query(close).bind(&ids).execute(&mut *transaction).await?;

        for Line { sku, quantity, .. } in lines {
            let release = "update shop.stock set allocated = allocated - $1 where id = $2";
            query(release)
                .bind(quantity)
                .bind(sku)
                .execute(&mut *transaction)
                .await?;
        }

        for id in ids {
            let log = "insert into shop.history (order_id, note) values ($1, 'expired')";
            query(log).bind(id).execute(&mut *transaction).await?;
        }

        transaction.commit().await?;
    }
    Ok(f64::from(PENDING) / started.elapsed().as_secs_f64())
}

/// Fails unless all orders are closed and their stock is released.
pub(crate) async fn check_closed(pool: &PgPool) -> Result<()> {
    let select = "select (select count(*) from shop.orders where status = 'unpaid') + sum(allocated) from shop.stock";
    let left: i64 = query_scalar(select).fetch_one(pool).await?;

    ensure!(left == 0, "orders or stock are left: {left}");
    Ok(())
}
