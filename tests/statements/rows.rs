//! Helpers that insert test rows and assert query results.

use std::time::Duration;

use order::{Deadline, Money, OrderId};
use sqlx::AssertSqlSafe;
use tests::{World, read};

/// Longer than any test runs.
pub const HOUR: Duration = Duration::from_hours(1);

/// Inserts an open entry about the payment `{order}/1` of each order.
pub const ENTRIES: &str = "
    insert into refunds (refund_no, order_id, trade_no, transaction_id, gateway, amount_minor, currency,
                         kind, cause, reason, state)
    select id, id, id || '/1', id || '/1', 'wechat', 1999, 'CNY', 'unmatched', 'missed_by_shop', 'x', 'needs_person'
    from orders";

/// Runs statements in one transaction without triggers and foreign keys, so that the rows are exactly as written.
pub async fn arrange(world: &World, statements: &str) {
    let statements = format!("begin; set local session_replication_role = replica; {statements}; commit");
    world.execute(&statements).await;
}

/// Runs the statement in a file of `crates/engine/store/src`, with arguments that are written as SQL.
pub async fn execute_file(world: &World, file: &str, arguments: &str) {
    let statement = read(&format!("crates/engine/store/src/{file}"));
    let call = format!("prepare file as {statement}; execute file({arguments}); deallocate file");
    world.execute(&call).await;
}

/// Returns the first column of a query as sorted strings. SQL nulls become `"null"`.
pub async fn query_strings(world: &World, query: &str) -> Vec<String> {
    let as_text = format!("select coalesce(value::text, 'null') from ({query}) rows (value)");
    let mut values: Vec<String> = sqlx::query_scalar(AssertSqlSafe(as_text))
        .fetch_all(&world.pool)
        .await
        .expect(query);

    values.sort();
    values
}

/// Asserts that the first column of a query, sorted, equals `expected`.
pub async fn assert_rows(world: &World, query: &str, expected: &[&str]) {
    assert_eq!(query_strings(world, query).await, expected, "{query}");
}

/// Asserts that the rows of a query with `N` columns, as sorted strings, equal `expected`. SQL nulls become `"null"`.
pub async fn assert_table<const N: usize>(world: &World, query: &str, expected: &[[&str; N]]) {
    let as_text_arrays = format!(
        "select array[{values}] from ({query}) rows ({names})",
        values = comma_separated(N, |index| format!("coalesce(c{index}::text, 'null')")),
        names = comma_separated(N, |index| format!("c{index}")),
    );
    let mut rows: Vec<Vec<String>> = sqlx::query_scalar(AssertSqlSafe(as_text_arrays))
        .fetch_all(&world.pool)
        .await
        .expect(query);

    rows.sort();
    assert_eq!(rows, expected, "{query}");
}

fn comma_separated(count: usize, item: fn(usize) -> String) -> String {
    (0..count).map(item).collect::<Vec<_>>().join(", ")
}

/// Inserts orders of 19.99 CNY without items, which were created a day ago. IDs are separated by spaces.
pub async fn insert_orders(world: &World, ids: &str, status: &str, due_in: &str) {
    let insert = format!(
        "insert into orders (id, status, amount_minor, currency, created_at, payment_deadline, paid_at, closed_at)
         select id, '{status}', 1999, 'CNY', now() - interval '1 day', now() + interval '{due_in}',
                case when '{status}' = 'paid' then now() end, case when '{status}' = 'closed' then now() end
         from unnest(string_to_array('{ids}', ' ')) id"
    );
    arrange(world, &insert).await;
}

/// Gives every order a paid trade, and inserts rows in `refunds` for the orders named below. Only the row of `refunded`
/// is a refund in progress for the order's own transaction.
pub async fn insert_paid_trades_with_refunds(world: &World) {
    let rows = "
        insert into payments (order_id, gateway, trade_no, state, transaction_id)
        select id, 'wechat', id, 'paid', id from orders;
        insert into refunds (order_id, refund_no, gateway, transaction_id, state,
                             trade_no, amount_minor, currency, reason)
        select *, order_id, 1999, 'CNY', 'late' from (values
            ('refunded', 'overdue-1', 'wechat', 'refunded', 'requested'),
            ('other-gateway', 'overdue-2', 'alipay', 'other-gateway', 'requested'),
            ('other-transaction', 'overdue-3', 'wechat', 't-2', 'requested'),
            ('for-an-operator', 'overdue-4', 'wechat', 'for-an-operator', 'needs_person'),
            ('unplaced', 'unplaced-5', 'wechat', 'unplaced', 'requested'),
            ('shared', 'shared-6', 'wechat', 'shared', 'requested')
        ) cases (order_id, refund_no, gateway, transaction_id, state)";
    arrange(world, rows).await;
}

/// Whether orders are stored in Overdue's database or at the shop.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum OrderLocation {
    Local,
    Remote,
}

pub async fn set_order_location(world: &World, location: OrderLocation) {
    let is_remote = location == OrderLocation::Remote;
    let replace = format!("delete from order_book; insert into order_book (is_elsewhere) values ({is_remote})");
    arrange(world, &replace).await;
}

pub async fn deadline_of(world: &World, order: &str) -> Deadline {
    let query = sqlx::query_scalar("select payment_deadline from orders where id = $1").bind(order);
    Deadline::at(query.fetch_one(&world.pool).await.unwrap())
}

pub fn id(value: &str) -> OrderId {
    OrderId::new(value).unwrap()
}

/// Returns an amount in yuan, given in minor units.
pub fn cny(minor: i64) -> Money {
    Money {
        minor,
        currency: "CNY".to_owned(),
    }
}
