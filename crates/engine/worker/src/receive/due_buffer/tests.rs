use order::Deadline;

use super::*;
use crate::fakes::{id, now, relay_message};

fn at(ms: u64) -> OffsetDateTime {
    now() + Duration::from_millis(ms)
}

fn names(orders: &[BufferedOrder]) -> Vec<String> {
    let mut names: Vec<String> = orders
        .iter()
        .map(|order| order.id_and_message().unwrap().0.to_string())
        .collect();
    names.sort();
    names
}

/// Returns a buffer with three messages: `a` and `b`, due after 5 and 900 ms; `c`, after 9 ms; `d`, after 31 ms.
fn filled_buffer() -> (DueBuffer, SessionBuffer) {
    let due = |ms| Deadline::at(at(ms));
    let buffer = DueBuffer::new(Gauge::default());
    let mut session = buffer.join();
    session.add(relay_message(1, &[(id("a"), due(5)), (id("b"), due(900))]));
    session.add(relay_message(2, &[(id("c"), due(9))]));
    session.add(relay_message(3, &[(id("d"), due(31))]));
    (buffer, session)
}

#[test]
fn orders_of_a_slot_are_taken_together_and_not_before_its_end() {
    let (buffer, _session) = filled_buffer();
    assert_eq!(buffer.next_due_in(at(0)), Some(Duration::from_millis(10)));
    assert!(buffer.take_due(at(9), 10).is_empty());

    let due = buffer.take_due(at(10), 10);
    assert_eq!(names(&due), vec!["a".to_owned(), "c".to_owned()]);
    assert_eq!(messages_of(&due).len(), 2);
    assert_eq!(buffer.next_due_in(at(10)), Some(Duration::from_millis(30)));
    assert_eq!(names(&buffer.take_due(at(2_000), 1)), ["d"], "no more than the maximum");
}

#[test]
fn orders_of_a_steady_flow_share_a_batch() {
    let (buffer, mut session) = filled_buffer();
    session.add(relay_message(4, &[(id("e"), Deadline::at(at(18)))]));

    assert_eq!(buffer.next_due_in(at(0)), Some(Duration::from_millis(40)));
    assert!(buffer.take_due(at(39), 10).is_empty());
    assert_eq!(names(&buffer.take_due(at(40), 10)), ["a", "c", "d", "e"]);
}

#[test]
fn orders_due_at_one_instant_are_shared_among_pipelines() {
    let (buffer, mut session) = filled_buffer();
    let orders: Vec<_> = (0..250)
        .map(|number| (id(&format!("o-{number}")), Deadline::at(at(50))))
        .collect();
    session.add(relay_message(4, &orders));

    let taken: Vec<usize> = (0..4).map(|_| buffer.take_due(at(60), 100).len()).collect();
    assert_eq!(taken, [100, 100, 53, 0]);
}

#[test]
fn a_message_is_acknowledged_when_the_last_of_its_orders_is_settled() {
    let (buffer, mut session) = filled_buffer();

    buffer.finish(&buffer.take_due(at(10), 10));
    assert_eq!(session.take_settled(), [DeliveryTag::of(2)]);
    assert_eq!(buffer.buffered_orders.get(), 2);

    buffer.finish(&buffer.take_due(at(1_000), 10));
    let mut settled = session.take_settled();
    settled.sort_unstable();
    assert_eq!(settled, [DeliveryTag::of(1), DeliveryTag::of(3)]);
    assert!(session.is_empty() && buffer.buffered_orders.get() == 0 && buffer.state.lock().bytes == 0);
}

#[test]
fn orders_that_one_pipeline_puts_back_are_taken_by_another() {
    let (buffer, _session) = filled_buffer();
    assert_eq!(buffer.due_orders(at(9)), 0);
    assert_eq!(buffer.due_orders(at(10)), 2);

    buffer.put_back(buffer.take_due(at(10), 10));
    assert_eq!(buffer.due_orders(at(0)), 2);
    assert_eq!(buffer.next_due_in(at(0)), Some(Duration::ZERO));
    assert_eq!(names(&buffer.take_due(at(10), 10)), ["a", "c"]);
}

#[tokio::test]
async fn an_earlier_due_order_wakes_waiting_pipelines() {
    let (buffer, mut session) = filled_buffer();
    let mut earlier_due = Box::pin(buffer.earlier_due());
    let mut is_woken = async || tokio::time::timeout(Duration::ZERO, &mut earlier_due).await.is_ok();

    session.add(relay_message(4, &[(id("later"), Deadline::at(at(5_000)))]));
    assert!(!is_woken().await);

    session.add(relay_message(
        5,
        &[(id("overdue"), Deadline::at(now() - Duration::from_secs(1)))],
    ));
    assert!(is_woken().await);

    let earlier_due = buffer.earlier_due();
    buffer.put_back(buffer.take_due(at(10), 10));
    earlier_due.await;
}

#[tokio::test]
async fn a_session_acknowledges_only_its_own_messages_and_removes_them_when_it_ends() {
    let (buffer, session) = filled_buffer();
    let mut other = buffer.join();
    other.add(relay_message(1, &[(id("e"), Deadline::at(at(8)))]));

    let due = buffer.take_due(at(10), 10);
    assert_eq!(names(&due), ["a", "c", "e"], "orders of both sessions");

    drop(session);
    assert_eq!(buffer.buffered_orders.get(), 1);

    buffer.finish(&due);
    other.wait_for_settled().await;
    assert_eq!(other.take_settled(), vec![DeliveryTag::of(1)]);
    assert_eq!(buffer.buffered_orders.get(), 0);
    assert!(
        buffer.take_due(at(10_000), 10).is_empty(),
        "orders of the ended session are gone"
    );
}
