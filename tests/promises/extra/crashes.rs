//! The program is killed (SIGKILL) or stopped at the worst moments. The moments are forced: a gate in the
//! database, or a network that holds up what is sent.

use futures_util::future::join_all;
use tests::{World, eventually};

use crate::crashes::LATER;

#[tokio::test(flavor = "multi_thread")]
async fn sigterm_in_the_middle_finishes_acks_and_loses_nothing() {
    let world = World::new().await;
    world.stock("tea", 1000).await;
    let orders = join_all((0..300).map(|_| world.order("tea", LATER))).await;
    world
        .execute("update orders set payment_deadline = clock_timestamp(); delete from outbox")
        .await;
    let gate = world.gate("insert on order_log").await;
    let arguments = [
        "run",
        "--only",
        "worker",
        "--pipelines",
        "2",
        "--batch-orders-max",
        "40",
        "--prefetch-messages",
        "80",
    ];
    let mut stopped = world.start(&arguments);
    let foreign = world.foreign().await;
    for order in &orders {
        foreign.due_now(order.id.as_str().as_bytes()).await;
    }
    eventually("both pipelines have a batch in hand", async || {
        world.waiting_for_locks().await == 2
    })
    .await;
    stopped.terminate().await;
    stopped.says("stopping: the roles finish").await;
    gate.open().await;
    let status = stopped.ended().await;
    assert_eq!(status.code(), Some(0), "{}", stopped.log_text());
    let closed = world
        .number("select count(*) from orders where status = 'closed'")
        .await;
    assert!(
        (1..300).contains(&closed),
        "it finished what it had in hand and took no more: {closed} closed"
    );
    // What it closed, it acked; the rest is back in the queue.
    foreign
        .queue_holds("overdue.v1.due.payment", 300 - u32::try_from(closed).unwrap())
        .await;

    let worker = world.worker();
    eventually("the rest is closed", async || {
        worker.counted().closed == 300 - closed.unsigned_abs()
    })
    .await;
    assert_eq!(world.shelf("tea").await, (1000, 0));
    world.audit().await;
    worker.stop().await;
    world.close().await;
}
