//! `late_payments.sql`: which closed orders a late payment can revive.

use tests::World;

use crate::rows::{arrange, assert_rows, insert_orders, query_strings};

/// Logs for each order that its timeout has closed it.
const TIMED_OUT: &str = "
    insert into order_log (order_id, from_status, to_status, reason, actor, idempotency_key, at)
    select id, 'pending', 'closed', 'not paid', 'worker', 'payment-timeout:' || id, closed_at from orders";

/// Returns a world that accepts payments up to an hour late, with these closed orders.
async fn world_accepting_late_payments(ids: &str) -> World {
    let world = World::without_broker().await;
    let rows = "insert into order_policy (late_payments, late_payments_within) values ('accept', '1 hour')";
    arrange(&world, rows).await;
    insert_orders(&world, ids, "closed", "-1 minute").await;
    world
}

/// Returns the orders that accept a payment which is made now.
async fn orders_accepting_a_payment(world: &World) -> Vec<String> {
    let query = "select unnest(overdue_accepts_late(array_agg(id), array_agg(now()))) from orders";
    query_strings(world, query).await
}

#[tokio::test]
async fn a_closed_order_accepts_a_late_payment_only_if_its_timeout_closed_it_recently() {
    let ids = "timed-out noted-afterwards pending cancelled unlogged \
               other-key by-operator ended-before closed-again long-ago";
    let world = world_accepting_late_payments(ids).await;
    let update = "update orders set closed_at = closed_at - interval '61 minutes' where id = 'long-ago'";
    arrange(&world, update).await;
    arrange(&world, TIMED_OUT).await;

    // Every order starts as closed by its timeout. These statements make each case differ as its ID describes.
    let rows = "
        insert into order_log (order_id, from_status, to_status, reason, actor)
        values ('noted-afterwards', 'pending', 'pending', 'deadline moved', 'shop');
        update orders set status = id, closed_at = null where id in ('pending', 'cancelled');
        delete from order_log where order_id in ('pending', 'unlogged');
        update order_log set idempotency_key = 'close:1' where order_id = 'other-key';
        update order_log set operator_type = 'user', operator = 'mei' where order_id = 'by-operator';
        insert into idempotency_keys (key, order_id, outcome, created_at)
        select idempotency_key, order_id, 'closed',
               case order_id when 'ended-before' then at - interval '1 second' else at end
        from order_log where order_id in ('ended-before', 'timed-out');
        update orders set closed_at = closed_at + interval '2 seconds' where id = 'closed-again'";
    arrange(&world, rows).await;

    assert_eq!(
        orders_accepting_a_payment(&world).await,
        ["noted-afterwards", "pending", "timed-out"]
    );
    world.close().await;
}

#[tokio::test]
async fn a_request_to_close_an_order_rules_out_late_payments_until_the_order_is_reopened() {
    let world = world_accepting_late_payments("requested only-moved reopened-afterwards reopened-before").await;
    let rows = "
        insert into order_log (order_id, from_status, to_status, reason, actor) values
            ('requested', 'pending', 'pending', 'to be closed at once', 'shop'),
            ('only-moved', 'pending', 'pending', 'deadline moved', 'shop'),
            ('reopened-afterwards', 'pending', 'pending', 'to be closed at once', 'shop'),
            ('reopened-afterwards', 'closed', 'pending', 'opened again by hand', 'shop'),
            ('reopened-before', 'closed', 'pending', 'opened again by hand', 'shop'),
            ('reopened-before', 'pending', 'pending', 'to be closed at once', 'shop')";
    arrange(&world, rows).await;
    arrange(&world, TIMED_OUT).await;

    assert_eq!(
        orders_accepting_a_payment(&world).await,
        ["only-moved", "reopened-afterwards"]
    );
    world.close().await;
}

#[tokio::test]
async fn order_is_revived_only_if_its_stock_was_returned_and_is_still_available() {
    let world = world_accepting_late_payments("in-stock unreserved too-little negative-line").await;
    arrange(&world, TIMED_OUT).await;
    // A shop's own table may have a negative line, which frees no stock for the other lines.
    let rows = "
        alter table order_items drop constraint order_items_pkey, drop constraint order_items_quantity_check;
        insert into inventory values ('in-stock', 2), ('unreserved', 2), ('too-little', 1), ('negative-line', 1);
        insert into order_items select id, id, 2 from orders;
        insert into order_items values ('negative-line', 'negative-line', -1);
        insert into unreserved_orders (order_id) values ('unreserved')";
    arrange(&world, rows).await;

    let revived = "select unnest(overdue_lock_revivals(array_agg(id), array_agg(id), array_agg(now()))) from orders";
    assert_rows(&world, revived, &["in-stock"]).await;
    world.close().await;
}
