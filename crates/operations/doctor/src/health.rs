//! Counts of orders, timers, refunds and messages that wait for too long, and missing indexes, for `overdue doctor` and
//! the metrics.

use std::time::Duration;

use database::Client;
use store::StoreError;
use store::sql::WITH_OVERDUE_ORDERS;
use support::finding::{Code, Finding};

/// Indexes that frequent statements need, with the consequence if one is missing. A shop's own tables need indexes on
/// the same columns.
const INDEXES: [(&str, &str); 27] = [
    (
        "orders_pending_by_deadline",
        "the sweep and the metrics read all orders",
    ),
    ("outbox_timeouts", "the timeouts of new orders wait behind events"),
    ("outbox_events", "queries for events also scan all timeouts"),
    ("outbox_refused", "queries for rejected events scan all other events"),
    ("payments_by_trade", "notifications are slow to find their order"),
    ("payments_by_transaction", "one payment could pay two orders"),
    ("payments_by_combined", "payments of several orders are slow to find"),
    ("payments_to_ask", "the sweep reads all payments to find the open ones"),
    (
        "payments_to_ask_early",
        "workers read all due payments to find their early queries",
    ),
    ("refunds_to_follow_up", "refunds are slow to find"),
    ("refunds_by_order", "the refunds of an order are slow to find"),
    ("refunds_by_trade", "each payment reads all refunds"),
    (
        "refunds_by_transaction",
        "a reconciliation reads all refunds per payment",
    ),
    ("refunds_to_recheck", "workers read all refunds every second"),
    ("refunds_to_confirm", "refunds that may still fail are slow to find"),
    (
        "received_payments_by_order",
        "the payments of an order are slow to find",
    ),
    ("received_payments_undecided", "workers read all payments every second"),
    ("refunds_by_age", "refunds are slow to list"),
    ("refunds_needing_person", "the console and the metrics read all refunds"),
    ("order_trail_by_age", "old steps of orders are slow to delete"),
    ("timers_armed_by_due", "the sweep and the metrics read all timers"),
    ("timers_by_subject", "the timers of an order are slow to find"),
    ("timers_ended", "old timers are slow to delete"),
    ("reminders_to_send", "reminders that are due are slow to find"),
    (
        "order_options_to_look_at",
        "the reminders of single orders are slow to find",
    ),
    ("parked_held", "parked messages are slow to count"),
    ("api_requests_by_age", "old API responses are slow to delete"),
];

/// Numbers of overdue orders. Each order counts in one field.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OverdueCounts {
    /// Orders without a trade: messages and sweep have missed them, or cannot settle them.
    pub without_trade: i64,
    /// Orders with a trade, which may have to wait for their gateway.
    pub at_gateway: i64,
}

/// Counts the orders that are overdue by more than `grace`, except those of a backlog that makes progress.
pub async fn overdue_counts(client: &Client, grace: Duration) -> Result<OverdueCounts, StoreError> {
    let count = format!(
        "{WITH_OVERDUE_ORDERS}
         select count(*) as total, count(*) filter (where has_trade) as at_gateway from late_orders
         where payment_deadline < statement_timestamp() - $1 * interval '1 second'
           and due_at < statement_timestamp() - $1 * interval '1 second'"
    );
    let row = client.query_one(&count, &[&grace.as_secs_f64()]).await?;

    let total: i64 = row.try_get("total")?;
    let at_gateway = row.try_get("at_gateway")?;
    Ok(OverdueCounts {
        without_trade: total - at_gateway,
        at_gateway,
    })
}

/// Returns the number of timers that are armed a minute or more after they were due: messages and sweep have missed
/// them or cannot fire them.
pub async fn timers_past_due(client: &Client) -> Result<i64, StoreError> {
    let past = "select count(*) from timers
                where state = 'armed' and due_at < statement_timestamp() - interval '1 minute'
                  and changed_at < statement_timestamp() - interval '1 minute'";

    Ok(client.query_value(past, &[]).await?)
}

/// Returns the number of refunds that need an operator.
pub async fn refunds_needing_operator(client: &Client) -> Result<i64, StoreError> {
    let query = "select count(*) from refunds where state = 'needs_person'";
    Ok(client.query_value(query, &[]).await?)
}

/// Returns the number of refunds that their gateway has not accepted for an hour or more.
pub async fn refunds_waiting(client: &Client) -> Result<i64, StoreError> {
    let waiting = "select count(*) from refunds
         where state = 'requested' and coalesce(retried_at, created_at) < statement_timestamp() - interval '1 hour'";

    Ok(client.query_value(waiting, &[]).await?)
}

/// Returns the number of parked messages that wait for an operator. The metrics need it every ten seconds, so this
/// query uses an index. [`ParkedTable::count`](store::parked::ParkedTable::count) cannot use it, because of its
/// filters.
pub async fn parked_messages(client: &Client) -> Result<i64, StoreError> {
    let query = "select count(*) from parked where state = 'held'";
    Ok(client.query_value(query, &[]).await?)
}

/// Finds missing and invalid indexes.
pub async fn missing_indexes(client: &Client) -> Result<Vec<Finding>, StoreError> {
    let list_indexes = "select coalesce(array_agg(c.relname::text), '{}')
         from pg_index i join pg_class c on c.oid = i.indexrelid
         where i.indisvalid and i.indisready
           and c.relnamespace = (select relnamespace from pg_class where oid = 'outbox'::regclass)";
    let usable: Vec<String> = client.query_value(list_indexes, &[]).await?;

    // The indexes of `orders` are checked only if it is a plain table, because those of a partitioned table and of a
    // shop's own table behind a view have other names.
    let query = "select coalesce((select relkind = 'r' from pg_class where oid = to_regclass('orders')), false)";
    let is_plain: bool = client.query_value(query, &[]).await?;

    let create = "create it as migrations/ does (`create index concurrently`), or `reindex` it if it is invalid";
    let ordinary = INDEXES.map(|(index, consequence)| (index.to_owned(), consequence, create));
    let large = database::LARGE_INDEXES.map(|index| (index.name(), index.consequence, "run `overdue migrate`"));

    let mut findings = Vec::new();
    for (index, consequence, advice) in ordinary.into_iter().chain(large) {
        let is_expected = is_plain || !index.starts_with("orders");
        if !is_expected || usable.contains(&index) {
            continue;
        }

        let problem = format!("is missing or invalid: {consequence}");
        findings.push(Finding::new(
            Code::IndexMissing,
            format!("index {index}"),
            problem,
            advice,
        ));
    }

    Ok(findings)
}
