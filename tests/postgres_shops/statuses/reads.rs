//! The number of times that the row of a due order is read, as `shop-orders/src/remote_store.rs` states it.

use std::sync::Arc;

use database::Purpose;
use shop_orders::{RemoteStore, TableBackend};
use sqlx::postgres::PgListener;
use store::orders::Orders as _;
use tests::{World, remote_table};

use super::stage::Stage;
use crate::shop::id;

/// Returns its argument, and sends a notification if the order waits. Equal notifications would be merged.
const COUNTED: &str = "
    create function counted(minutes numeric, status text) returns numeric language sql as $$
        select pg_notify('reads', gen_random_uuid()::text) where status = 'UNPAID';
        select minutes
    $$";

#[tokio::test(flavor = "multi_thread")]
async fn a_due_order_is_read_twice_and_once_more_with_a_trade() {
    let stage = Stage::open(World::new().await).await;
    stage.execute(COUNTED).await;
    stage.edit_file("'minutes'", r#"'"Shop".counted(minutes, "orderStatus")'"#);

    // The first process registers the shop and its gateway.
    stage.run().await.stop().await;
    stage.place(1).await;
    stage.checkout(2, "UNPAID").await;
    stage.execute(r#"update "Order" set minutes = 0.001"#).await;

    let client = stage.world.client(2, Purpose::Shop);
    let tables = TableBackend::new(stage.connector(), client.clone());
    let store = RemoteStore::new(Arc::new(tables), remote_table(client));
    store.sync(&[id("1"), id("2")], None).await.unwrap();
    stage.world.execute("delete from outbox").await;

    // The search would add reads of its own, so the sweep does not run.
    let process = stage.run_roles("relay,worker");
    assert_eq!(reads_until_closed(&stage, 1).await, 2);
    assert_eq!(reads_until_closed(&stage, 2).await, 3);

    process.stop().await;
    stage.finish().await;
}

async fn reads_until_closed(stage: &Stage, order: u32) -> usize {
    let mut listener = PgListener::connect(&stage.world.database_url).await.unwrap();
    listener.listen("reads").await.unwrap();

    stage
        .wait_for_row(&format!(
            "orders where id = '{order}' and payment_deadline < now() - interval '1 second'"
        ))
        .await;
    stage.set_status(order, "UNPAID").await;
    stage.wait_for_copy(order, "closed").await;
    stage.world.execute("notify reads, 'end'").await;

    let mut reads = 0;
    while listener.recv().await.unwrap().payload() != "end" {
        reads += 1;
    }
    reads
}
