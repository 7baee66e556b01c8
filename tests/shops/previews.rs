//! Output of `overdue shop check` that depends on the parsed SQL: grants, changed rows, indexes and batching.

use connector::Outcome;
use tests::World;

use crate::shop::{Shop, close, output_of};
use crate::small_shop::{ITEMS, RESTOCK, due_orders, step};

const USABLE: &str = "No test failed";
const UPSERT: &str = "insert into skus (id) values (:sku) on duplicate key update stock = stock + :quantity";

/// Returns the output of the check, with single spaces between words.
async fn check(world: &World, shop: &Shop, url: &str) -> String {
    let mut command = shop.command(world, &["shop", "check", &shop.file()]);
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
    let world = World::bare(&[]).await;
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

        let grants = suggested_sql(&check(&world, &shop, &shop.clerk_url()).await);
        assert!(
            grants
                .split(';')
                .all(|grant| !grant.contains("items") || grant.contains("grant select on")),
            "{grants}"
        );
        shop.execute(&grants).await;

        let output = check(&world, &shop, &shop.clerk_url()).await;
        assert!(output.contains(USABLE), "{change}\n{output}");
        assert_eq!(
            close(&shop.database_at(&shop.clerk_url()), &due_orders()).await,
            vec![Outcome::Done(None); 3]
        );
    }
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn changed_rows_are_shown_or_declared_unknown() {
    let world = World::bare(&[]).await;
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

        let output = check(&world, &shop, &shop.url()).await;
        assert!(
            output.contains(expected) && output.contains(USABLE),
            "{change}\n{output}"
        );
    }
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_suggested_index_and_privileges_make_a_file_fast() {
    let world = World::bare(&[]).await;
    let shop = Shop::open_small(&world).await;
    shop.execute("grant update on mall.* to clerk; drop index order_id on items")
        .await;
    shop.set_steps(&step(ITEMS, &[RESTOCK]));

    let output = check(&world, &shop, &shop.clerk_url()).await;
    assert!(
        output.contains("line 13 rows order by order: the user cannot see the triggers of orders"),
        "{output}"
    );
    assert!(
        output.contains("on `items` (`order_id`);") && output.contains(USABLE),
        "{output}"
    );
    shop.execute(&suggested_sql(&output)).await;

    let output = check(&world, &shop, &shop.clerk_url()).await;
    assert!(
        output.contains("line 11 set batched\nline 13 rows batched\nline 14 must_change batched"),
        "{output}"
    );
    assert_eq!(suggested_sql(&output), "");
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_plan_follows_grants_foreign_keys_and_automatic_columns() {
    let world = World::bare(&[]).await;
    let shop = Shop::open_small(&world).await;
    shop.execute("alter table skus add touched datetime").await;
    let rows = "select order_id, sku, quantity, touched from items, skus s where s.id = sku and order_id in (:orders)";
    shop.set_steps(&step(
        rows,
        &[RESTOCK, "delete from coupons where order_id = :order_id"],
    ));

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

        let output = check(&world, &shop, &shop.clerk_url()).await;
        assert!(output.contains(expected), "{change}\n{output}");
    }
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_incomplete_rollback_ends_the_check() {
    let world = World::bare(&[]).await;
    let shop = Shop::open_small(&world).await;
    shop.execute(
        "grant update on mall.* to clerk; create table history (order_id bigint) engine = MyISAM;
         create trigger noted after update on orders for each row insert into history values (new.id)",
    )
    .await;
    shop.set_steps("");

    let output = check(&world, &shop, &shop.clerk_url()).await;

    assert!(output.contains("the rollback was incomplete"), "{output}");
    assert!(
        !output.contains("Nothing was changed") && !output.contains(USABLE),
        "{output}"
    );
    assert_eq!(shop.texts("select count(*) from history").await, ["1"]);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn may_change_runs_last_and_the_check_warns_if_it_is_written_first() {
    let world = World::bare(&[]).await;
    let shop = Shop::open_small(&world).await;
    let doubling = "may_change = ['update skus set stock = stock * 2 where id = :sku']\n";
    let restock = step(ITEMS, &[RESTOCK]);

    for (steps, warns) in [
        (restock.replace("must_", &format!("{doubling}must_")), true),
        (restock + doubling, false),
    ] {
        shop.set_steps(&steps);

        let output = check(&world, &shop, &shop.url()).await;
        assert!(
            output.contains("stock 100 -> 204") && output.contains(USABLE),
            "{output}"
        );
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
    let world = World::bare(&[]).await;
    let shop = Shop::open_small(&world).await;
    shop.execute("alter table ledger engine = MyISAM").await;
    shop.set_steps(&step(ITEMS, &["insert /*! ignore */ into ledger (note) values (:sku)"]));

    let output = check(&world, &shop, &shop.url()).await;

    assert!(output.contains("ledger has the engine MyISAM"), "{output}");
    assert_eq!(shop.texts("select count(*) from ledger").await, ["0"]);
    world.close().await;
}
