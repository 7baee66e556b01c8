//! `connector-postgres/src/catalog/*.sql`: the definitions of a shop's tables, as the PostgreSQL driver reads them.

use tests::{World, read};

use crate::rows::{assert_rows, assert_table};

/// Returns a query of the driver as a subquery about one table.
fn catalog_query(file: &str, table: &str) -> String {
    let query = read(&format!("crates/existing-shops/connector-postgres/src/catalog/{file}"));
    format!(
        "(with target as (select *, 'public' as nspname from pg_class where relname = '{table}'),
               shop_tables as (select *, null as qualifier from target)
          {query}) catalog"
    )
}

async fn world_with(definitions: &str) -> World {
    let world = World::without_broker().await;
    world.execute(definitions).await;
    world
}

#[tokio::test]
async fn columns_exclude_system_and_dropped_columns_and_show_the_primary_key() {
    let table = "
        create table notes (id int primary key, code text unique, dropped int);
        alter table notes drop dropped";
    let world = world_with(table).await;

    let columns = catalog_query("columns.sql", "notes");
    assert_rows(&world, &format!("select name from {columns}"), &["code", "id"]).await;

    let all_columns = catalog_query("all_columns.sql", "notes");
    let keys = format!("select column_name, is_primary_key from {all_columns}");
    assert_table(&world, &keys, &[["code", "false"], ["id", "true"]]).await;
    world.close().await;
}

#[tokio::test]
async fn generated_ids_are_serial_numbers_and_unique_uuids_that_are_no_foreign_key() {
    let table = "
        create table notes (
            serial_id serial primary key,
            parent_id serial references notes,
            unique_uuid uuid unique default gen_random_uuid(),
            indexed_uuid uuid default gen_random_uuid());
        create index on notes (indexed_uuid)";
    let world = world_with(table).await;

    let columns = catalog_query("columns.sql", "notes");
    let generated = format!("select name from {columns} where is_generated_id");

    assert_rows(&world, &generated, &["serial_id", "unique_uuid"]).await;
    world.close().await;
}

#[tokio::test]
async fn an_index_lists_the_columns_that_decide_its_uniqueness_unless_it_has_an_expression() {
    let table = "
        create table notes (code int, is_active boolean, title text);
        create unique index covering on notes (code) include (title);
        create unique index expression on notes (code, lower(title));
        create unique index partial on notes (code) where is_active";
    let world = world_with(table).await;

    let indexes = catalog_query("indexes.sql", "notes");

    let expected = [
        ["covering", "code"],
        ["expression", "null"],
        ["partial", "code"],
        ["partial", "is_active"],
    ];
    assert_table(&world, &format!("select id::regclass, name from {indexes}"), &expected).await;
    world.close().await;
}

#[tokio::test]
async fn a_foreign_key_cascades_only_the_change_for_which_it_has_an_action() {
    let tables = "
        create table on_delete (id text references orders on delete cascade);
        create table on_update (id text references orders on update set null)";
    let world = world_with(tables).await;

    for (table, expected) in [("on_delete", ["true", "false"]), ("on_update", ["false", "true"])] {
        let properties = catalog_query("table.sql", table);
        let query = format!("select cascades_deletes, cascades_updates from {properties}");
        assert_table(&world, &query, &[expected]).await;
    }
    world.close().await;
}

#[tokio::test]
async fn a_disabled_trigger_does_not_count() {
    let table = "
        create table notes (id int);
        create trigger hook before update on notes for each row execute function suppress_redundant_updates_trigger()";
    let world = world_with(table).await;
    let has_triggers = format!("select has_triggers from {}", catalog_query("table.sql", "notes"));
    assert_rows(&world, &has_triggers, &["true"]).await;

    world.execute("alter table notes disable trigger hook").await;

    assert_rows(&world, &has_triggers, &["false"]).await;
    world.close().await;
}

#[tokio::test]
async fn the_size_of_a_table_includes_only_its_own_partitions() {
    let tables = "
        create table notes (id int) partition by list (id);
        create table all_notes partition of notes default;
        insert into notes select generate_series(1, 10);
        create table unrelated as select generate_series(1, 1000);
        analyze notes, unrelated";
    let world = world_with(tables).await;

    let statistics = catalog_query("statistics.sql", "notes");
    let size = world.query_i64(&format!("select size::bigint from {statistics}")).await;

    // PostgreSQL counts rows twice if their insert is reported after `analyze`.
    assert!((10..=20).contains(&size), "{size}");
    world.close().await;
}

#[tokio::test]
async fn grants_for_inserts_cover_only_the_tables_own_sequences() {
    let world = world_with("create table notes (id serial); create table unrelated (id serial)").await;

    let grants = catalog_query("grants.sql", "notes")
        .replace("{privileges}", "'insert'")
        .replace("{inserts}", "true");
    let without_user = format!("select split_part(format, ' to ', 1) from {grants}");

    let expected = [
        "grant insert on public.notes",
        "grant usage on sequence public.notes_id_seq",
    ];
    assert_rows(&world, &without_user, &expected).await;
    world.close().await;
}
