//! `list_index.sql`: the tables that get the index of ended orders after a migration.

use database::build_list_index;
use sqlx::{Connection, PgConnection};
use tests::World;

use crate::rows::{orders, texts};

async fn connect(world: &World) -> PgConnection {
    PgConnection::connect(&world.database_url).await.unwrap()
}

/// Returns the names of the valid indexes of ended orders.
async fn indexes(world: &World) -> Vec<String> {
    let valid = "select indexrelid::regclass from pg_index
                 where indisvalid and pg_get_expr(indpred, indrelid) like '%pending%IS FALSE%'";
    texts(world, valid).await
}

#[tokio::test]
async fn the_index_is_built_if_it_is_missing_or_its_build_has_failed() {
    let world = World::without_broker().await;
    let mut connection = connect(&world).await;
    assert!(!build_list_index(&mut connection).await.unwrap(), "the index exists");

    world.execute("drop index orders_ended_by_deadline").await;
    assert!(build_list_index(&mut connection).await.unwrap(), "the index is missing");

    world.execute("drop index orders_ended_by_deadline").await;
    orders(&world, "first second", "closed", "-1 minute").await;
    let failing = sqlx::raw_sql("create unique index concurrently orders_ended_by_deadline on orders (status)");
    failing.execute(&mut connection).await.unwrap_err();
    assert!(build_list_index(&mut connection).await.unwrap(), "the index is invalid");
    assert_eq!(indexes(&world).await, ["orders_ended_by_deadline"]);
    world.close().await;
}

#[tokio::test]
async fn views_and_tables_of_other_owners_get_no_index() {
    let world = World::without_broker().await;
    let mut connection = connect(&world).await;
    world.execute("drop index orders_ended_by_deadline").await;
    sqlx::raw_sql("set role pg_read_all_data")
        .execute(&mut connection)
        .await
        .unwrap();
    assert!(
        !build_list_index(&mut connection).await.unwrap(),
        "the table has another owner"
    );

    sqlx::raw_sql("reset role").execute(&mut connection).await.unwrap();
    world
        .execute("alter table orders rename to shop_orders; create view orders as select * from shop_orders")
        .await;
    assert!(
        !build_list_index(&mut connection).await.unwrap(),
        "the orders are a view"
    );
    assert!(indexes(&world).await.is_empty());
    world.close().await;
}

#[tokio::test]
async fn a_partition_that_inherits_the_index_gets_no_second_one() {
    let world = World::without_broker().await;
    let mut connection = connect(&world).await;
    world
        .execute(
            "drop table orders cascade;
             create table orders (id text, status text, payment_deadline timestamptz) partition by hash (id);
             create table early partition of orders for values with (modulus 2, remainder 0)",
        )
        .await;
    assert!(build_list_index(&mut connection).await.unwrap());
    assert_eq!(
        indexes(&world).await,
        ["early_ended_by_deadline", "orders_ended_by_deadline"]
    );

    world
        .execute("create table late partition of orders for values with (modulus 2, remainder 1)")
        .await;
    assert!(!build_list_index(&mut connection).await.unwrap());
    assert_eq!(indexes(&world).await.len(), 3);
    world.close().await;
}
