//! Closes that run concurrently with customers' transactions.

use connector::{ErrorKind, OrderError};
use tests::eventually;

use crate::shop::{Shop, close, id, load, run};

const LOCK_WAITERS: &str = "pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'";

#[tokio::test]
async fn a_payment_that_commits_while_the_close_waits_wins() {
    let shop = Shop::open().await;
    // The close must not depend on the default isolation level.
    let name = &shop.world.vhost;
    shop.execute(&format!(
        r#"alter database "{name}" set default_transaction_isolation = 'repeatable read'"#
    ))
    .await;

    // In this shop, an order is paid when it has a receipt.
    shop.edit_file(
        "not details ? 'invoice'",
        r#"not exists (select from receipts r where r.id = "Order".id)"#,
    );
    shop.execute(r#"create table receipts (id bigint references "Order")"#)
        .await;

    let connector = shop.connector();
    let due = [(id("1"), load(&*connector, "1").await.revision)];
    let mut customer = shop.begin("insert into receipts values (1)").await;

    // Retries after lock timeouts, like a worker.
    let closing = async {
        loop {
            match connector.close(&due, None).await {
                Err(error) => assert_eq!(error.kind, ErrorKind::Slow),
                Ok((_, results)) => return results,
            }
        }
    };
    let (results, ()) = tokio::join!(closing, async {
        shop.wait_for_row(LOCK_WAITERS).await;
        run(&mut customer, "commit").await;
    });

    assert_eq!(results[&id("1")], Err(OrderError::Changed));
    assert_eq!(shop.state().await, "UNPAID UNPAID UNPAID, stock 94");
    shop.finish().await;
}

#[tokio::test]
async fn close_locks_no_other_stock_while_it_waits_for_a_customer() {
    let shop = Shop::open().await;
    shop.execute(r#"insert into "OrderLine" values (1, 2, 1)"#).await;
    let mut customer = shop
        .begin(r#"update inventory set stock = stock - 5 where "skuId" = 2"#)
        .await;

    // The customer locks SKU 2 and then SKU 1, which would deadlock if the waiting close had locked SKU 1.
    let closing = eventually("the order closes", async || {
        close(&*shop.connector(), &["1"]).await.is_ok()
    });
    tokio::join!(closing, async {
        shop.wait_for_row(&format!("{LOCK_WAITERS} and query like '%for no key update%'"))
            .await;
        run(
            &mut customer,
            r#"update inventory set stock = stock - 5 where "skuId" = 1; commit"#,
        )
        .await;
    });

    assert_eq!(
        shop.query_strings(r#"select stock from inventory order by "skuId""#)
            .await,
        ["91", "96"]
    );
    shop.finish().await;
}

#[tokio::test]
async fn a_locked_row_delays_only_the_orders_that_need_it() {
    let shop = Shop::open().await;
    shop.execute(r#"insert into "OrderLine" values (2, 2, 1)"#).await;
    let customer = shop.begin(r#"update inventory set stock = 0 where "skuId" = 2"#).await;

    let outcomes = shop.close(&["1", "2", "3"]).await;

    assert!(matches!(outcomes[1], Err(OrderError::Blocked(_))), "{outcomes:?}");
    assert_eq!(shop.state().await, "EXPIRED UNPAID EXPIRED, stock 98");

    drop(customer);
    shop.finish().await;
}
