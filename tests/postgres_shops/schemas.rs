//! Search paths, and migrations of the shop.

use tests::eventually;

use crate::shop::{Shop, close, trigger_function};

#[tokio::test]
async fn triggers_resolve_table_names_with_the_shops_search_path() {
    let mut shop = Shop::open().await;
    shop.execute(&trigger_function(
        r#"insert into order_log ("orderId") values (0); insert into trail values (1)"#,
    ))
    .await;
    shop.execute(
        "create schema audit; create table audit.trail (n int);
         create trigger hook after update on inventory for each row execute function hook()",
    )
    .await;

    // The trigger cannot find `audit.trail` by default.
    let error = close(&*shop.connector(), &["1"]).await.unwrap_err();
    assert!(error.text.contains("\"trail\""), "{error}");
    assert!(error.text.contains("search_path"), "{error}");

    // The search path can come from the URL.
    shop.url = shop.world.database_url_in("public,audit");
    shop.close(&["1"]).await;

    // It can also come from the owner of the orders table.
    shop.url = shop.world.database_url.clone();
    let owner = shop.user();
    shop.execute(&format!(
        r#"create role {owner}; alter role {owner} set search_path = audit; alter table "Order" owner to {owner}"#
    ))
    .await;
    shop.close(&["2"]).await;

    assert_eq!(shop.query_strings("select count(*) from audit.trail").await, ["2"]);
    shop.finish().await;
}

#[tokio::test]
async fn an_open_connection_keeps_working_after_columns_change_their_types() {
    let shop = Shop::open().await;
    let connector = shop.connector();
    close(&*connector, &["1"]).await.unwrap();

    shop.execute(
        r#"alter table "Order" alter id type integer, alter "orderStatus" type text, alter "placedAt" type timestamp,
               alter total type float8, drop "paidAt";
           alter table "OrderLine" alter quantity type numeric, alter "skuId" type bigint"#,
    )
    .await;

    close(&*connector, &["2", "3"]).await.unwrap();
    assert_eq!(shop.state().await, "EXPIRED EXPIRED EXPIRED, stock 100");
    shop.finish().await;
}

#[tokio::test]
async fn a_new_type_of_the_id_is_noticed_by_the_poll() {
    let shop = Shop::open().await;
    shop.edit_file("id = \"id\"", "id = \"token\"");
    let mut feed = shop.connector().new_orders(None).await.unwrap();

    shop.execute(r#"alter table "Order" alter token drop default, alter token type float8 using id"#)
        .await;

    eventually("the type is rejected", async || {
        feed.poll()
            .await
            .is_err_and(|error| error.text.contains("the ID has the type"))
    })
    .await;
    shop.finish().await;
}

#[tokio::test]
async fn locked_unrelated_table_blocks_neither_polls_nor_closes() {
    let shop = Shop::open().await;
    shop.execute("create table reviews (id serial); analyze").await;
    let migration = shop.begin("lock reviews").await;

    shop.connector().new_orders(None).await.unwrap().poll().await.unwrap();
    shop.close(&["1"]).await;

    assert_eq!(shop.state().await, "EXPIRED UNPAID UNPAID, stock 96");

    drop(migration);
    shop.finish().await;
}
