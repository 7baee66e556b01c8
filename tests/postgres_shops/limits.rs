//! Limits of the rows per order.

use connector::OrderError;

use crate::shop::{Shop, id, problems};

/// Column that repeats the rows of order 2 so often that only a `limit` at the server ends the query in time.
const REPEAT: &str = "generate_series(1, case id when 2 then 2000000000 else 1 end)";

#[tokio::test]
async fn an_order_with_too_many_rows_stays_whole_and_the_others_close() {
    let shop = Shop::open().await;
    shop.edit_file(
        "quantity from",
        &format!("quantity, {} from", REPEAT.replace("id", "\"orderId\"")),
    );
    let expected = "line 17: the statement exceeds the limit of 10000 rows";

    let problems = problems(&shop.check().await);
    assert!(problems.contains(expected), "{problems}");

    let results = shop.close(&["1", "2", "3"]).await;
    assert!(
        matches!(&results[1], Err(OrderError::Rejected(text)) if text.contains(expected)),
        "{results:?}"
    );
    assert_eq!(shop.state().await, "EXPIRED UNPAID EXPIRED, stock 98");
    shop.finish().await;
}

#[tokio::test]
async fn an_order_with_too_many_trades_is_invalid_and_the_others_load() {
    let shop = Shop::open().await;
    let trades = format!(r#"select id as order_id, 'wechat' as gateway, id as trade_no, {REPEAT} from "Order""#);
    shop.edit_file(
        "[close]",
        &format!("trades = '''{trades} where id in (:orders)'''\n[close]"),
    );
    let ids = ["1", "2", "3"].map(id);

    let (_, orders) = shop.connector().load(&ids).await.unwrap();

    assert!(orders[&ids[0]].is_ok() && orders[&ids[2]].is_ok(), "{orders:?}");
    assert!(
        matches!(&orders[&ids[1]], Err(OrderError::Invalid(text)) if text.contains("line 13")),
        "{orders:?}"
    );
    assert_eq!(shop.connector().trades(&ids).await.unwrap().len(), 2);
    shop.finish().await;
}

#[tokio::test]
async fn a_change_of_too_many_rows_is_rolled_back() {
    let shop = Shop::open().await;
    shop.add_change(r#"insert into order_log ("orderId") select generate_series(1, 9999 + :order_id)"#);

    shop.close(&["1", "2"]).await;

    assert_eq!(shop.state().await, "EXPIRED UNPAID UNPAID, stock 96");
    shop.finish().await;
}

#[tokio::test]
async fn the_check_summarizes_the_last_changes_of_a_large_order() {
    let shop = Shop::open().await;
    shop.execute(r#"insert into "OrderLine" select 1, 2, 1 from generate_series(1, 600)"#)
        .await;

    let report = shop.connector().check(&[id("1")], &[]).await.unwrap();

    let changes = format!("{:?}", report.trials[0].changes);
    assert!(
        changes.contains("\"700\"") && changes.contains("are not shown"),
        "{changes}"
    );
    shop.finish().await;
}
