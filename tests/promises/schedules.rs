//! Reads the shop's records for the randomized tests in `extra/schedules.rs`.
//!
//! Those tests give each of thousands of orders a random schedule of payments, gateway failures, notifications and
//! changes by the shop, while processes crash. At the end, these records must match the gateways' ledgers, payment by
//! payment.
//!
//! `OVERDUE_TEST_SEED` selects other schedules, as in `make test-schedules`. `OVERDUE_TEST_SCHEDULES` sets how many.

use std::collections::HashMap;

use sqlx::{AssertSqlSafe, Row as _};
use tests::World;

/// The database's records of one order.
#[derive(Default)]
pub(crate) struct OrderRecords {
    /// `None` if the order was deleted.
    pub(crate) status: Option<String>,
    pub(crate) transaction_id: Option<String>,
    /// Refund states by transaction ID.
    pub(crate) refunds: HashMap<String, String>,
    /// Transaction IDs of the payments that are not refunded.
    pub(crate) kept: Vec<String>,
}

/// Prefix of a query that hides the rows of `refunds` that are not a payment's outcome: on a slow machine, a payment is
/// listed as undecided until Overdue reaches it.
pub(crate) const WITHOUT_INTERIM_ENTRIES: &str = "
    with refunds as (select * from refunds
                     where cause is distinct from 'undecided' or resolution in ('accepted', 'returned'))";

const ORDERS: &str = "select id, status, transaction_id from orders";

const REFUNDS: &str = "
    select order_id,
           coalesce(transaction_id, 'not told') as transaction_id,
           case when problem like '%accepted by hand%' then 'accepted' else state end as state
    from refunds
    where coalesce(problem, '') not like '%returned by hand%' and cause is distinct from 'authorization_cancelled'";

const KEPT_PAYMENTS: &str = "
    select p.order_id, p.transaction_id
    from payments p
    where p.state = 'paid'
      and not exists (select from refunds r
                      where r.order_id = p.order_id and r.transaction_id = p.transaction_id
                        and coalesce(r.problem, '') not like '%accepted by hand%')";

/// Returns the records of all orders by order ID.
pub(crate) async fn load_order_records(world: &World) -> HashMap<String, OrderRecords> {
    let fetch = async |query: &str| {
        let query = AssertSqlSafe(format!("{WITHOUT_INTERIM_ENTRIES} {query}"));
        sqlx::query(query).fetch_all(&world.pool).await.unwrap()
    };
    let mut records: HashMap<String, OrderRecords> = HashMap::new();

    for row in fetch(ORDERS).await {
        let order = records.entry(row.get("id")).or_default();
        order.status = Some(row.get("status"));
        order.transaction_id = row.get("transaction_id");
    }

    for row in fetch(REFUNDS).await {
        let order = records.entry(row.get("order_id")).or_default();
        order.refunds.insert(row.get("transaction_id"), row.get("state"));
    }

    for row in fetch(KEPT_PAYMENTS).await {
        let order = records.entry(row.get("order_id")).or_default();
        order.kept.push(row.get("transaction_id"));
    }

    records
}

/// Current outcome of a payment.
#[derive(Debug)]
pub(crate) struct PaymentRecord {
    pub(crate) outcome: String,
    pub(crate) reason: String,
    /// Number of its row in `refunds` that needs an operator.
    pub(crate) open_entry: Option<String>,
    /// True if Overdue has created a refund for it, in any state.
    pub(crate) has_refund: bool,
}

const PAYMENTS: &str = "
    select m.trade_no, current.outcome, coalesce(current.reason, '') as reason,
           current.refund_minor is not null as has_refund,
           (select min(r.refund_no) from refunds r
            where r.order_id = m.order_id and r.trade_no = m.trade_no and r.state = 'needs_person') as open_entry
    from received_payments m, overdue_payment_outcome(m.trade_no, m.gateway, m.transaction_id, '1 hour') current
    where m.order_id = any($1) and current.outcome <> 'duplicate'";

/// Returns the payments of these orders by trade number.
pub(crate) async fn load_payment_records(world: &World, order_ids: &[&str]) -> HashMap<String, PaymentRecord> {
    // PostgreSQL overestimates the query, and would take far longer to compile it than to run it.
    let mut transaction = world.pool.begin_with("begin; set local jit = off").await.unwrap();
    let rows = sqlx::query(PAYMENTS).bind(order_ids).fetch_all(&mut *transaction).await;
    transaction.commit().await.unwrap();

    let mut records = HashMap::new();
    for row in rows.unwrap() {
        let record = PaymentRecord {
            outcome: row.get("outcome"),
            reason: row.get("reason"),
            open_entry: row.get("open_entry"),
            has_refund: row.get("has_refund"),
        };
        records.insert(row.get("trade_no"), record);
    }
    records
}
