//! Runs the SQL examples for triggers and migrations in `docs/reference/own-tables.md`.

use tests::World;
use tests::manual::{code_blocks, section};

#[tokio::test(flavor = "multi_thread")]
async fn documented_triggers_return_stock_after_the_documented_migration() {
    let blocks = |heading| code_blocks(&section("docs/reference/own-tables.md", heading), "sql");
    let example = blocks("Example");
    let [shop_tables, overdue_setup, first_order, ..] = example.as_slice() else {
        panic!("the example has fewer than three SQL blocks")
    };

    let mut world = World::without_broker().await;
    world.execute("drop schema public cascade; create schema public").await;
    world.execute(shop_tables).await;

    world.database_url = world.database_url_in("timeouts");
    assert!(world.run_cli(&["migrate"]).await.status.success());

    // `concurrently` is not allowed in a batch of statements.
    let overdue_setup = overdue_setup.replace(" concurrently", "");
    world.execute(&format!("{overdue_setup} {first_order}")).await;

    let own_trigger = "
        create table history (sku text);
        create function record_stock_change() returns trigger language plpgsql as $$ begin
            insert into history values (new.sku); return null; end $$;
        create constraint trigger record after update on stock initially deferred
            for each row execute function record_stock_change()";
    world.execute(own_trigger).await;

    for heading in ["Stock triggers", "Your own triggers", "Migrate your tables"] {
        world.execute(&blocks(heading)[0]).await;
    }

    let cancelled = world.run_cli(&["order", "cancel", "1"]).await;

    assert!(cancelled.status.success(), "{cancelled:?}");
    let returned_and_recorded = "select count(*) from stock, history where available = 10 and reserved = 0";
    assert_eq!(world.query_i64(returned_and_recorded).await, 1);
    world.close().await;
}
