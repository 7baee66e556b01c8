//! The only test of this program that uses the pool, so that no other takes its spare database.

use sqlx::{Connection as _, PgConnection};

use crate::World;

const DATABASE_ID: &str = "select oid::bigint from pg_database where datname = current_database()";

/// Changes that emptying the tables does not undo.
const LASTING_CHANGES: [&str; 12] = [
    "alter table orders add column note text",
    "alter table orders disable trigger all",
    "alter table orders enable row level security",
    "alter table orders rename to old_orders",
    "alter sequence outbox_id_seq increment 2",
    "create function answer() returns int return 42",
    "drop table order_trail",
    "grant select on orders to public",
    "update overdue_migrations set success = false",
    "analyze orders",
    "alter database $name set timezone = 'Asia/Tokyo'",
    "revoke connect on database $name from public",
];

#[tokio::test]
async fn a_database_is_reused_only_if_it_is_clean_again() {
    rows_sessions_and_added_schemas_are_removed().await;

    for change in LASTING_CHANGES {
        let world = World::without_broker().await;
        let id = world.query_i64(DATABASE_ID).await;
        world.execute(&change.replace("$name", &world.vhost)).await;
        world.close().await;

        let next = World::without_broker().await;
        assert_ne!(next.query_i64(DATABASE_ID).await, id, "{change}");
        next.close().await;
    }
}

async fn rows_sessions_and_added_schemas_are_removed() {
    let world = World::without_broker().await;
    let id = world.query_i64(DATABASE_ID).await;
    let old_url = world.database_url.clone();

    world.add_stock("tea", 5).await;
    world.overdue_order("tea").await;
    world.execute("create schema shop; create table shop.carts ()").await;
    world.execute("analyze pg_class").await;
    let mut old_session = PgConnection::connect(&old_url).await.unwrap();
    world.close().await;

    assert!(old_session.ping().await.is_err());
    assert!(PgConnection::connect(&old_url).await.is_err());

    let next = World::without_broker().await;
    assert_eq!(next.query_i64(DATABASE_ID).await, id);
    for remains in [
        "pg_stat_user_tables where n_tup_ins > 0",
        "orders",
        "inventory",
        "order_log",
        "pg_namespace where nspname = 'shop'",
        "pg_sequences where last_value is not null",
    ] {
        let count = next.query_i64(&format!("select count(*) from {remains}")).await;
        assert_eq!(count, 0, "{remains}");
    }
    next.close().await;
}
