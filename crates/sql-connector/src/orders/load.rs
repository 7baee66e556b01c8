//! Reads orders and their trades from the shop's tables with the SQL of the shop file, and interprets the rows. Loads,
//! closes, the search and `overdue shop check` share these queries.

use std::collections::{BTreeMap, BTreeSet};

use connector::{ErrorKind, OrderTimes, Trade};
use order::{Deadline, Money, OrderId, OrderStatus, is_currency};
use shop_file::{Orders, Query, Row, ShopFile, Statement, Value};
use time::{Duration, OffsetDateTime};

use super::amount::minor_units;
use super::columns::Schema;
use crate::driver::{Connection, Fetch as _, SqlError};

/// Maximum number of orders that one statement reads.
pub(super) const LOAD_MAX: usize = 512;

/// Orders, and all others with which they share a trade. `read` needs several queries, so orders that are not locked
/// may change in between.
#[derive(Debug, Clone)]
pub(crate) struct Snapshot {
    /// Time of the database after the queries.
    pub(crate) now: OffsetDateTime,
    /// Orders, or a description of the mistake in their row.
    pub(crate) rows: BTreeMap<OrderId, Result<OrderRow, String>>,
    pub(crate) trades: Vec<(OrderId, Trade)>,
    /// Gateways that Overdue does not query.
    pub(crate) unqueried_gateways: Vec<String>,
}

/// Row of an order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct OrderRow {
    pub(crate) status: OrderStatus,
    pub(crate) times: OrderTimes,
    pub(crate) amount: Money,
}

/// Maximum number of rounds in `read`. Each round reads the orders that share a trade with those of the round before.
const ROUNDS_MAX: usize = 8;

/// Reads orders, their trades, and the other orders of these trades.
pub(crate) async fn read(
    connection: &mut Connection,
    schema: Schema<'_>,
    ids: &[OrderId],
) -> Result<Snapshot, SqlError> {
    let Schema { file, columns } = schema;
    let (mut rows, mut all_trades) = (BTreeMap::new(), Vec::new());
    let mut next: Vec<OrderId> = ids.to_vec();
    let mut asked = BTreeSet::new();
    for _ in 0..ROUNDS_MAX {
        let mut found = Vec::new();
        asked.extend(next.iter().cloned());
        for part in next.chunks(LOAD_MAX) {
            let values = columns.padded_ids(part);
            if values.is_empty() {
                continue;
            }
            for row in order_rows(connection, schema, &values).await? {
                // Rows with another ID are skipped: a case-insensitive collation also finds `a1` for `A1`.
                let Some(id) = row.order_id().filter(|id| part.contains(id)) else {
                    continue;
                };
                let order = match rows.contains_key(&id) {
                    true => Err(format!(
                        "{}: the table has two rows with this ID",
                        file.place(file.orders.id.line)
                    )),
                    false => order_row(&row, file),
                };
                rows.insert(id, order);
            }
            if let Some(trades) = &file.orders.trades {
                found.extend(trades_of(connection, file, trades, &values).await?);
            }
        }
        next = found
            .iter()
            .map(|(id, _)| id.clone())
            .filter(|id| !asked.contains(id))
            .collect();
        next.sort_unstable();
        next.dedup();
        all_trades.extend(found);
        if next.is_empty() {
            all_trades.sort_unstable();
            all_trades.dedup();
            let unqueried_gateways = file.orders.unqueried_gateways.clone();
            // The time is read last, because callers take it for the database's time at the end of this call.
            return Ok(Snapshot {
                now: now(connection).await?,
                rows,
                trades: all_trades,
                unqueried_gateways,
            });
        }
    }
    let text = "too many orders are linked by shared trades".to_owned();
    Err(SqlError::new(ErrorKind::Refused, text).at(file, file.orders.table.line))
}

/// Returns the most recent orders that meet a condition. Numeric IDs are assumed to ascend, which avoids a sort.
pub(crate) async fn newest_ids(
    connection: &mut Connection,
    Schema { file, columns }: Schema<'_>,
    condition: &str,
    orders_max: usize,
) -> Result<Vec<OrderId>, SqlError> {
    let (id, table) = (&file.orders.id.text, &file.orders.table.text);
    let age = if columns.has_numeric_ids() {
        id
    } else {
        &file.orders.created.text
    };

    // Carts may have no time yet, and PostgreSQL sorts nulls as the highest values. A waiting order without a time is
    // a fault, and is returned so that the check reports it.
    let condition = format!(
        "({condition}\n) and (({age}\n) is not null or ({}\n))",
        file.orders.waiting.text
    );
    let sql = format!("select {id}\n from {table}\n where {condition} order by {age}\n desc limit {orders_max}");
    Ok(Query::new(&sql)
        .rows(connection)
        .await?
        .iter()
        .filter_map(Row::order_id)
        .collect())
}

/// Returns the time of the database.
pub(crate) async fn now(connection: &mut Connection) -> Result<OffsetDateTime, SqlError> {
    let now = Query::new(connection.dialect().select_now())
        .row(connection)
        .await?
        .at(0)
        .instant();
    now.ok_or_else(|| {
        SqlError::new(
            ErrorKind::Unreachable,
            "the database did not return its time".to_owned(),
        )
    })
}

async fn order_rows(connection: &mut Connection, schema: Schema<'_>, ids: &[Value]) -> Result<Vec<Row>, SqlError> {
    let (mut query, orders) = (select_orders(schema), &schema.file.orders);
    let rows = query
        .text(&format!("{}\n in (", orders.id.text))
        .values(ids)
        .text(")")
        .rows(connection)
        .await;
    rows.map_err(|error| error.at(schema.file, orders.table.line))
}

/// Returns the beginning of a query for rows that `order_row` interprets, up to `where`. The columns are: 0 ID, 1
/// waiting, 2 paid, 3 created, 4 minutes, 5 amount, 6 currency, 7 second occurrence of `created`.
pub(crate) fn select_orders(Schema { file, columns }: Schema<'_>) -> Query {
    let orders = &file.orders;
    Query::new(&format!(
        "select {}\n, ({}\n) is true, ({}\n) is true, {}\n, ({}\n), ({}\n), ({}\n), {} from {}\n where ",
        orders.id.text,
        orders.waiting.text,
        orders.paid.text,
        columns.created(&orders.created),
        orders.minutes.text,
        orders.amount_minor.text,
        orders.currency.text,
        columns.repeated(&orders.created),
        orders.table.text,
    ))
}

/// Interprets a row with the columns of `select_orders`. The error names the line of the file and the mistake.
pub(crate) fn order_row(row: &Row, file: &ShopFile) -> Result<OrderRow, String> {
    let Orders {
        waiting,
        created,
        minutes,
        amount_minor,
        currency,
        ..
    } = &file.orders;
    let mistake = |statement: &Statement, text: &str| format!("{}: {text}", file.place(statement.line));
    let is_true = |position: usize| row.at(position).integer() == Some(1);
    let status = match (is_true(1), is_true(2)) {
        (true, true) => return Err(mistake(waiting, "the order meets both `waiting` and `paid`")),
        (true, false) => OrderStatus::Pending,
        (false, true) => OrderStatus::Paid,
        (false, false) => OrderStatus::Closed,
    };
    let created_at = row
        .at(3)
        .instant()
        .ok_or_else(|| mistake(created, "`created` is not a time"))?;
    // Zero is rejected, because the server converts a text that is no number to zero. The limit is ten years.
    let duration = row
        .at(4)
        .number()
        .filter(|minutes| *minutes > 0.0 && *minutes < 5_256_000.0);
    let deadline = duration.and_then(|minutes| created_at.checked_add(Duration::seconds_f64(minutes * 60.0)));
    let deadline = deadline.ok_or_else(|| {
        mistake(
            minutes,
            &format!("`minutes` is `{}`, not a number between 0 and ten years", row.at(4)),
        )
    })?;
    let code = row.at(6).to_string();
    if !is_currency(&code) {
        return Err(mistake(
            currency,
            &format!("`currency` is `{code}`, not three capital letters (ISO 4217)"),
        ));
    }
    let minor = minor_units(row.at(5)).ok_or_else(|| {
        let text = "not a whole number of the smallest unit, such as cents";
        mistake(amount_minor, &format!("`amount_minor` is `{}`, {text}", row.at(5)))
    })?;

    let repeated_at = row.at(7).instant().filter(|at| *at > created_at);
    let times = OrderTimes {
        created_at,
        repeated_at,
        deadline: Deadline::at(deadline),
    };
    Ok(OrderRow {
        status,
        times,
        amount: Money { minor, currency: code },
    })
}

/// Runs the query `trades` for these orders.
pub(super) async fn trades_of(
    connection: &mut Connection,
    file: &ShopFile,
    trades: &Statement,
    ids: &[Value],
) -> Result<Vec<(OrderId, Trade)>, SqlError> {
    let place = file.place(trades.line);
    let mut found = Vec::new();
    for row in rows_of(connection, file, trades, ids).await? {
        let text = |name: &str| match row.get(name) {
            Some(Value::Null) => Ok(None),
            Some(value) => Ok(Some(value.to_key()).filter(|text| !text.is_empty())),
            None => {
                let text = format!("{place}: the query must return order_id, gateway and trade_no, but has no {name}");
                Err(SqlError::new(ErrorKind::Misconfigured, text))
            }
        };
        // A trade without a number has not begun.
        let (Some(id), Some(gateway), Some(trade_no)) = (text("order_id")?, text("gateway")?, text("trade_no")?) else {
            continue;
        };
        if let Ok(id) = OrderId::new(&id) {
            found.push((id, Trade { gateway, trade_no }));
        }
    }
    Ok(found)
}

/// Locks the rows of these orders until the transaction ends.
pub(crate) async fn lock_orders(transaction: &mut Connection, file: &ShopFile, ids: &[Value]) -> Result<(), SqlError> {
    rows_of(transaction, file, &file.lock, ids).await.map(drop)
}

/// Runs a query of the file with `ids` as `:orders`.
async fn rows_of(
    connection: &mut Connection,
    file: &ShopFile,
    statement: &Statement,
    ids: &[Value],
) -> Result<Vec<Row>, SqlError> {
    let query = statement.for_orders(ids).map_err(SqlError::missing_parameter)?;
    query
        .rows(connection)
        .await
        .map_err(|error| error.at(file, statement.line))
}
