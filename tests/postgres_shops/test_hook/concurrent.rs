//! Two closes at once. The unit tests of `repetition` cover further kinds of tables.

use std::sync::Arc;

use tokio::sync::Barrier;

use super::fixture::{Call, HookedShop, correct};

#[tokio::test]
async fn a_status_check_without_a_lock_fails() {
    let both_have_read = Arc::new(Barrier::new(2));
    let copy = HookedShop::open(move |mut call: Call| {
        let both_have_read = Arc::clone(&both_have_read);
        async move {
            let status = call
                .execute(r#"select "orderStatus" from "Order" where id = :id"#)
                .await;
            if call.order == "2" {
                both_have_read.wait().await;
            }
            call.settle_if(status == ["UNPAID"]).await
        }
    })
    .await;

    copy.expect(
        "1 2 4",
        1,
        &[
            "Failed:\n- two closes at once: order 2 was closed twice",
            "96 -> 100",
            "to `ignore`",
        ],
    )
    .await;
    copy.finish().await;
}

#[tokio::test]
async fn an_order_with_twice_the_quantity_is_not_taken_for_a_second_close() {
    let copy = HookedShop::open(correct).await;
    let double = r#"
        update "OrderLine" set quantity = 4 where "orderId" = 2;
        update "Order" set total = total * 2 where id = 2"#;
    copy.shop.execute(double).await;

    copy.expect("1 2 4", 5, &["different amounts"]).await;
    copy.finish().await;
}
