//! `console/src/queries/orders`: the orders that the console lists.

use console::queries::{ListRequest, PARKED_ORDERS_MAX, list_orders};
use database::{Client, Purpose};
use order::OrderStatus;
use store::orders::order_list::OrderFilter;
use tests::{World, read_by};

use crate::rows::{arrange, insert_orders};

/// Returns the IDs on the first page of a list, by ascending deadline.
async fn first_page(client: &Client, filter: OrderFilter, orders_max: usize) -> Vec<String> {
    let request = ListRequest {
        filter,
        is_latest_first: false,
        after: None,
        orders_max,
    };

    list_orders(client, &request)
        .await
        .unwrap()
        .orders
        .into_iter()
        .map(|order| order.id)
        .collect()
}

/// Parks a message about the orders in this SQL array.
async fn park(world: &World, reason: &str, orders: &str) {
    let insert = format!(
        "insert into parked (reason, orders, routing_key, body, fingerprint, first_at, last_at)
         values ('{reason}', {orders}, 'due', '', uuid_send(gen_random_uuid()), now(), now())"
    );
    arrange(world, &insert).await;
}

#[tokio::test]
async fn list_returns_each_matching_order_once_including_custom_statuses() {
    let world = World::without_broker().await;

    world
        .execute("alter table orders drop constraint orders_status_check")
        .await;

    let statuses = ["shipped", "closed", "pending", "paid", "returned", "cancelled"];
    for (hours, status) in statuses.into_iter().enumerate() {
        insert_orders(&world, status, status, &format!("{hours} hours")).await;
    }

    let client = world.client(1, Purpose::Shop);
    assert_eq!(first_page(&client, OrderFilter::All, 20).await, statuses);

    for status in [OrderStatus::Pending, OrderStatus::Paid] {
        assert_eq!(
            first_page(&client, OrderFilter::Status(status), 20).await,
            [status.as_str()]
        );
    }
    world.close().await;
}

#[tokio::test]
async fn search_for_distinct_statuses_skips_pending_orders_in_a_custom_index() {
    let world = World::without_broker().await;
    let rows = "
        alter table orders drop constraint orders_status_check, set (autovacuum_enabled = false);
        drop index orders_ended_by_deadline, orders_pending_by_deadline;
        create index on orders (status, payment_deadline, id);
        insert into orders (id, status, amount_minor, currency, payment_deadline)
        select status || n, status, 1999, 'CNY', now() + n * interval '1 second'
        from unnest(array['pending', 'shipped']) status, generate_series(1, 1500) n;
        analyze orders";
    arrange(&world, rows).await;

    let client = world.client(1, Purpose::Shop);
    let reads = read_by(&client, "orders", first_page(&client, OrderFilter::All, 5)).await;

    assert!(reads.total() < 500, "without a status before pending: {reads:?}");

    insert_orders(&world, "cancelled", "cancelled", "1 hour").await;
    let reads = read_by(&client, "orders", first_page(&client, OrderFilter::All, 5)).await;
    assert!(reads.total() < 500, "with a status before pending: {reads:?}");
    world.close().await;
}

#[tokio::test]
async fn many_orders_parked_for_one_reason_do_not_hide_other_reasons() {
    let world = World::without_broker().await;

    park(&world, "refused", "array['early']").await;
    let many = format!("array(select 'late-' || n from generate_series(1, {PARKED_ORDERS_MAX}) n)");
    park(&world, "failed", &many).await;

    assert_eq!(
        first_page(&world.client(1, Purpose::Shop), OrderFilter::Parked, 2).await,
        ["early", "late-1"]
    );
    world.close().await;
}

#[tokio::test]
async fn list_of_parked_orders_excludes_timers() {
    let world = World::without_broker().await;
    let rows = "insert into timers (kind, subject, due_at) values ('trial', 'a', now())";
    arrange(&world, rows).await;

    park(&world, "failed", "array['trial:a', 'trial:b', 'coupon:a']").await;

    assert_eq!(
        first_page(&world.client(1, Purpose::Shop), OrderFilter::Parked, 20).await,
        ["coupon:a", "trial:b"]
    );
    world.close().await;
}
