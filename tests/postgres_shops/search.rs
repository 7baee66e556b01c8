//! Polling the shop's table for new orders.

use connector::OrderFeed;

use crate::shop::Shop;

/// Polls once, and returns the IDs of the waiting orders found.
async fn poll(feed: &mut dyn OrderFeed) -> Vec<String> {
    let found = feed.poll().await.unwrap();
    found.waiting.iter().map(|order| order.id.to_string()).collect()
}

#[tokio::test]
async fn cart_that_becomes_an_order_is_found_once_by_the_next_poll() {
    let shop = Shop::open().await;
    shop.execute(r#"update "Order" set "orderStatus" = 'CART', "placedAt" = null"#)
        .await;
    let mut feed = shop.connector().new_orders(None).await.unwrap();
    assert!(feed.has_ids());
    assert!(poll(&mut *feed).await.is_empty());

    shop.place(4).await;
    shop.execute(r#"update "Order" set "orderStatus" = 'UNPAID', "placedAt" = now() where id = 2"#)
        .await;

    assert_eq!(poll(&mut *feed).await, ["4", "2"]);
    assert!(poll(&mut *feed).await.is_empty());
    shop.finish().await;
}

#[tokio::test]
async fn without_an_index_only_a_full_scan_finds_a_cart_that_becomes_an_order() {
    let shop = Shop::open().await;
    shop.execute(r#"drop index by_time; update "Order" set "orderStatus" = 'CART', "placedAt" = null"#)
        .await;
    let mut feed = shop.connector().new_orders(None).await.unwrap();
    poll(&mut *feed).await;

    shop.execute(r#"update "Order" set "orderStatus" = 'UNPAID', "placedAt" = now() where id = 2"#)
        .await;

    assert!(poll(&mut *feed).await.is_empty());
    let scan = shop.connector().waiting_after(None).await.unwrap();
    assert_eq!(scan.orders.waiting.len(), 1);
    shop.finish().await;
}

#[tokio::test]
async fn orders_with_uuids_are_found_by_their_time() {
    let shop = Shop::open().await;
    shop.edit_file("id = \"id\"", "id = \"token\"");
    shop.execute(r#"update "Order" set "placedAt" = now() - interval '1 hour'"#)
        .await;
    let mut feed = shop.connector().new_orders(None).await.unwrap();

    shop.place(4).await;

    assert_eq!(
        poll(&mut *feed).await,
        shop.query_strings(r#"select token from "Order" where id = 4"#).await
    );
    shop.finish().await;
}

#[tokio::test]
async fn an_order_whose_checkout_commits_late_is_found_within_ten_polls() {
    for column in ["id", "token"] {
        let shop = Shop::open().await;
        shop.edit_file("id = \"id\"", &format!("id = \"{column}\""));
        shop.execute(r#"update "Order" set "orderStatus" = 'CART', "placedAt" = null"#)
            .await;
        let mut feed = shop.connector().new_orders(None).await.unwrap();
        for _ in 0..9 {
            poll(&mut *feed).await;
        }

        shop.execute(
            r#"update "Order" set "orderStatus" = 'UNPAID', "placedAt" = now() - interval '25 s' where id = 2"#,
        )
        .await;

        assert_eq!(poll(&mut *feed).await.len(), 1, "{column}");
        shop.finish().await;
    }
}

#[tokio::test]
async fn a_row_that_fails_the_query_is_found_without_terms_and_hides_no_other() {
    let shop = Shop::open().await;
    shop.edit_file("total * 100", "total * 100 + 0 / (id - 4)");
    let mut feed = shop.connector().new_orders(None).await.unwrap();

    shop.place(4).await;
    shop.place(5).await;
    assert_eq!(poll(&mut *feed).await, ["4", "5"]);

    let scan = shop.connector().waiting_after(None).await.unwrap();
    assert_eq!(scan.orders.waiting.len(), 5);
    for order in scan.orders.waiting {
        assert_eq!(order.terms.is_none(), order.id.as_str() == "4", "{}", order.id);
    }
    shop.finish().await;
}
