//! Which changes a comparison reports as differences, and which it treats as equal.

use connector::Agreement;
use tests::World;

use super::{OWN_CLOSE, commit, compare, compare_with, describe_changes, not_verified, open_small_shop};
use crate::small_shop::{ITEMS, RESTOCK, step};
use crate::support::orders::id;

#[tokio::test(flavor = "multi_thread")]
async fn changes_in_unmentioned_tables_of_any_shape_are_found() {
    let world = World::without_broker().await;
    let shop = open_small_shop(&world).await;
    shop.execute(
        "create table `key less` (note text);
         insert into `key less` values ('twice'), ('twice');
         create table mixed (
             a varchar(9) collate latin1_bin, b binary(2), note text collate utf8mb4_bin, primary key (a, b));
         insert into mixed values ('x', x'ff00', null);
         create table no_snapshot (id int primary key, n int) engine = MyISAM;
         insert into no_snapshot values (1, 5)",
    )
    .await;

    let other_changes = "
        update customers set points = 30;
        delete from `key less` limit 1;
        update mixed set note = '茶';
        update no_snapshot set n = 4";
    let comparison = compare(&shop, &format!("{OWN_CLOSE}; {other_changes}")).await;

    assert_eq!(comparison.result, Agreement::Different);
    assert_eq!(
        describe_changes(&comparison.diff.only_shop),
        [
            "customers.points 0 -> 30",
            "key less.note twice",
            "mixed.note null -> 茶",
            "no_snapshot.n 5 -> 4"
        ]
    );
    assert_eq!(
        comparison.diff.hints[0],
        "update `customers` set `points` = `points` + 30 where `id` = 1"
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn stock_that_the_shop_does_not_return_is_a_change_of_the_file_only() {
    let world = World::without_broker().await;
    let shop = open_small_shop(&world).await;

    let comparison = compare(&shop, "update orders set status = 2 where id = 9").await;

    assert_eq!(comparison.result, Agreement::Different);
    assert_eq!(describe_changes(&comparison.diff.both), ["orders.status 0 -> 2"]);
    assert_eq!(
        describe_changes(&comparison.diff.only_file),
        ["skus.stock 100 -> 102", "skus.worth 200 -> 204"]
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn changes_by_visible_and_hidden_triggers_count_for_both() {
    let world = World::without_broker().await;
    let shop = open_small_shop(&world).await;
    shop.execute(
        "grant update on mall.* to clerk;
         create trigger logged after update on skus for each row insert into ledger (note) values (new.stock)",
    )
    .await;

    // `root` can see the trigger, but `clerk` cannot.
    for url in [shop.url(), shop.clerk_url()] {
        shop.reopen_orders().await;
        let comparison = compare_with(&*shop.connector_at(&url), &[id("9")], async |_| {
            commit(&shop, OWN_CLOSE).await
        })
        .await;

        assert_eq!(comparison.result, Agreement::Same, "{comparison:#?}");
        assert!(
            describe_changes(&comparison.diff.both).contains(&"ledger.note 102".to_owned()),
            "{comparison:#?}"
        );
    }
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn generated_ids_times_and_serial_numbers_are_not_differences() {
    let world = World::without_broker().await;
    let shop = open_small_shop(&world).await;
    shop.execute("alter table ledger add at int; alter table coupons add ledger_id int")
        .await;
    let log = "insert into ledger (order_id, note, at) values (:order_id, uuid(), unix_timestamp())";
    let link = "update coupons set ledger_id = last_insert_id() where id = :item";
    shop.set_steps(&step(ITEMS, &[RESTOCK, log, link]));

    let own_log = "insert into ledger (order_id, note, at) values (9, 'SN202601051000123', unix_timestamp() + 2);
                   update coupons set ledger_id = last_insert_id() where id = 1";
    let comparison = compare(&shop, &format!("{OWN_CLOSE}; {own_log}")).await;

    assert_eq!(comparison.result, Agreement::Same, "{comparison:#?}");
    assert!(
        not_verified(&comparison).contains("ledger.note: both write a generated value"),
        "{comparison:#?}"
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_declared_tables_and_columns_are_ignored() {
    let world = World::without_broker().await;
    let shop = open_small_shop(&world).await;
    shop.set_steps(&(step(ITEMS, &[RESTOCK]) + "[compare]\nignore = ['Ledger', 'skus.sold', 'coupons.order_id']"));

    let other_changes = "
        insert into ledger () values ();
        update skus set sold = -2 where id = 1;
        update coupons set used = 0 where id = 1";
    let comparison = compare(&shop, &format!("{OWN_CLOSE}; {other_changes}")).await;

    assert_eq!(describe_changes(&comparison.diff.ignored), ["skus.sold 0 -> -2"]);
    assert_eq!(describe_changes(&comparison.diff.only_shop), ["coupons.used 1 -> 0"]);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn steps_that_the_order_does_not_exercise_are_listed_as_not_verified() {
    let world = World::without_broker().await;
    let shop = open_small_shop(&world).await;
    let unused = step(
        &format!("{ITEMS} and quantity > 9"),
        &["update skus set sold = 1 where id = :sku"],
    );
    shop.set_steps(&(unused + &step(ITEMS, &[RESTOCK])));

    let comparison = compare(&shop, OWN_CLOSE).await;

    assert_eq!(comparison.result, Agreement::Same);
    assert!(
        not_verified(&comparison).contains("line 13: `rows` found nothing"),
        "{comparison:#?}"
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_value_in_a_new_row_is_reported_even_if_it_equals_the_generated_id() {
    let world = World::without_broker().await;
    let shop = open_small_shop(&world).await;
    shop.set_steps(&step(ITEMS, &[RESTOCK, "insert into ledger (order_id) values (:sku)"]));

    let comparison = compare(&shop, &format!("{OWN_CLOSE}; insert into ledger (order_id) values (2)")).await;

    assert_eq!(describe_changes(&comparison.diff.only_file), ["ledger.order_id 1"]);
    assert_eq!(describe_changes(&comparison.diff.only_shop), ["ledger.order_id 2"]);
    world.close().await;
}
