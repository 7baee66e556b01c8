//! `large_indexes.sql`: building indexes after a migration.

use database::{LARGE_INDEXES, build_large_indexes};
use sqlx::{Connection, PgConnection};
use tests::World;

use crate::rows::{insert_orders, query_strings};

async fn connect(world: &World) -> PgConnection {
    PgConnection::connect(&world.database_url).await.unwrap()
}

async fn builds(connection: &mut PgConnection) -> bool {
    !build_large_indexes(connection).await.unwrap().is_empty()
}

/// Returns the names of the valid indexes of ended orders.
async fn valid_indexes(world: &World) -> Vec<String> {
    let valid = "
        select indexrelid::regclass from pg_index
        where indisvalid and pg_get_expr(indpred, indrelid) like '%pending%IS FALSE%'";
    query_strings(world, valid).await
}

#[tokio::test]
async fn built_indexes_equal_those_of_the_migrations() {
    let world = World::without_broker().await;
    let definitions = "select indexdef from pg_indexes where schemaname = current_schema";
    let migrated = query_strings(&world, definitions).await;

    let names = LARGE_INDEXES.map(|index| index.name());
    world.execute(&format!("drop index {}", names.join(", "))).await;

    assert_eq!(build_large_indexes(&mut connect(&world).await).await.unwrap(), names);
    assert_eq!(query_strings(&world, definitions).await, migrated);
    world.close().await;
}

#[tokio::test]
async fn the_index_is_built_if_it_is_missing_or_its_build_has_failed() {
    let world = World::without_broker().await;
    let mut connection = connect(&world).await;

    assert!(!builds(&mut connection).await, "the index exists");

    world.execute("drop index orders_ended_by_deadline").await;
    assert!(builds(&mut connection).await, "the index is missing");

    // A concurrent build that fails leaves an invalid index behind.
    world.execute("drop index orders_ended_by_deadline").await;
    insert_orders(&world, "first second", "closed", "-1 minute").await;
    let failing = sqlx::raw_sql("create unique index concurrently orders_ended_by_deadline on orders (status)");
    failing.execute(&mut connection).await.unwrap_err();
    assert!(builds(&mut connection).await, "the index is invalid");
    assert_eq!(valid_indexes(&world).await, ["orders_ended_by_deadline"]);
    world.close().await;
}

#[tokio::test]
async fn table_of_another_owner_gets_no_index() {
    let world = World::without_broker().await;
    let mut connection = connect(&world).await;

    world.execute("drop index orders_ended_by_deadline").await;
    sqlx::raw_sql("set role pg_read_all_data")
        .execute(&mut connection)
        .await
        .unwrap();

    assert!(!builds(&mut connection).await);
    assert!(valid_indexes(&world).await.is_empty());
    world.close().await;
}

#[tokio::test]
async fn view_gets_no_index() {
    let world = World::without_broker().await;
    let mut connection = connect(&world).await;

    world.execute("drop index orders_ended_by_deadline").await;
    world
        .execute("alter table orders rename to shop_orders; create view orders as select * from shop_orders")
        .await;

    assert!(!builds(&mut connection).await);
    assert!(valid_indexes(&world).await.is_empty());
    world.close().await;
}

#[tokio::test]
async fn a_partition_that_inherits_the_index_gets_no_second_one() {
    let world = World::without_broker().await;
    let mut connection = connect(&world).await;

    let statements = "
        drop table orders cascade;
        create table orders (id text, status text, payment_deadline timestamptz, transaction_id text)
            partition by hash (id);
        create table early partition of orders for values with (modulus 2, remainder 0)";
    world.execute(statements).await;

    assert!(builds(&mut connection).await);
    assert_eq!(
        valid_indexes(&world).await,
        ["early_ended_by_deadline", "orders_ended_by_deadline"]
    );

    world
        .execute("create table late partition of orders for values with (modulus 2, remainder 1)")
        .await;
    assert!(!builds(&mut connection).await);
    assert_eq!(valid_indexes(&world).await.len(), 3);
    world.close().await;
}
