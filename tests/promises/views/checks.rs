//! The checks of views and their triggers in `overdue doctor` and the dry run report.

use database::Purpose;
use tests::{DatabaseRoles, WatchReport, World};

use super::{ASSIGN_ORDER, set_trigger, shop_with_views};

async fn report(world: &World) -> WatchReport {
    let mut command = world.command(&["watch"]);
    command.env_remove("OVERDUE_AMQP_URL");
    WatchReport::of(command).await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_watch_finds_a_failing_trigger_of_the_shop_and_changes_nothing() {
    let world = shop_with_views().await;
    let trigger = "
        create table shop.history (sku text);
        create function shop.record() returns trigger language plpgsql as $$ begin
            insert into history values (new.sku_id); return null; end $$;
        create constraint trigger record after update on shop.inventory initially deferred
            for each row execute function shop.record()";
    world.execute(trigger).await;
    assert!(world.run_cli(&["watch", "start"]).await.status.success());
    let before = world.table_digests().await;

    let blockers = report(&world).await.blockers();
    assert!(blockers.contains("shop.record()"), "{blockers}");
    assert!(blockers.contains("search_path"), "{blockers}");

    world
        .execute("alter function shop.record() set search_path = shop, pg_temp")
        .await;
    let report = report(&world).await;
    let verified = report.0["verified"].to_string();
    let not_verified = report.0["not_verified"].to_string();
    assert!(
        verified.contains("ended the order A and moved its items"),
        "{report:#?}"
    );
    assert!(not_verified.contains("stock on hand"), "{report:#?}");
    assert_eq!(world.table_digests().await, before);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn trial_close_detects_triggers_that_discard_changes() {
    let world = shop_with_views().await;
    let client = world.client(1, Purpose::Shop);
    let first_problem = async || {
        doctor::database_setup::try_closing(&client)
            .await
            .unwrap()
            .failed
            .remove(0)
            .problem
    };

    set_trigger(&world, "orders", "status = old.status").await;
    assert!(first_problem().await.contains("discards the change"));

    set_trigger(&world, "orders", ASSIGN_ORDER).await;
    set_trigger(&world, "inventory", "reserved = new.reserved").await;
    assert!(first_problem().await.contains("did not move its quantity of \"tea\""));
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_close_that_cannot_be_tried_is_not_verified() {
    let world = shop_with_views().await;
    world
        .execute("alter function write_orders security definer; alter function write_inventory security definer")
        .await;
    let roles = DatabaseRoles::create(&world).await;
    let assert_not_verified = async |role: &str, reason: &str| {
        let evidence = doctor::database_setup::try_closing(&roles.client(role, Purpose::Shop))
            .await
            .unwrap();
        assert!(evidence.failed.is_empty(), "{evidence:?}");
        assert!(format!("{:?}", evidence.not_verified).contains(reason), "{evidence:?}");
    };

    assert_not_verified("operator", "cannot update").await;
    assert_not_verified("console", "cannot update").await;

    let mut checkout = world.pool.begin().await.unwrap();
    sqlx::query("select from shop.inventory for update")
        .execute(&mut *checkout)
        .await
        .unwrap();
    assert_not_verified("worker", "rows are locked").await;
    checkout.rollback().await.unwrap();

    world.execute("delete from order_items").await;
    assert_not_verified("worker", "has stock to return").await;

    world.execute("delete from shop.orders").await;
    assert_not_verified("worker", "no order is pending").await;

    roles.drop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn incompatible_stock_model_gets_the_advice_to_use_a_shop_file() {
    let world = shop_with_views().await;
    let client = world.client(1, Purpose::Shop);
    assert_eq!(
        doctor::database_setup::view_assumptions(&client).await.unwrap().failed,
        []
    );

    // The order is paid, but its stock stays reserved.
    world.execute("update shop.orders set status = 'paid'").await;
    let evidence = doctor::database_setup::view_assumptions(&client).await.unwrap();
    assert!(
        evidence.failed[0].advice.contains("docs/reference/shop-file.md"),
        "{evidence:?}"
    );
    assert!(
        evidence
            .not_verified
            .iter()
            .any(|finding| finding.object == "orders.paid_at"),
        "{evidence:?}"
    );

    let computed = "
        drop view inventory;
        create view inventory as select sku_id, available - reserved as available, reserved from shop.inventory";
    world.execute(computed).await;
    let advice = doctor::database_setup::view_findings(&client)
        .await
        .unwrap()
        .remove(0)
        .advice;
    assert!(advice.contains("docs/reference/shop-file.md"), "{advice}");
    assert!(!advice.contains("plain column"), "{advice}");
    world.close().await;
}
