//! The recipes of `docs/own-tables.md` for triggers and migrations, as they are printed.

use tests::World;
use tests::manual::{code_blocks, section};

#[tokio::test(flavor = "multi_thread")]
async fn stock_returns_through_the_trigger_of_the_manual_after_a_migration() {
    let blocks = |heading| code_blocks(&section("docs/own-tables.md", heading), "sql");
    let example = blocks("Example");
    let mut world = World::without_broker().await;
    world
        .execute(&format!(
            "drop schema public cascade; create schema public; {}",
            example[0]
        ))
        .await;
    world.database_url = world.database_url_in("timeouts");
    assert!(world.run_cli(&["migrate"]).await.status.success());
    world
        .execute(&format!("{} {}", example[1].replace(" concurrently", ""), example[2]))
        .await;

    let own_trigger = "create table history (sku text);
        create function record_stock_change() returns trigger language plpgsql as $$ begin
            insert into history values (new.sku); return null; end $$;
        create constraint trigger record after update on stock initially deferred for each row execute function record_stock_change()";
    world.execute(own_trigger).await;
    for heading in ["Stock triggers", "Your own triggers", "Migrate your tables"] {
        world.execute(&blocks(heading)[0]).await;
    }

    let cancelled = world.run_cli(&["order", "cancel", "1"]).await;
    assert!(cancelled.status.success(), "{cancelled:?}");
    assert_eq!(
        world
            .query_i64("select count(*) from stock, history where available = 10 and reserved = 0")
            .await,
        1
    );
    world.close().await;
}
