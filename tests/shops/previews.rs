//! Output of `overdue shop check` that depends on the parsed SQL: grants, changed rows, indexes and batching.

use connector::Closed;
use tests::World;

use crate::shop::Shop;
use crate::small_shop::{ITEMS, RESTOCK, due_orders, step};
use crate::support::orders::close;
use crate::support::process::{assert_contains_all, output_of};

const CHECK_PASSED: &str = "No test failed";
const UPSERT: &str = "insert into skus (id) values (:sku) on duplicate key update stock = stock + :quantity";

/// Returns the output of the check, with single spaces between words.
async fn run_check(world: &World, shop: &Shop, url: &str) -> String {
    let mut command = shop.command(world, &["shop", "check", &shop.file_path()]);
    command.env("OVERDUE_SHOP_DATABASE_URL", url);

    let output = output_of(command).await;
    output
        .lines()
        .map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ") + "\n")
        .collect()
}

/// Returns the SQL that the check suggests.
fn suggested_sql(output: &str) -> String {
    output
        .lines()
        .filter(|line| line.starts_with("grant ") || line.starts_with("create index "))
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn printed_grants_suffice_and_allow_no_change_of_a_table_that_is_only_read() {
    let world = World::without_topology(&[]).await;
    let shop = Shop::open_small(&world).await;

    for change in [
        UPSERT,
        "replace into skus (id, stock) values (:sku, 1)",
        "insert into ledger (note) select extract(year_month from created) from orders where id = :order_id",
        "update skus s join items i on i.sku = s.id set stock = stock + quantity where i.id = :item",
        "update skus s, items i set s.stock = 1 where i.sku = s.id and i.id = :item",
        "delete c from coupons c join items i using (order_id) where i.id = :item",
        "delete from c using coupons c join items i using (order_id) where i.id = :item",
    ] {
        shop.reopen_orders().await;
        shop.execute(
            "drop user clerk; create user clerk; grant select on mall.* to clerk;
             insert into coupons (order_id) select id from orders",
        )
        .await;
        shop.set_steps(&step(ITEMS, &[change]));

        let grants = suggested_sql(&run_check(&world, &shop, &shop.clerk_url()).await);
        for grant in grants.split(';').filter(|grant| grant.contains("items")) {
            assert!(grant.contains("grant select on"), "`items` is only read: {grants}");
        }
        shop.execute(&grants).await;

        let output = run_check(&world, &shop, &shop.clerk_url()).await;
        assert!(output.contains(CHECK_PASSED), "{change}\n{output}");
        assert_eq!(
            close(&shop.connector_at(&shop.clerk_url()), &due_orders()).await,
            vec![Ok(Closed { at: None }); 3]
        );
    }
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn changed_rows_are_shown_or_declared_unknown() {
    let world = World::without_topology(&[]).await;
    let shop = Shop::open_small(&world).await;

    for (change, expected) in [
        (UPSERT, "\nskus 1 stock 100 -> 102"),
        (
            "insert into skus set id = :sku + 6 on duplicate key update stock = 0",
            "\n+ skus 7 id 7",
        ),
        (
            "replace into skus (id, stock) values (:sku, 5)",
            "\nskus 1 stock 100 -> 5",
        ),
        (
            "insert into skus (id) select :sku from dual on duplicate key update stock = 0",
            "\nskus rows changed, but",
        ),
        (
            "delete from i using items i join skus s on s.id = sku where i.id = :item",
            "\n- items 1 id 1",
        ),
        (
            "update skus set stock = 1 /*! + 1 */ where id = :sku",
            "line 14: the statement cannot be analysed",
        ),
    ] {
        shop.set_steps(&step(ITEMS, &[change]));

        let output = run_check(&world, &shop, &shop.url()).await;
        assert!(
            output.contains(expected) && output.contains(CHECK_PASSED),
            "{change}\n{output}"
        );
    }
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_suggested_index_and_privileges_make_a_file_fast() {
    let world = World::without_topology(&[]).await;
    let shop = Shop::open_small(&world).await;
    shop.execute("grant update on mall.* to clerk; drop index order_id on items")
        .await;
    shop.set_steps(&step(ITEMS, &[RESTOCK]));

    let output = run_check(&world, &shop, &shop.clerk_url()).await;
    assert!(
        output.contains("line 13 rows order by order: the user cannot see the triggers of orders"),
        "{output}"
    );
    assert_contains_all(&output, &["on `items` (`order_id`);", CHECK_PASSED]);
    shop.execute(&suggested_sql(&output)).await;

    let output = run_check(&world, &shop, &shop.clerk_url()).await;
    assert!(
        output.contains("line 11 set batched\nline 13 rows batched\nline 14 must_change batched"),
        "{output}"
    );
    assert_eq!(suggested_sql(&output), "");
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_plan_follows_grants_foreign_keys_and_automatic_columns() {
    let world = World::without_topology(&[]).await;
    let shop = Shop::open_small(&world).await;
    shop.execute("alter table skus add touched datetime").await;
    let rows = "select order_id, sku, quantity, touched from items, skus s where s.id = sku and order_id in (:orders)";
    shop.set_steps(&step(
        rows,
        &[RESTOCK, "delete from coupons where order_id = :order_id"],
    ));

    // The changes accumulate.
    for (change, expected) in [
        (
            "grant update, delete on mall.* to clerk; grant trigger on `m%`.* to clerk",
            "cannot see the triggers",
        ),
        ("grant trigger on mall.* to clerk", "line 13 rows batched"),
        (
            "alter table skus modify touched datetime on update now()",
            "lines 13 and 14 may depend on each other",
        ),
        (
            "alter table items add foreign key (id) references coupons (id) on delete cascade",
            "may cascade to items",
        ),
    ] {
        shop.execute(change).await;

        let output = run_check(&world, &shop, &shop.clerk_url()).await;
        assert!(output.contains(expected), "{change}\n{output}");
    }
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_incomplete_rollback_ends_the_check() {
    let world = World::without_topology(&[]).await;
    let shop = Shop::open_small(&world).await;
    shop.execute(
        "grant update on mall.* to clerk; create table history (order_id bigint) engine = MyISAM;
         create trigger noted after update on orders for each row insert into history values (new.id)",
    )
    .await;
    shop.set_steps("");

    let output = run_check(&world, &shop, &shop.clerk_url()).await;

    assert!(output.contains("the rollback was incomplete"), "{output}");
    assert!(!output.contains("Nothing was changed"), "{output}");
    assert!(!output.contains(CHECK_PASSED), "{output}");
    assert_eq!(shop.query_column("select count(*) from history").await, ["1"]);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn may_change_runs_last_and_the_check_warns_if_it_is_written_first() {
    let world = World::without_topology(&[]).await;
    let shop = Shop::open_small(&world).await;
    let doubling = "may_change = ['update skus set stock = stock * 2 where id = :sku']\n";
    let restock = step(ITEMS, &[RESTOCK]);
    let written_first = restock.replace("must_change", &format!("{doubling}must_change"));
    let written_last = restock + doubling;

    for (steps, warns) in [(written_first, true), (written_last, false)] {
        shop.set_steps(&steps);

        let output = run_check(&world, &shop, &shop.url()).await;
        // (100 + 2) * 2: the stock is restored before it is doubled.
        assert_contains_all(&output, &["stock 100 -> 204", CHECK_PASSED]);
        assert_eq!(
            output.contains("`may_change` is written before `must_change`"),
            warns,
            "{output}"
        );
    }
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unparsed_sql_is_not_tried_on_a_table_without_transactions() {
    let world = World::without_topology(&[]).await;
    let shop = Shop::open_small(&world).await;
    shop.execute("alter table ledger engine = MyISAM").await;
    shop.set_steps(&step(ITEMS, &["insert /*! ignore */ into ledger (note) values (:sku)"]));

    let output = run_check(&world, &shop, &shop.url()).await;

    assert!(output.contains("ledger has the engine MyISAM"), "{output}");
    assert_eq!(shop.query_column("select count(*) from ledger").await, ["0"]);
    world.close().await;
}
