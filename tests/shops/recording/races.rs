//! Whenever the shop's callback arrives, one side records the payment, and all rows are as after the callback alone.

use connector::{ConnectorError, ErrorKind};
use shop_types::Recording;
use tests::{World, eventually, shop_tables};

use super::callbacks::{Callback, LITEMALL, MALL, MALL4J, YUDAO, finish, write};
use crate::shop::{NOW, Shop, Tables};

#[tokio::test(flavor = "multi_thread")]
async fn mall_takes_the_stock_once() {
    let race = Race::open(MALL).await;
    race.run_all_sequences(&["oms_order", "pms_sku_stock"]).await;

    // Two lines of three units each need more than the four reserved ones.
    race.shop
        .execute("update oms_order_item set product_quantity = 3 where id in (1, 2)")
        .await;
    let before = race.shop.tables().await;
    assert_eq!(
        MALL.record_by_file(&race.shop).await.unwrap_err().kind,
        ErrorKind::Rejected
    );
    assert_eq!(race.shop.tables().await, before);

    race.shop
        .execute("update oms_order_item set product_quantity = 1 where id = 2")
        .await;
    assert!(has_paid(MALL.record_by_file(&race.shop).await));
    let stock = "select concat(stock, ' ', lock_stock) from pms_sku_stock order by id";
    assert_eq!(race.shop.query_column(stock).await, ["6 0", "4 0"]);
    race.world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn litemall_pays_the_order_once() {
    let race = Race::open(LITEMALL).await;
    race.run_all_sequences(&["litemall_order"]).await;
    race.world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn mall4j_pays_joint_orders_once_despite_deadlocks() {
    let race = Race::open(MALL4J).await;
    race.run_all_sequences(&["tz_order", "tz_order_settlement"]).await;

    // The server ends a deadlock by rolling back the smaller transaction, which these changes make Overdue's.
    let mut transaction = MALL4J.begin(&race.shop).await.unwrap();
    let ballast = ["update tz_sku set version = 1", "update tz_sku set version = 0"].repeat(20);
    assert!(write(&mut transaction, &ballast).await);
    assert!(write(&mut transaction, &MALL4J.writes[..1]).await);

    let (recording, by_shop) = tokio::join!(MALL4J.record_by_file(&race.shop), async {
        race.shop.wait_for_lock_waiter().await;
        finish(transaction, &MALL4J.writes[1..]).await
    });
    assert_eq!(recording, Ok(Recording::Paid(Vec::new())));
    assert!(by_shop);
    race.verify_and_reset("Overdue loses the deadlock").await;
    race.world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn yudao_gets_one_task_for_its_job() {
    let race = Race::open(YUDAO).await;
    race.run_all_sequences(&["pay_order_extension", "pay_order"]).await;
    race.world.close().await;
}

struct Race {
    world: World,
    shop: Shop,
    callback: Callback,
    /// Rows after the callback alone.
    expected: Tables,
}

impl Race {
    async fn open(callback: Callback) -> Self {
        let world = World::without_broker().await;
        let shop = Shop::open(&world, callback.shop).await;
        shop.enable_payments();

        assert!(callback.deliver(&shop).await);
        let expected = comparable_rows(&shop).await;
        reset(&shop).await;

        Self {
            world,
            shop,
            callback,
            expected,
        }
    }

    /// Delivers the callback before, after and during the recording. Both sides change the `contested` tables.
    async fn run_all_sequences(&self, contested: &[&str]) {
        let Self { shop, callback, .. } = self;

        assert!(callback.deliver(shop).await);
        assert_eq!(callback.record_by_file(shop).await, Ok(Recording::Paid(Vec::new())));
        self.verify_and_reset("the callback comes first").await;

        assert_ne!(callback.record_by_file(shop).await.unwrap(), Recording::Excluded);
        assert!(!callback.deliver(shop).await);
        self.verify_and_reset("the callback comes last").await;

        for writes in 1..=callback.writes.len() {
            self.record_during_callback(writes).await;
        }
        for table in contested {
            self.deliver_during_recording(table).await;
        }
    }

    /// Pauses the callback after some of its writes, until Overdue waits for one of its locks.
    async fn record_during_callback(&self, writes: usize) {
        let Self { shop, callback, .. } = self;
        let (first, remaining) = callback.writes.split_at(writes);
        let mut transaction = callback.begin(shop).await.unwrap();
        assert!(write(&mut transaction, first).await);

        let (recording, by_shop) = tokio::join!(callback.record_by_file(shop), async {
            shop.wait_for_lock_waiter().await;
            finish(transaction, remaining).await
        });

        let sequence = format!("the callback pauses after {writes} writes");
        assert_ne!(has_paid(recording), by_shop, "{sequence}");
        self.verify_and_reset(&sequence).await;
    }

    /// Pauses Overdue in its update of a table, until the callback waits for one of its locks.
    async fn deliver_during_recording(&self, table: &str) {
        let Self { shop, callback, .. } = self;
        let gate = shop.lock_rows("select get_lock('gate', 60)").await;
        shop.execute(&format!(
            "create trigger pause after update on {table} for each row do get_lock('gate', 60), release_lock('gate')"
        ))
        .await;

        let delivery = async {
            let paused = "select id from information_schema.processlist where state = 'User lock'";
            eventually("Overdue pauses", async || !shop.query_column(paused).await.is_empty()).await;
            callback.deliver(shop).await
        };
        let (recording, by_shop, ()) = tokio::join!(callback.record_by_file(shop), delivery, async {
            shop.wait_for_lock_waiter().await;
            drop(gate);
        });

        let sequence = format!("Overdue pauses at {table}");
        assert_ne!(has_paid(recording), by_shop, "{sequence}");
        self.verify_and_reset(&sequence).await;
    }

    async fn verify_and_reset(&self, sequence: &str) {
        let rows = comparable_rows(&self.shop).await;
        for key in rows.keys().chain(self.expected.keys()) {
            assert_eq!(rows.get(key), self.expected.get(key), "{sequence}: {key:?}");
        }

        reset(&self.shop).await;
    }
}

/// Returns true if Overdue has paid an order. A statement may match no row if the callback was faster.
fn has_paid(recording: Result<Recording, ConnectorError>) -> bool {
    match recording {
        Ok(Recording::Paid(ids)) => !ids.is_empty(),
        Err(error) if error.kind == ErrorKind::Rejected => false,
        other => panic!("{other:?}"),
    }
}

/// Returns all rows, with `now` for times within an hour of the shop's clock.
async fn comparable_rows(shop: &Shop) -> Tables {
    let limits = format!("select {NOW} - interval 1 hour; select {NOW} + interval 1 hour");
    let limits = shop.query_column(&limits).await;

    let mut rows = shop.tables().await;
    for ((table, _), columns) in &mut rows {
        // A section needs a `set`, whereas yudao changes the order only in its job.
        if table == "trade_order" {
            columns.remove("update_time");
        }

        for value in columns.values_mut().flatten() {
            if limits[0] < *value && *value < limits[1] && value.contains(':') {
                "now".clone_into(value);
            }
        }
    }
    rows
}

async fn reset(shop: &Shop) {
    let name = shop.name;
    let tables = shop_tables(name);
    shop.execute(&format!(
        "drop database {name}; create database {name}; use {name};\n{tables}"
    ))
    .await;
}
