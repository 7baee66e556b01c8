//! A shop file's SQL has the same effect in a batch of orders as for a single order.

use connector::Closed;
use shop_types::{MissedPayment, Trade};
use tests::{World, eventually};

use crate::locks::commit_during_close;
use crate::shop::Shop;
use crate::small_shop::{CUSTOMER, ITEMS, RESTOCK, due_orders, step};
use crate::support::orders::{close, id};

const STOCK: &str = "select stock from skus where id = 1";
const NOTES: &str = "select group_concat(note order by id) from ledger";

/// Checks the file, and closes the three orders together.
async fn check_and_close(shop: &Shop, url: &str) {
    let connector = shop.connector_at(url);
    let report = connector.check(&[], &[]).await.unwrap();

    assert!(!report.has_errors(), "{:?}", report.findings);
    assert_eq!(close(&connector, &due_orders()).await, vec![Ok(Closed { at: None }); 3]);
}

#[tokio::test(flavor = "multi_thread")]
async fn steps_that_are_written_for_one_order_work_for_three() {
    let world = World::without_broker().await;
    let shop = Shop::open_small(&world).await;

    // Each of these would give a wrong result if it ran once for all three orders.
    let coupon = "select order_id, id from coupons where order_id in (:orders) limit 1";
    let new_stock = "select order_id, sku, stock + quantity as total from items join skus on skus.id = sku
                     where order_id in (:orders) for update -- as an ORM does";
    let balance = [
        "update customers set points = points + 10 where id = :customer",
        "insert into ledger (note) select points from customers where id = :customer",
    ];
    let last_id = [
        "insert into ledger (order_id) values (:order_id)",
        "update ledger set note = :order_id where id = last_insert_id()",
    ];
    let row_count = [
        RESTOCK,
        "insert into ledger (note) select :order_id from dual where row_count() = 1",
    ];
    let limit = ["update skus set stock = stock + 1 where id = :sku limit:quantity # comment"];
    let unparsed = ["update skus set stock = stock /*! + 5 */ where id = :sku"];

    for (steps, query, expected) in [
        (
            step(coupon, &["update coupons set used = 0 where id = :id"]),
            "select sum(used) from coupons",
            "0",
        ),
        (
            step(new_stock, &["update skus set stock = :total where id = :sku"]),
            STOCK,
            "106",
        ),
        (step(CUSTOMER, &balance), NOTES, "10,20,30"),
        (step(CUSTOMER, &last_id), NOTES, "9,10,11"),
        (step(ITEMS, &row_count), NOTES, "9,10,11"),
        (step(ITEMS, &limit), STOCK, "103"),
        (step(ITEMS, &unparsed), STOCK, "115"),
    ] {
        shop.reopen_orders().await;
        shop.set_steps(&steps);

        check_and_close(&shop, &shop.url()).await;
        assert_eq!(shop.query_column(query).await, [expected], "{steps}");
    }
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn parameters_behave_like_the_columns_that_they_come_from() {
    let world = World::without_broker().await;
    let shop = Shop::open_small(&world).await;
    let rows = "select o.id as order_id, v from orders o, sample where o.id in (:orders)";

    for (column_type, value, expression) in [
        ("tinyint(1) unsigned", "200", ":v"),
        ("tinyint(1)", "-100", "5-:v"),
        ("bigint unsigned", "18446744073709551615", ":v"),
        ("decimal(10, 2)", "10", "concat('returned ', :v)"),
        ("decimal(10, 2)", "-2.5", "least(12, :v) / 3"),
        ("float", "1.1", "concat(:v, ' ', :v * 2)"),
        ("double", "0.1", ":v + 0.2"),
        ("bit(9)", "300", ":v + 0"),
        ("year", "2026", ":v"),
        ("date", "'2026-01-05'", ":v + 0"),
        ("datetime", "'2026-01-05 01:02:00'", "concat(:v)"),
        ("datetime(3)", "'2026-01-05 01:02:03.100'", "concat(:v)"),
        ("time", "'-01:02:03'", "concat(:v, ' ', :v + 0)"),
        ("varbinary(9)", "'茶'", "char_length(:v)"),
        ("varchar(9) collate utf8mb4_bin", "'茶'", "char_length(:v)"),
        ("set('a', 'b')", "'a,b'", "upper(:v)"),
        ("json", r#"'{"a": "茶"}'"#, "json_extract(:v, '$.a')"),
    ] {
        shop.reopen_orders().await;

        // The expression is evaluated twice: here on the column, and by the close on the parameter.
        shop.execute(&format!(
            "drop table if exists sample; create table sample (v {column_type}); insert into sample values ({value});
             insert into ledger (note) select {} from sample",
            expression.replace(":v", "v")
        ))
        .await;
        shop.set_steps(&step(
            rows,
            &[&format!("insert into ledger (note) values ({expression})")],
        ));

        close(&shop.connector(), &[id("9")]).await;
        let notes = shop.query_column("select note from ledger order by id").await;
        assert_eq!(notes[1], notes[0], "{column_type}");
    }
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn hidden_and_new_triggers_see_one_order_at_a_time() {
    let world = World::without_broker().await;
    let shop = Shop::open_small(&world).await;
    shop.set_steps(&step(ITEMS, &[RESTOCK]));
    let running_connector = shop.connector();
    close(&running_connector, &due_orders()).await;

    shop.execute(&format!(
        "grant update on mall.* to clerk;
         create trigger noted after update on orders for each row insert into ledger (note) {STOCK}"
    ))
    .await;

    // `clerk` cannot see the trigger, which logs the stock before each order's units are restored.
    shop.reopen_orders().await;
    check_and_close(&shop, &shop.clerk_url()).await;
    assert_eq!(shop.query_column(NOTES).await, ["100,102,104"]);

    eventually("a running process notices the trigger", async || {
        shop.reopen_orders().await;
        close(&running_connector, &due_orders()).await;
        shop.query_column(NOTES).await == ["100,102,104"]
    })
    .await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unbatched_close_holds_no_row_while_it_waits_for_a_customer() {
    let world = World::without_broker().await;
    let shop = Shop::open_small(&world).await;
    shop.execute("grant update on mall.* to clerk; update items set sku = 2 where order_id = 11")
        .await;
    let locking_rows = "select order_id, sku, quantity from items join skus on skus.id = sku
                        where order_id in (:orders) for update";

    for rows in [ITEMS, locking_rows] {
        shop.reopen_orders().await;
        shop.set_steps(&step(rows, &[&format!("{RESTOCK} -- comment")]));
        let customer = shop.lock_rows("select id from skus where id = 2 for update").await;

        // The customer also needs SKU 1, which would deadlock if the waiting close had it locked.
        let reserve = "update skus set stock = stock - 50 where id = 1";
        commit_during_close(&shop, (customer, reserve), (&shop.clerk_url(), &due_orders())).await;

        let query = "select stock from skus order by id";
        assert_eq!(shop.query_column(query).await, ["54", "102"]);
    }
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_statements_get_smaller_transactions() {
    let world = World::without_broker().await;
    let shop = Shop::open_small(&world).await;
    shop.set_steps(&step(&ITEMS.replace("id as item", "sleep(0.11)"), &[RESTOCK]));
    let commits_before = shop.server_counter("Com_commit").await;

    assert_eq!(
        close(&shop.connector(), &due_orders()).await,
        vec![Ok(Closed { at: None }); 3]
    );

    assert_eq!(
        shop.server_counter("Com_commit").await - commits_before,
        4,
        "one for the load, and one per order"
    );
    assert_eq!(shop.query_column(STOCK).await, ["106"]);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_of_one_trade_are_settled_although_the_first_changes_their_common_record() {
    let world = World::without_broker().await;
    let shop = Shop::open_small(&world).await;
    let restock = step(ITEMS, &[RESTOCK]);
    shop.set_steps(&format!(
        "{restock}[payment]\nset = 'status = 1'\n{}",
        restock.replace("close.", "payment.")
    ));

    // All orders share one trade, and `waiting` becomes false as soon as the first one restores its stock.
    let trades = "select o.id order_id, 'http' gateway, 'T' trade_no from orders o, orders d where d.id in (:orders)";
    let waiting = format!("status = 0 and ({STOCK}) = 100");
    shop.edit_file(&[
        ("status = 0", &waiting),
        ("[close]", &format!("trades = {trades:?}\n[close]")),
    ]);

    assert_eq!(
        close(&shop.connector(), &due_orders()).await,
        vec![Ok(Closed { at: None }); 3]
    );
    assert_eq!(shop.query_column(STOCK).await, ["106"]);

    // The same holds for recording their payment.
    shop.reopen_orders().await;
    let trade = Trade {
        gateway: "http".into(),
        trade_no: "T".into(),
    };
    let payment = MissedPayment {
        id: id("9"),
        trade,
        transaction_id: "1".into(),
        paid_at: None,
        amount_minor: 300,
    };
    shop.connector().record_payment(&payment).await.unwrap();
    assert_eq!(shop.query_column("select status from orders").await, ["1", "1", "1"]);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_with_too_many_rows_stays_open_and_the_others_close() {
    let world = World::without_broker().await;
    let shop = Shop::open_small(&world).await;

    // Order 10 gets 28 items, whose third power exceeds the limit.
    shop.execute("insert into items (order_id, sku, quantity) select 10, 1, 2 from orders a, orders b, orders c")
        .await;
    let rows = "select a.order_id, a.sku, a.quantity from items a join items b on b.order_id = a.order_id
                join items c on c.order_id = a.order_id where a.order_id in (:orders) for update";
    shop.set_steps(&step(rows, &[RESTOCK]));

    let results = close(&shop.connector_at(&shop.url()), &due_orders()).await;

    assert!(results[0].is_ok() && results[2].is_ok(), "{results:?}");
    let error = results[1].as_ref().unwrap_err().to_string();
    assert!(error.contains("line 13: the statement exceeds the limit"), "{error}");
    world.close().await;
}
