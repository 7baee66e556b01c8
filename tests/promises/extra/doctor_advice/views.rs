//! Advice for a shop that exposes its own tables to Overdue through views.

use tests::{World, eventually};

use crate::commands::assert_fails_with;
use crate::doctor_advice::{wait_for_advice, wait_until_resolved};

/// The SQL expressions for the columns of the view `orders` that need a conversion.
struct OrdersView {
    id: &'static str,
    amount: &'static str,
    deadline: &'static str,
}

const VALID_VIEW: OrdersView = OrdersView {
    id: "id::text",
    amount: "(amount * 100)::bigint",
    deadline: "pay_until at time zone 'UTC'",
};

async fn replace_view(world: &World, view: OrdersView) {
    let OrdersView { id, amount, deadline } = view;
    let statements = format!(
        "drop view if exists orders;
         create view orders as
         select {id} as id, state as status, {amount} as amount_minor, currency, {deadline} as payment_deadline,
                created_at, paid_at, closed_at, transaction_id
         from shop.orders"
    );
    world.execute(&statements).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn views_with_casts_work_and_missing_indexes_are_reported() {
    let world = World::new().await;
    world.execute(include_str!("shop_tables.sql")).await;
    replace_view(&world, VALID_VIEW).await;

    assert_advised_id_index_helps(&world).await;
    assert_advised_deadline_index_helps(&world).await;
    assert_overdue_order_closes(&world).await;
    assert_wrong_column_types_are_rejected(&world).await;

    world.close().await;
}

async fn assert_advised_id_index_helps(world: &World) {
    let fix = wait_for_advice(world, "orders.id", "reads all of shop.orders, about 20001 rows").await;
    let statement = first_quoted_statement(&fix);
    assert_eq!(statement, "create index concurrently on shop.orders (((id)::text))");

    world.execute(statement).await;
    world.execute("analyze shop.orders").await;
    wait_until_resolved(world, "orders.id", "reads all of").await;
}

async fn assert_advised_deadline_index_helps(world: &World) {
    // PostgreSQL cannot index this cast, so the advice is to rewrite the view.
    let deadline = "pay_until::timestamptz";
    replace_view(world, OrdersView { deadline, ..VALID_VIEW }).await;
    let fix = wait_for_advice(world, "orders.payment_deadline", "reads all of shop.orders").await;
    assert!(fix.contains("cannot create an index on"), "{fix}");
    assert!(fix.contains(VALID_VIEW.deadline), "{fix}");

    replace_view(world, VALID_VIEW).await;
    let fix = wait_for_advice(world, "orders.payment_deadline", "reads all of shop.orders").await;

    world.execute(first_quoted_statement(&fix)).await;
    world.execute("analyze shop.orders").await;
    wait_until_resolved(world, "orders.payment_deadline", "reads all of").await;
}

async fn assert_overdue_order_closes(world: &World) {
    let process = world.start(&["run", "--only", "worker"]);
    world.amqp_client().await.publish_due(b"842317").await;

    let closed = "select count(*) from shop.orders, shop.stock
                  where id = 842317 and state = 'closed' and available = 2 and reserved = 0";
    eventually("the order is closed and its stock released", async || {
        world.query_i64(closed).await == 1
    })
    .await;

    process.terminate().await;
}

async fn assert_wrong_column_types_are_rejected(world: &World) {
    for (view, message) in [
        (
            OrdersView { id: "id", ..VALID_VIEW },
            "orders.id is of the type bigint; it must be text or varchar; a view can cast it (id::text)",
        ),
        (
            OrdersView {
                amount: "amount",
                deadline: "pay_until",
                ..VALID_VIEW
            },
            "orders.payment_deadline is of the type timestamp without time zone",
        ),
    ] {
        replace_view(world, view).await;
        assert_fails_with(&world.run_cli(&["run", "--only", "worker"]).await, 4, message);
    }
}

fn first_quoted_statement(fix: &str) -> &str {
    fix.split('`').nth(1).unwrap()
}
