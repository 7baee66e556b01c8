//! Order events include the order's items, whether Overdue or the shop writes them.

use std::time::Duration;

use serde_json::{Value, json};
use sqlx::{Connection as _, PgConnection};
use store::orders::Actor;
use tests::manual::{code_blocks, section};
use tests::{DatabaseRoles, World};

use crate::events::{assert_message, asyncapi_document, subscribe_to_events, take_events};
use crate::own_tables::{insert_shop_order, world_with_shop_tables};

/// Returns the data of the outbox events of this type, including those inside batch rows.
pub(crate) async fn outbox_events(world: &World, event: &str) -> Vec<Value> {
    let query = "
        select data::text from (
            select id, event, data from outbox
            union all
            select id, e ->> 'event', e -> 'data' from outbox, json_array_elements(data) e where event = 'batch'
        ) events where event = $1 order by data ->> 'order_id', id";
    let rows: Vec<String> = sqlx::query_scalar(query)
        .bind(event)
        .fetch_all(&world.pool)
        .await
        .unwrap();

    rows.iter().map(|text| serde_json::from_str(text).unwrap()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn closed_and_paid_events_list_their_items_as_documented() {
    let world = World::new().await;
    let unusual_sku = "茶 \"250\\g\"\n";
    let amqp = world.amqp_client().await;
    subscribe_to_events(&amqp).await;
    for sku in ["tea", unusual_sku] {
        world.add_stock(sku, 10).await;
    }
    let items = [("tea", 2), (unusual_sku, 1)];
    let hour = Duration::from_hours(1);

    // Overdue closes one order and marks another as paid.
    let closed = world.create_overdue(&world.new_order(&items, hour)).await;
    world
        .direct_close()
        .close_due(&[closed.id], &Actor::on_timeout("test"), None)
        .await
        .unwrap();
    let paid = world.create_order_with_items(&items, hour).await;
    world.pay(&paid.id, Some("cash")).await.unwrap();

    // The shop writes the event of a third order, with the SQL from the manual.
    world
        .execute(
            "insert into orders (id, status, amount_minor, currency, payment_deadline, paid_at, transaction_id)
             values ('842317', 'paid', 1999, 'CNY', now(), now(), '4200');
             insert into order_items select '842317', sku_id, quantity from order_items where order_id = 'o-0'",
        )
        .await;
    world
        .execute(
            &code_blocks(
                &section("docs/reference/contract.md", "Who publishes `order.paid`"),
                "sql",
            )[0],
        )
        .await;

    let relay = world.start_relay();
    for (kind, event) in take_events(&amqp, 3).await {
        let items = json!([{ "sku": "tea", "quantity": 2 }, { "sku": unusual_sku, "quantity": 1 }]);
        assert_eq!(event["data"]["items"], items, "{event}");

        let (message, revived) = if kind == "order.paid" {
            ("OrderPaid", json!(false))
        } else {
            ("OrderClosed", json!(null))
        };
        assert_eq!(event["data"]["revived"], revived);
        assert_message(&asyncapi_document(), message, "payload", &event);
    }

    relay.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_who_may_not_read_items_writes_events_without_them() {
    let world = World::without_broker().await;
    world.add_stock("tea", 10).await;
    world.create_order("tea", Duration::from_hours(1)).await;
    let roles = DatabaseRoles::create(&world).await;

    for (role, items) in [("webhooks", "null"), ("console", r#"[{"sku":"tea","quantity":1}]"#)] {
        let mut connection = PgConnection::connect(&roles.url(role)).await.unwrap();
        sqlx::query("set search_path = ''")
            .execute(&mut connection)
            .await
            .unwrap();

        let query = "select (data -> 'items')::text
                     from public.overdue_event('order.paid', 'o-0', 'id', now(), null, 1, 'CNY')";
        let actual: String = sqlx::query_scalar(query).fetch_one(&mut connection).await.unwrap();
        assert_eq!(actual, items);
    }

    roles.drop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn oversized_item_lists_are_null_and_outbox_rows_stay_below_one_mebibyte() {
    let world = World::without_broker().await;
    // 99 orders with 600 items (just under the limit of 32 KiB), and one with 700 (above it).
    world
        .execute(
            "insert into inventory select lpad(n::text, 30, '0'), 0, 100 from generate_series(1, 700) n;
             insert into orders (id, amount_minor, currency, payment_deadline)
                 select 'big-' || n, 1, 'CNY', now() - interval '1 second' from generate_series(100, 199) n;
             insert into order_items
                 select o.id, s.sku_id, 1 from orders o, inventory s where s.sku_id::int <= 600 or o.id = 'big-199'",
        )
        .await;

    let store = world.direct_close();
    let mut batch_size = 100_i64;
    // On a busy machine, the batch may exceed the time limit of a call. A worker then splits it, too.
    tests::eventually("the orders are closed", async || {
        let query = "select id from orders where status = 'pending' order by id limit $1";
        let pending: Vec<String> = sqlx::query_scalar(query)
            .bind(batch_size)
            .fetch_all(&world.pool)
            .await
            .unwrap();
        let ids: Vec<order::OrderId> = pending.iter().map(|id| id.parse().unwrap()).collect();
        if store.close_due(&ids, &Actor::on_timeout("test"), None).await.is_err() {
            batch_size = (batch_size / 2).max(1);
        }

        let still_pending = "select count(*) from orders where status = 'pending'";
        world.query_i64(still_pending).await == 0
    })
    .await;

    let events = outbox_events(&world, "order.closed").await;
    let counts: Vec<Option<usize>> = events
        .iter()
        .map(|data| data["items"].as_array().map(Vec::len))
        .collect();
    assert_eq!(counts, [vec![Some(600); 99], vec![None]].concat());

    let largest_row = "select max(octet_length(data::text))::bigint from outbox";
    assert!(world.query_i64(largest_row).await < 1024 * 1024);

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn items_behind_views_are_found_by_their_index() {
    let world = world_with_shop_tables(r#"varchar(40) collate "und-x-icu""#).await;
    world
        .execute(
            "insert into shop.items select no, 'tea', 1 from shop.orders; analyze shop.items;
             create or replace view order_items as
                 select order_no::text as order_id, sku as sku_id, quantity, 7 as id from shop.items",
        )
        .await;
    let closed = insert_shop_order(&world, "1", -1).await;
    let paid = insert_shop_order(&world, "2", 3600).await;

    let client = world.client(1, database::Purpose::Settle);
    let store = store::orders::PostgresStore::with_time_limit(client.clone(), world.statement_timeout);
    let close = async {
        store::orders::DirectClose::close_due(&store, &[closed], &Actor::on_timeout("test"), None)
            .await
            .unwrap()
    };
    let reads = tests::read_by(&client, "items", close).await;
    assert!(reads.total() < 100, "{reads:?}");

    world.pay(&paid, None).await.unwrap();
    for event in ["order.closed", "order.paid"] {
        assert_eq!(
            outbox_events(&world, event).await[0]["items"],
            json!([{ "sku": "tea", "quantity": 1 }])
        );
    }

    world.close().await;
}
