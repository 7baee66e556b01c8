use order::OrderId;
use sqlx::{PgConnection, Row};
use time::OffsetDateTime;

use crate::log::LogTuple;
use crate::{Item, LogRow, OrderError, OrderView, PaymentView};

/// Reads an order with everything that belongs to it in one statement, so that all parts are from the same moment.
/// Casts give each column a type that the driver supports.
const SHOW: &str = "
    select coalesce(status::text, '') as status, coalesce(amount_minor, 0)::bigint as amount_minor,
           coalesce(currency::text, '') as currency,
           -- Times of infinity, which a shop's own table may have, are cut: Rust's clock types cannot hold them.
           greatest(least(overdue_deadline_in_effect($1, payment_deadline), '9000-01-01Z'), '2000-01-01Z')
               as payment_deadline,
           payment_deadline is not null as has_deadline,
           coalesce(status = 'pending' and not overdue_is_payable($1, payment_deadline), false) as overdue,
           coalesce(created_at, '2000-01-01Z') as created_at, paid_at, closed_at, transaction_id::text,
           array(select row (p.gateway::text, p.trade_no::text, p.prepay::text, p.state::text, p.transaction_id::text,
                             greatest(least(p.created_at, '9000-01-01Z'), '2000-01-01Z'), p.paid_at, p.ask_at,
                             (select r.state::text from refunds r
                              where r.order_id = p.order_id and r.gateway = p.gateway and r.trade_no = p.trade_no
                                and r.resolution is null
                              order by r.created_at limit 1))
                 from payments p where p.order_id = $1 and p.gateway <> 'none'
                 order by p.created_at, p.gateway, p.trade_no) as payments,
           array(select row (i.sku_id::text, i.quantity::bigint)
                 from order_items i where i.order_id = $1 order by i.sku_id) as items,
           array(select row (l.at::timestamptz, l.from_status::text, l.to_status::text, l.reason::text, l.actor::text,
                             l.operator_type::text, l.operator::text)
                 from order_log l where l.order_id = $1 order by l.id) as log
    from orders o where id = $1";

/// Returns the ID as `orders` has it. The result differs from `id` only for a UUID: a column of the type `uuid` accepts
/// several spellings, such as capital letters, but returns only one.
pub async fn stored_id(connection: &mut PgConnection, id: &OrderId) -> Result<OrderId, sqlx::Error> {
    if id.other_spellings().is_empty() {
        return Ok(id.clone());
    }

    let stored: String = sqlx::query_scalar("select overdue_order_id($1)")
        .bind(id.as_str())
        .fetch_one(connection)
        .await?;

    Ok(OrderId::new(&stored).unwrap_or_else(|_| id.clone()))
}

/// Returns an order, or [`OrderError::Unknown`].
pub async fn show(connection: &mut PgConnection, id: &OrderId) -> Result<OrderView, OrderError> {
    let rows = sqlx::query(SHOW).bind(id.as_str()).fetch_all(connection).await?;
    let row = match rows.as_slice() {
        [] => return Err(OrderError::Unknown(id.clone())),
        [row] => row,
        _ => {
            return Err(OrderError::DuplicateRows {
                relation: "orders",
                key: id.to_string(),
            });
        }
    };

    let payments: Vec<PaymentRow> = row.try_get("payments")?;
    let items: Vec<(String, i64)> = row.try_get("items")?;
    let log: Vec<LogTuple> = row.try_get("log")?;

    Ok(OrderView {
        id: id.clone(),
        status: row.try_get("status")?,
        amount_minor: row.try_get("amount_minor")?,
        currency: row.try_get("currency")?,
        payment_deadline: row.try_get("payment_deadline")?,
        has_deadline: row.try_get("has_deadline")?,
        overdue: row.try_get("overdue")?,
        created_at: row.try_get("created_at")?,
        paid_at: row.try_get("paid_at")?,
        closed_at: row.try_get("closed_at")?,
        transaction_id: row.try_get("transaction_id")?,
        payments: payments.into_iter().map(PaymentView::from).collect(),
        items: items
            .into_iter()
            .map(|(sku, quantity)| Item { sku, quantity })
            .collect(),
        log: log.into_iter().map(LogRow::from).collect(),
    })
}

/// Anonymous record in the column `payments` of [`SHOW`].
type PaymentRow = (
    String,                 // gateway
    String,                 // trade_no
    String,                 // prepay
    String,                 // state
    Option<String>,         // transaction_id
    OffsetDateTime,         // begun_at
    Option<OffsetDateTime>, // paid_at
    OffsetDateTime,         // ask_at
    Option<String>,         // refund
);

impl From<PaymentRow> for PaymentView {
    fn from(row: PaymentRow) -> Self {
        let (gateway, trade_no, prepay, state, transaction_id, begun_at, paid_at, ask_at, refund) = row;
        Self {
            gateway,
            trade_no,
            prepay,
            state,
            transaction_id,
            refund,
            begun_at,
            paid_at,
            ask_at,
        }
    }
}
