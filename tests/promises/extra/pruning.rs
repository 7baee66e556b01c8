//! `overdue doctor` mentions the retention of orders from a million settled ones on.

use tests::World;

#[tokio::test(flavor = "multi_thread")]
async fn the_doctor_says_that_a_million_settled_orders_are_kept_for_ever() {
    let world = World::new().await;
    let says_so = async |arguments: &[&str]| {
        let output = world.run_cli(&[&["doctor"], arguments].concat()).await;
        String::from_utf8_lossy(&output.stderr).contains("are kept for ever")
    };
    let insert = |from, to| {
        format!(
            "insert into orders (id, status, amount_minor, currency, payment_deadline)
             select 'order_' || n, 'cancelled', 1, 'CNY', now() from generate_series({from}, {to}) n"
        )
    };
    world.execute(&insert(2, 1_000_000)).await;
    assert!(!says_so(&[]).await);
    world.execute(&insert(1, 1)).await;
    assert!(says_so(&[]).await);
    assert!(!says_so(&["--keep-orders", "90days"]).await);
    world.close().await;
}
