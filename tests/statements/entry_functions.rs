//! `payment_entries.sql`, `payment_refunds.sql` and `open_entry.sql`: the rows that each change applies to.

use tests::World;

use crate::rows::{ENTRIES, arrange, assert_rows, execute_file, insert_orders};

const OPEN: &str = "select refund_no from refunds where state = 'needs_person'";

/// Returns a world with these pending orders, each with an entry that has its ID, after `changes`.
async fn world_with_entries(ids: &str, changes: &str) -> World {
    let world = World::without_broker().await;
    insert_orders(&world, ids, "pending", "1 hour").await;
    arrange(&world, &format!("{ENTRIES}; {changes}")).await;
    world
}

#[tokio::test]
async fn a_review_reopens_a_resolved_entry_only_if_it_is_about_a_waiting_order() {
    let resolve = "update refunds set cause = order_id; select overdue_end_entry(id, 'resolved', 'x') from orders";
    let world = world_with_entries("resolved_but_waiting paid_after_refund", resolve).await;

    world
        .execute("select overdue_open_entry(id, 'notice', id, id, 'wechat', id, id, 1999, 'CNY', 'x') from orders")
        .await;

    assert_rows(&world, OPEN, &["resolved_but_waiting"]).await;
    world.close().await;
}

#[tokio::test]
async fn an_accepted_entry_is_reopened_only_while_it_is_being_passed_to_the_shop() {
    let accept =
        "select overdue_end_entry(id, 'accepted', 'x') from orders; select overdue_pass_to_shop('passing', null)";
    let world = world_with_entries("passing finished", accept).await;

    world
        .execute("select overdue_reopen_entry(id, 'missed_by_shop', 'x', true) from orders")
        .await;

    assert_rows(&world, OPEN, &["passing"]).await;
    world.close().await;
}

#[tokio::test]
async fn an_accepted_payment_is_checked_again_only_if_its_order_is_cancelled() {
    let accept = "select overdue_end_entry(id, 'accepted', 'x') from orders";
    let world = world_with_entries("cancelled paid", accept).await;

    world
        .execute("select overdue_follow_order(id, id, null) from orders")
        .await;

    let rechecked = "select order_id from refunds where recheck_at is not null";
    assert_rows(&world, rechecked, &["cancelled"]).await;
    world.close().await;
}

#[tokio::test]
async fn marking_an_order_as_paid_accepts_no_wrong_or_reduced_amount() {
    let differences = "
        update refunds set cause = 'wrong_amount' where order_id = 'wrong';
        update refunds set went_back = true where order_id like 'reduced%';
        update refunds set accepted_at = now() where order_id = 'reduced-and-accepted'";
    let world = world_with_entries("intact wrong reduced reduced-and-accepted", differences).await;

    world
        .execute("select overdue_follow_order(id, 'paid', id || '/1') from orders")
        .await;

    assert_rows(&world, OPEN, &["reduced", "wrong"]).await;
    world.close().await;
}

#[tokio::test]
async fn stopping_refunds_keeps_the_reasons_of_entries_and_holds() {
    let differences = "
        update refunds set kind = 'refund', cause = 'late' where order_id <> 'entry';
        update refunds set obstacle = 'paid_after_close' where order_id = 'held'";
    let world = world_with_entries("entry failed held", differences).await;

    world.execute("select overdue_stop_refunds('{wechat}', 'gone')").await;

    assert_rows(
        &world,
        "select order_id from refunds where problem = 'gone'",
        &["failed"],
    )
    .await;
    world.close().await;
}

#[tokio::test]
async fn a_difference_gets_no_second_entry_while_the_first_is_open() {
    let world = World::without_broker().await;
    let difference =
        "'payment', 't-1', 'wechat', 'a', 'wechat', 'a', 'unmatched', 'found_in_statement', 'x', 'x', 1999,
                      'CNY', false, now()";

    for _ in 0..2 {
        execute_file(&world, "reconciliation/open_entry.sql", difference).await;
    }

    assert_rows(&world, "select order_id from refunds", &["a"]).await;
    world.close().await;
}
