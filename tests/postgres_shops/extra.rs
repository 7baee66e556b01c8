//! Tests that need PgBouncer.

use sqlx::{Connection as _, PgConnection};
use tests::PgBouncer;

use crate::shop::{Shop, problems, run};

#[tokio::test]
async fn transaction_pooler_works_and_no_setting_leaks_to_other_clients() {
    let mut shop = Shop::open().await;
    let pooler = PgBouncer::start(&shop.world, "transaction").await;
    shop.url = pooler.url.clone();

    assert_eq!(problems(&shop.check().await), "");
    shop.close(&["1", "2"]).await;
    assert_eq!(shop.state().await, "EXPIRED EXPIRED UNPAID, stock 98");

    // Another client of the same pool must see the default settings.
    let options = shop
        .url
        .parse::<sqlx::postgres::PgConnectOptions>()
        .unwrap()
        .extra_float_digits(None);
    let mut customer = PgConnection::connect_with(&options).await.unwrap();
    assert_eq!(
        run(&mut customer, "show row_security; show lock_timeout").await,
        ["on", "0"]
    );

    drop(pooler);
    shop.finish().await;
}
