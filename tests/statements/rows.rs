//! Arranges and reads the rows that a test is about.

use std::time::Duration;

use order::OrderId;
use sqlx::AssertSqlSafe;
use tests::World;

/// Runs statements in one transaction without triggers and foreign keys, so that the rows are exactly as written.
pub async fn arrange(world: &World, statements: &str) {
    world
        .execute(&format!(
            "begin; set local session_replication_role = replica; {statements}; commit"
        ))
        .await;
}

/// Returns the first column of a query as texts, sorted. A null is the text `null`.
pub async fn texts(world: &World, query: &str) -> Vec<String> {
    let as_text = format!("select coalesce(value::text, 'null') from ({query}) rows (value)");
    let mut texts: Vec<String> = sqlx::query_scalar(AssertSqlSafe(as_text))
        .fetch_all(&world.pool)
        .await
        .expect(query);
    texts.sort();
    texts
}

/// Arranges orders of 19.99 CNY without items, which were created a day ago. IDs are separated by spaces.
pub async fn orders(world: &World, ids: &str, status: &str, due_in: &str) {
    let insert = format!(
        "insert into orders (id, status, amount_minor, currency, created_at, payment_deadline, paid_at, closed_at)
         select id, '{status}', 1999, 'CNY', now() - interval '1 day', now() + interval '{due_in}',
                case when '{status}' = 'paid' then now() end, case when '{status}' = 'closed' then now() end
         from unnest(string_to_array('{ids}', ' ')) id"
    );
    arrange(world, &insert).await;
}

/// Returns the ID with this text.
pub fn id(text: &str) -> OrderId {
    OrderId::new(text).unwrap()
}

/// A time that no test lasts.
pub const HOUR: Duration = Duration::from_secs(3600);
