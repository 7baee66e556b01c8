//! Thousands of orders, each with a schedule of its own that is drawn at random: how many attempts to pay it there are and at
//! which gateway, when the customer pays which of them or scans no code, which calls go wrong and how, which notifications come
//! and how often, whether a part of the money is returned by hand, whether the order is cancelled, deleted, extended while a
//! gateway is queried, cheaper by a coupon or paid in cash, whether the customer pays only after the close and its stock is
//! still there, which messages come twice; while processes die. In the end the gateways' ledgers and the shop's books must agree,
//! payment by payment and to the cent, and so must the stock.
//!
//! The schedules with Stripe add sessions, payments under two IDs, debits, vouchers, and holds that race the cancel.
//!
//! `OVERDUE_TEST_SEED=<seed>` draws other schedules, as `make test-schedules` does. `OVERDUE_TEST_SCHEDULES` says how many.

use std::collections::HashMap;

use tests::World;

/// What the books have of an order.
#[derive(Default)]
pub(crate) struct Books {
    /// `None`: it was deleted.
    pub(crate) status: Option<String>,
    pub(crate) transaction_id: Option<String>,
    /// State of the refund by transaction.
    pub(crate) refunds: HashMap<String, String>,
    /// Transactions that the order keeps.
    pub(crate) kept: Vec<String>,
}

pub(crate) async fn books(world: &World) -> HashMap<String, Books> {
    let mut books: HashMap<String, Books> = HashMap::new();
    let orders: Vec<(String, String, Option<String>)> = sqlx::query_as("select id, status, transaction_id from orders")
        .fetch_all(&world.pool)
        .await
        .unwrap();
    for (id, status, transaction_id) in orders {
        let order = books.entry(id).or_default();
        (order.status, order.transaction_id) = (Some(status), transaction_id);
    }
    let refunds: Vec<(String, String, String)> = sqlx::query_as(
        "select order_id, coalesce(transaction_id, 'not told'), case when problem like '%accepted by hand%' then 'accepted' else state end
         from refunds where coalesce(problem, '') not like '%returned by hand%' and cause is distinct from 'authorization_cancelled'",
    )
    .fetch_all(&world.pool)
    .await
    .unwrap();
    for (order, transaction, state) in refunds {
        books.entry(order).or_default().refunds.insert(transaction, state);
    }
    let kept: Vec<(String, String)> = sqlx::query_as(
        "select p.order_id, p.transaction_id from payments p
         where p.state = 'paid' and not exists (select from refunds r
             where r.order_id = p.order_id and r.transaction_id = p.transaction_id and coalesce(r.problem, '') not like '%accepted by hand%')",
    )
    .fetch_all(&world.pool)
    .await
    .unwrap();
    for (order, transaction) in kept {
        books.entry(order).or_default().kept.push(transaction);
    }
    books
}
