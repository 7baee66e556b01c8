//! The commands `parked list` and `parked show`.

use tests::World;

use crate::parked::{list_parked, park_three_messages, reasons};

#[tokio::test(flavor = "multi_thread")]
async fn listing_and_showing_parked_messages_does_not_change_them() {
    let world = World::new().await;
    let amqp = park_three_messages(&world).await;

    for _ in 0..3 {
        let all = list_parked(&world, &[]).await;
        assert_eq!(reasons(&all), ["illegal_order_id", "unknown_order", "unroutable"]);
    }

    assert_eq!(
        reasons(&list_parked(&world, &["--reason", "unroutable"]).await),
        ["unroutable"]
    );
    assert_eq!(
        reasons(&list_parked(&world, &["--order", "o-0"]).await),
        ["unknown_order", "unroutable"]
    );
    assert!(list_parked(&world, &["--older-than", "1h"]).await.is_empty());

    let illegal = list_parked(&world, &["--reason", "illegal_order_id"]).await;
    let shown = world
        .run_cli(&["parked", "show", illegal[0]["id"].as_str().unwrap()])
        .await;
    let shown = String::from_utf8(shown.stdout).unwrap();
    assert!(
        shown.contains("illegal_order_id") && shown.contains("body         not an\\tID"),
        "{shown}"
    );

    let unknown_id = world.run_cli(&["parked", "show", "4711"]).await;
    assert_eq!(unknown_id.status.code(), Some(1));

    let table = String::from_utf8(world.run_cli(&["parked", "list"]).await.stdout).unwrap();
    assert!(table.contains("unroutable"), "{table}");

    // Each message has moved from the queue to the table exactly once, and is still parked.
    let parked_once = "select count(*) from parked where state = 'held' and times = 1";
    assert_eq!(world.query_i64(parked_once).await, 3);
    amqp.wait_for_message_count("overdue.v1.parked", 0).await;

    world.close().await;
}
