//! Lists of orders: by the start of their ID, and overdue ones.

use sqlx::postgres::PgRow;
use sqlx::{FromRow, PgConnection, Row};
use time::OffsetDateTime;

/// Order in a list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OrderLine {
    /// ID as stored in the table, which need not be a valid order ID.
    pub id: String,
    /// Status as stored in the table.
    pub status: String,
    /// Time until which the order can be paid.
    pub payment_deadline: OffsetDateTime,
    /// Amount in the smallest unit of the currency.
    pub amount_minor: i64,
    /// Currency code (ISO 4217).
    pub currency: String,
}

impl FromRow<'_, PgRow> for OrderLine {
    fn from_row(row: &PgRow) -> Result<Self, sqlx::Error> {
        Ok(Self {
            id: row.try_get("id")?,
            status: row.try_get("status")?,
            payment_deadline: row.try_get("payment_deadline")?,
            amount_minor: row.try_get("amount_minor")?,
            currency: row.try_get("currency")?,
        })
    }
}

/// Query for all orders, to which callers append a condition. Casts give each column a type that the driver supports.
/// Deadlines are limited to the years 2000 to 9000, because a shop's own table may have `infinity`.
const SELECT_ORDERS: &str =
    "select id::text, status::text, greatest(least(payment_deadline, '9000-01-01Z'), '2000-01-01Z') as payment_deadline,
    amount_minor::bigint, currency::text from orders";

/// Returns the order with this ID. If there is none, returns orders whose ID starts with it, by ascending ID.
pub async fn orders_like(
    connection: &mut PgConnection,
    prefix: &str,
    count_max: i64,
) -> Result<Vec<OrderLine>, sqlx::Error> {
    let statement = format!("{SELECT_ORDERS} where orders.id = $1");
    let found: Option<OrderLine> = sqlx::query_as(sqlx::AssertSqlSafe(statement))
        .bind(prefix)
        .fetch_optional(&mut *connection)
        .await?;
    if let Some(line) = found {
        return Ok(vec![line]);
    }

    // The range covers all IDs with this prefix, because 1114111 is the last code point of Unicode. It can use the
    // primary key of `orders`, which has the collation "C". A shop's own table with another collation is scanned as a
    // whole.
    let statement = format!(
        r#"{SELECT_ORDERS} where orders.id collate "C" >= $1 and orders.id collate "C" < $1 || chr(1114111)
           order by orders.id collate "C" limit $2"#
    );

    sqlx::query_as(sqlx::AssertSqlSafe(statement))
        .bind(prefix)
        .bind(count_max)
        .fetch_all(connection)
        .await
}

/// Returns orders that are pending past their deadline, the earliest deadline first.
pub async fn overdue_orders(connection: &mut PgConnection, count_max: i64) -> Result<Vec<OrderLine>, sqlx::Error> {
    let statement = format!(
        "{SELECT_ORDERS} where status = 'pending' and orders.payment_deadline <= statement_timestamp()
         order by orders.payment_deadline limit $1"
    );

    sqlx::query_as(sqlx::AssertSqlSafe(statement))
        .bind(count_max)
        .fetch_all(connection)
        .await
}
