//! Each role works with minimal privileges in PostgreSQL (`docs/database-roles.sql`), and is denied everything else.

mod rabbitmq;
mod reconciliation;

use std::time::Duration;

use database::Purpose;
use store::StoreError;
use store::orders::Orders as _;
use tests::{DatabaseRoles, ShopService, World, eventually, fast_gateway_settings, gateways, simulator};
use worker::PipelineSettings;

use crate::remote_orders::remote_store_with_client;
use crate::remote_payments::add_order_with_trade;

/// Functions that need no grant, because only `security definer` functions call them.
const INNER_FUNCTIONS: [&str; 20] = [
    "overdue_add_guard",
    "overdue_begin_watch",
    "overdue_caller",
    "overdue_delete_orders",
    "overdue_end_watch",
    "overdue_extend_linked",
    "overdue_follow_order",
    "overdue_has_moved_stock",
    "overdue_is_close_request",
    "overdue_knows",
    "overdue_move_refunds",
    "overdue_move_trades",
    "overdue_needed",
    "overdue_prunable",
    "overdue_refuse_while_watching",
    "overdue_replace_account",
    "overdue_restores",
    "overdue_return_sold",
    "overdue_return_time",
    "overdue_stop_refunds",
];

/// A missing grant breaks a role if PUBLIC cannot execute functions. Trigger functions need no grant.
#[tokio::test(flavor = "multi_thread")]
async fn every_function_is_granted_to_a_role_or_internal() {
    let world = World::without_broker().await;
    let roles = DatabaseRoles::create(&world).await;

    let without_role: Vec<String> = sqlx::query_scalar(
        "select proname::text from pg_proc where starts_with(proname, 'overdue_') and prorettype <> 'trigger'::regtype
           and not exists (select from aclexplode(proacl)
                           where grantee not in (0, proowner) and privilege_type = 'EXECUTE')
         order by proname",
    )
    .fetch_all(&world.pool)
    .await
    .unwrap();

    assert_eq!(
        without_role, INNER_FUNCTIONS,
        "grant new functions in docs/database-roles.sql to the roles that call them"
    );

    roles.drop().await;
    world.close().await;
}

#[tokio::test]
async fn a_worker_can_read_the_outcome_of_an_accepted_payment() {
    let world = World::without_broker().await;
    let roles = DatabaseRoles::create(&world).await;

    let outcome = "select * from overdue_payment_outcome('trade', 'stripe', 'transaction', '0')";
    assert!(!roles.is_denied("worker", outcome).await);

    roles.drop().await;
    world.close().await;
}

#[tokio::test]
async fn every_role_that_serves_metrics_can_count_overdue_orders() {
    let world = World::without_broker().await;
    let roles = DatabaseRoles::create(&world).await;

    for role in ["relay", "worker", "api", "webhooks", "console"] {
        let counts = doctor::health::overdue_counts(&roles.client(role, Purpose::Shop), Duration::ZERO).await;
        assert!(counts.is_ok(), "{role}: {counts:?}");
    }

    roles.drop().await;
    world.close().await;
}

/// Waits until `rows`, a table with a `where` clause, has `count` rows.
async fn wait_for_rows(world: &World, count: i64, rows: &str) {
    let query = format!("select count(*) from {rows}");
    eventually(&query, async || world.query_i64(&query).await == count).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn remote_orders_need_only_the_worker_and_mirror_roles() {
    let world = World::new().await;
    let simulator = simulator().await;
    let shop = ShopService::default();
    let roles = DatabaseRoles::create(&world).await;

    let store = remote_store_with_client(roles.client("worker", Purpose::Settle), &shop);
    let result = store.ready().await;
    let Err(StoreError::Misconfigured(reason)) = &result else {
        panic!("{result:?}")
    };
    assert!(reason.contains("permission denied for table orders"), "{reason}");

    let login = DatabaseRoles::login(&world, "worker");
    world.execute(&format!("grant {}_mirror to {login}", world.vhost)).await;
    store.ready().await.unwrap();

    let worker = world.start_worker_with_store(
        store,
        gateways(&simulator, fast_gateway_settings()),
        PipelineSettings::default(),
    );
    let amqp = world.amqp_client().await;

    // Orders are closed, paid, paid late, and cancelled by the shop.
    for id in ["closed", "paid", "late", "cancelled"] {
        add_order_with_trade(&shop, &simulator, id);
    }
    simulator.ledger().pay("trade-paid");
    shop.change("late", |order| order.status = "closed".to_owned());
    simulator.ledger().pay("trade-late");
    shop.change("cancelled", |order| order.status = "cancelled".to_owned());

    for id in ["closed", "paid", "late", "cancelled"] {
        amqp.publish_due(id.as_bytes()).await;
    }
    wait_for_rows(&world, 1, "orders where id = 'closed' and status = 'closed'").await;
    wait_for_rows(&world, 1, "orders where id = 'paid' and status = 'paid'").await;
    wait_for_rows(&world, 1, "orders where id = 'cancelled' and status = 'cancelled'").await;
    wait_for_rows(&world, 1, "refunds where order_id = 'late' and state = 'succeeded'").await;

    // The shop reopens two orders, which adds two closes to the first one.
    for id in ["closed", "cancelled"] {
        shop.change(id, |order| {
            order.status = "pending".to_owned();
            order.payment_deadline += time::Duration::milliseconds(500);
        });
        amqp.publish_due(id.as_bytes()).await;
    }
    let closes = "order_log where to_status = 'closed' and order_id in ('closed', 'cancelled')";
    wait_for_rows(&world, 3, closes).await;

    // A new order takes the ID of the paid one.
    shop.add_order("paid", -1);
    shop.change("paid", |order| {
        order.created_at = Some(order.payment_deadline - time::Duration::days(2))
    });
    amqp.publish_due(b"paid").await;
    wait_for_rows(&world, 1, "orders where id = 'paid' and status = 'closed'").await;
    worker.stop().await;

    for statement in [
        "update orders set id = 'x'",
        "delete from orders",
        "insert into order_items select * from order_items",
    ] {
        assert!(roles.is_denied("worker", statement).await, "the worker may {statement}");
    }

    roles.drop().await;
    world.close().await;
}
