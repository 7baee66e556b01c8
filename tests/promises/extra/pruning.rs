//! `overdue doctor` suggests a retention period once there are a million settled orders.

use tests::World;

#[tokio::test(flavor = "multi_thread")]
async fn the_doctor_warns_about_a_million_settled_orders_without_retention() {
    let _permit = tests::heavy_load_permit().await;
    let world = World::new().await;
    let doctor_warns = async |arguments: &[&str]| {
        let output = world.run_cli(&[&["doctor"], arguments].concat()).await;
        String::from_utf8_lossy(&output.stderr).contains("are kept for ever")
    };
    let insert_orders = |from, to| {
        format!(
            "insert into orders (id, status, amount_minor, currency, payment_deadline)
             select 'order_' || n, 'cancelled', 1, 'CNY', now() from generate_series({from}, {to}) n"
        )
    };

    world.execute(&insert_orders(1, 999_999)).await;
    assert!(!doctor_warns(&[]).await);

    world.execute(&insert_orders(1_000_000, 1_000_000)).await;
    assert!(doctor_warns(&[]).await);
    assert!(!doctor_warns(&["--keep-orders", "90days"]).await);

    world.close().await;
}
