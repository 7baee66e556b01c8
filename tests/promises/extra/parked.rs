//! The parked queue in the hands of a person: looked at, sent in again, dropped; never lost by accident.

use tests::World;

use crate::parked::{list, park_three, reasons};

#[tokio::test(flavor = "multi_thread")]
async fn looking_takes_nothing_away() {
    let world = World::new().await;
    let foreign = park_three(&world).await;
    for _ in 0..3 {
        let all = list(&world, &[]).await;
        assert_eq!(reasons(&all), ["illegal_order_id", "unknown_order", "unroutable"]);
    }
    assert_eq!(
        reasons(&list(&world, &["--reason", "unroutable"]).await),
        ["unroutable"]
    );
    assert_eq!(
        reasons(&list(&world, &["--order", "o-0"]).await),
        ["unknown_order", "unroutable"]
    );
    assert!(list(&world, &["--older-than", "1h"]).await.is_empty());
    let illegal = list(&world, &["--reason", "illegal_order_id"]).await;
    let shown = world
        .run_cli(&["parked", "show", illegal[0]["id"].as_str().unwrap()])
        .await;
    let shown = String::from_utf8(shown.stdout).unwrap();
    assert!(
        shown.contains("illegal_order_id") && shown.contains("body         not an\\tID"),
        "{shown}"
    );
    assert_eq!(world.run_cli(&["parked", "show", "4711"]).await.status.code(), Some(1));
    let table = String::from_utf8(world.run_cli(&["parked", "list"]).await.stdout).unwrap();
    assert!(table.contains("unroutable"), "{table}");
    assert_eq!(
        world
            .query_i64("select count(*) from parked where state = 'held' and times = 1")
            .await,
        3
    );
    foreign.wait_for_message_count("overdue.v1.parked", 0).await;
    world.close().await;
}
