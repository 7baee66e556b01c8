//! `deleted_stock.sql`: releasing reserved stock after a shop deletes order items.
//!
//! Triggers queue the stock in `freed_stock`, minus any that the shop returns itself in the same transaction. They
//! track those returns as notes in the setting `overdue.returned_stock`, which is limited to 20,000 bytes.

use sqlx::{AssertSqlSafe, raw_sql};
use tests::World;

use crate::rows::{arrange, assert_table, insert_orders};

/// Inserts pending orders, each with two reserved pieces of a SKU that has the order's ID. As in a shop's own table,
/// further lines may repeat a SKU and have a negative quantity.
async fn insert_orders_with_reserved_stock(world: &World, ids: &str) {
    insert_orders(world, ids, "pending", "1 hour").await;
    let rows = "
        alter table order_items drop constraint order_items_pkey, drop constraint order_items_quantity_check;
        insert into inventory select id, 0, 2 from orders;
        insert into order_items select id, id, 2 from orders";
    arrange(world, rows).await;
}

/// Runs statements and their deferred triggers, and returns the result of `query` just before the commit.
async fn query_before_commit(world: &World, statements: &str, query: &'static str) -> i64 {
    let mut transaction = world.pool.begin().await.unwrap();
    let statements = format!("{statements}; set constraints all immediate");
    raw_sql(AssertSqlSafe(statements))
        .execute(&mut *transaction)
        .await
        .unwrap();

    let number = sqlx::query_scalar(query).fetch_one(&mut *transaction).await.unwrap();
    transaction.commit().await.unwrap();
    number
}

/// Asserts the rows of `freed_stock`, as `[SKU, quantity]`.
async fn assert_freed(world: &World, expected: &[[&str; 2]]) {
    assert_table(world, "select sku_id, quantity from freed_stock", expected).await;
}

#[tokio::test]
async fn deleted_items_free_only_the_stock_that_was_reserved_for_them() {
    let world = World::without_broker().await;
    insert_orders_with_reserved_stock(&world, "reserved negative-line unreserved cancelled").await;
    let rows = "
        insert into order_items values ('negative-line', 'negative-line', -1);
        insert into unreserved_orders (order_id, is_due) values ('unreserved', false);
        update orders set status = 'cancelled' where id = 'cancelled'";
    arrange(&world, rows).await;

    world.execute("delete from order_items").await;

    assert_freed(&world, &[["negative-line", "2"], ["reserved", "2"]]).await;
    world.close().await;
}

#[tokio::test]
async fn items_that_are_inserted_again_keep_their_stock_while_the_order_is_pending() {
    let world = World::without_broker().await;
    insert_orders_with_reserved_stock(&world, "same fewer other-sku negative-line cancelled").await;

    let statements = "
        begin;
        delete from order_items;
        insert into order_items values ('same', 'same', 2), ('fewer', 'fewer', 1), ('other-sku', 'same', 2),
            ('negative-line', 'negative-line', 2),
            ('negative-line', 'negative-line', -1),
            ('cancelled', 'cancelled', 2);
        update orders set status = 'cancelled' where id = 'cancelled';
        commit";
    world.execute(statements).await;

    assert_freed(&world, &[["cancelled", "2"], ["fewer", "1"], ["other-sku", "2"]]).await;
    world.close().await;
}

#[tokio::test]
async fn freed_stock_is_updated_only_if_the_shop_returned_part_of_it() {
    let world = World::without_broker().await;
    insert_orders_with_reserved_stock(&world, "kept partly returned").await;

    let delete = "
        delete from order_items;
        update inventory set available = 1, reserved = 1 where sku_id = 'partly';
        update inventory set available = 2, reserved = 0 where sku_id = 'returned'";
    let rewritten = "select pg_stat_get_xact_tuples_updated('freed_stock'::regclass)";
    assert_eq!(query_before_commit(&world, delete, rewritten).await, 1);
    assert_freed(&world, &[["kept", "2"], ["partly", "1"]]).await;
    world.close().await;
}

#[tokio::test]
async fn returning_many_skus_frees_none_twice_and_keeps_the_notes_bounded() {
    let world = World::without_broker().await;
    insert_orders(&world, "large", "pending", "1 hour").await;
    let rows = "
        insert into inventory select lpad(n::text, 200, '0'), 0, 1 from generate_series(1, 150) n;
        insert into order_items select 'large', sku_id, 1 from inventory";
    arrange(&world, rows).await;

    let delete = "delete from order_items; update inventory set available = 1, reserved = 0";
    let size = "select octet_length(current_setting('overdue.returned_stock'))::bigint";
    let bytes = query_before_commit(&world, delete, size).await;

    assert!(
        bytes < 20_300,
        "the notes have {bytes} bytes, which is more than one SKU beyond their limit"
    );
    assert_eq!(world.query_i64("select count(*) from freed_stock").await, 0);
    world.close().await;
}

#[tokio::test]
async fn needed_stock_counts_only_pending_orders_with_a_reservation() {
    let world = World::without_broker().await;
    insert_orders_with_reserved_stock(&world, "reserved negative-line unreserved cancelled not-requested").await;
    let rows = "
        insert into order_items values ('negative-line', 'negative-line', -1);
        insert into unreserved_orders (order_id, is_due) values ('unreserved', false);
        update orders set status = 'cancelled' where id = 'cancelled'";
    arrange(&world, rows).await;

    let needed = "select sku_id, quantity from overdue_needed('{reserved, negative-line, unreserved, cancelled}')";
    assert_table(&world, needed, &[["negative-line", "2"], ["reserved", "2"]]).await;
    world.close().await;
}

/// Inserts a pending order with 1,000 reserved units of each of `count` SKUs. The note of a returned SKU takes 210
/// bytes, so the 96th note crosses the limit of 20,000 bytes.
async fn reserve_long_skus(world: &World, count: u32) {
    insert_orders(world, "large", "pending", "1 hour").await;

    let insert = format!(
        "insert into inventory select lpad(n::text, 200, '0'), 0, 1000 from generate_series(1, {count}) n;
         insert into order_items select 'large', sku_id, 1000 from inventory"
    );
    arrange(world, &insert).await;
}

#[tokio::test]
async fn returned_stock_is_not_freed_when_the_notes_shrink_below_their_limit() {
    let world = World::without_broker().await;

    reserve_long_skus(&world, 150).await;

    // At the commit, each processed note shrinks from `1000` to `0`.
    world
        .execute("delete from order_items; update inventory set available = 1000, reserved = 0")
        .await;

    assert_eq!(world.query_i64("select count(*) from freed_stock").await, 0);
    world.close().await;
}

#[tokio::test]
async fn unreturned_stock_is_freed_when_complete_notes_exceed_their_limit() {
    let world = World::without_broker().await;

    reserve_long_skus(&world, 97).await;

    let delete_one_and_return_the_others = "
        delete from order_items where sku_id::int = 1;
        update inventory set available = 1000, reserved = 0 where sku_id::int > 1";
    world.execute(delete_one_and_return_the_others).await;

    assert_eq!(world.query_i64("select count(*) from freed_stock").await, 1);
    world.close().await;
}
