//! `payment_groups.sql` and `doubtful_orders.sql`: when a group is reviewed, the entries of its differences, and the
//! audit of those that have none.

use std::time::Duration;

use database::Purpose;
use order::OrderStatus::{Paid, Pending};
use shop::PaymentDecision;
use shop_types::ShopRecord::{Unknown, Unsupported};
use store::money::group::GroupChange;
use store::money::{RefundProgress, Refunds};
use store::orders::remote::RemoteTrade;
use tests::{World, remote_table};

use crate::payment_helpers::{insert_aged_order, joint_payment, payment, record_local, record_remote, return_payment};
use crate::rows::{arrange, assert_rows, assert_table, id, insert_orders};

const OPEN: &str =
    "select order_id, overdue_entry_reason(kind, cause, obstacle) from refunds where state = 'needs_person'";

const IN_SHOP_TABLE: &str = "
    delete from order_book;
    insert into order_book (is_elsewhere, place, registered_at) values (true, 'x', '2020-01-01Z')";

fn refunds(world: &World) -> Refunds {
    Refunds::new(world.client(1, Purpose::Settle))
}

/// Reviews the changed groups from the records alone.
async fn review(world: &World) {
    let (groups, entries) = (refunds(world).groups(), refunds(world).entries());

    for due in groups.claim_reviews(&[], 0, 100).await.unwrap() {
        for change in groups.load(&due.order_id).await.unwrap().review() {
            match change {
                GroupChange::List(difference) => groups.list(difference).await.unwrap(),
                GroupChange::Update(row, change) => entries.apply(&row.number, &row.revision, &change).await.unwrap(),
                change => panic!("{change:?}"),
            };
        }
        groups.finish_review(&due).await.unwrap();
    }
}

async fn unbalanced(world: &World) -> Vec<String> {
    let audit = store::check::audit(&world.client(1, Purpose::Shop), Duration::ZERO)
        .await
        .unwrap();
    let check = audit.checks.into_iter().find(|check| check.name == "groups_balance");
    check.unwrap().examples
}

/// Inserts the overdue orders `a-1` and `a-2`, and the entry of their joint payment `a/2` at the first.
async fn insert_missed_joint(world: &World) {
    insert_orders(world, "a-1 a-2", "pending", "-1 minute").await;
    arrange(
        world,
        "insert into payments (order_id, gateway, trade_no) select id, 'wechat', 'a/2' from orders",
    )
    .await;
    record_remote(world, &joint_payment("a-1", 2), Pending, Unsupported).await;
}

fn decision() -> PaymentDecision {
    PaymentDecision {
        payment: None,
        reason: "agreed".to_owned(),
        operator: None,
    }
}

#[tokio::test]
async fn only_a_group_with_a_refund_or_entry_is_reviewed_after_a_change() {
    let world = World::without_broker().await;
    insert_missed_joint(&world).await;
    insert_orders(&world, "healthy", "pending", "1 hour").await;
    arrange(&world, "delete from group_reviews").await;

    record_local(&world, &payment("healthy", 0)).await;
    world
        .execute("update orders set status = 'cancelled' where id = 'a-2'")
        .await;

    assert_rows(&world, "select order_id from group_reviews", &["a-2"]).await;
    world.close().await;
}

#[tokio::test]
async fn any_order_of_a_refunded_joint_payment_is_listed_when_it_becomes_paid() {
    let world = World::without_broker().await;
    insert_missed_joint(&world).await;
    return_payment(&world, "a-1", "a/2").await.unwrap();
    assert!(
        refunds(&world)
            .record("overdue-a/2", &RefundProgress::Succeeded(None))
            .await
            .unwrap()
    );

    world
        .execute("update orders set status = 'paid', paid_at = now() where id = 'a-2'")
        .await;
    assert_eq!(unbalanced(&world).await, [""; 0]);
    arrange(
        &world,
        "update group_reviews set created_at = now() - interval '1 hour'",
    )
    .await;
    assert_eq!(unbalanced(&world).await, ["a-2"]);

    review(&world).await;
    assert_table(&world, OPEN, &[["a-2", "paid_after_refund"]]).await;
    assert_eq!(unbalanced(&world).await, [""; 0]);

    // The notice stays resolved.
    world
        .execute("select overdue_end_entry(refund_no, 'resolved', 'x') from refunds where kind = 'notice'")
        .await;
    review(&world).await;
    assert_rows(&world, "select order_id from refunds where state = 'needs_person'", &[]).await;
    world.close().await;
}

#[tokio::test]
async fn an_accepted_joint_payment_is_listed_until_each_order_has_ended() {
    let world = World::without_broker().await;
    insert_missed_joint(&world).await;

    for (order, open) in [("a-1", &[["a-2", "missed_by_shop"]][..]), ("a-2", &[])] {
        shop::accept_payment(&mut *world.connection().await, &id(order), &decision())
            .await
            .unwrap();
        review(&world).await;
        assert_table(&world, OPEN, open).await;
    }
    world.close().await;
}

#[tokio::test]
async fn a_waiting_order_stays_listed_after_its_entry_is_resolved() {
    let world = World::without_broker().await;
    insert_missed_joint(&world).await;
    let resolve = "select overdue_end_entry(refund_no, 'resolved', 'x') from refunds where state = 'needs_person'";

    for _ in 0..2 {
        world.execute(resolve).await;
        review(&world).await;
        let both = [["a-1", "resolved_but_waiting"], ["a-2", "resolved_but_waiting"]];
        assert_table(&world, OPEN, &both).await;
    }

    // Only another decision lets the payment pay an order.
    record_local(&world, &joint_payment("a-1", 2)).await;
    assert_eq!(world.status(&id("a-1")).await, "pending");
    world
        .execute("update orders set status = 'cancelled' where id = 'a-2'")
        .await;
    shop::accept_payment(&mut *world.connection().await, &id("a-1"), &decision())
        .await
        .unwrap();

    review(&world).await;
    assert_table::<2>(&world, OPEN, &[]).await;
    world.close().await;
}

#[tokio::test]
async fn a_joint_payment_can_be_returned_once_each_order_has_an_accepted_one() {
    let world = World::without_broker().await;
    for order in ["a-1", "a-2"] {
        insert_aged_order(&world, order, Paid).await;
    }
    arrange(&world, "update orders set transaction_id = null").await;
    arrange(
        &world,
        "insert into payments (order_id, gateway, trade_no) select id, 'wechat', 'a/42' from orders",
    )
    .await;
    arrange(&world, IN_SHOP_TABLE).await;

    for order in ["a-1", "a-2"] {
        record_remote(&world, &joint_payment(order, 42), Paid, Unknown).await;
        record_remote(&world, &payment(order, 41), Paid, Unknown).await;
    }
    for order in ["a-1", "a-2"] {
        shop::keep_payment(&mut *world.connection().await, &id(order), &decision(), None)
            .await
            .unwrap();
    }
    review(&world).await;
    assert_table(&world, OPEN, &[["a-1", "unclear_surplus"]]).await;

    return_payment(&world, "a-1", "a/42").await.unwrap();
    assert_rows(&world, "select id from orders where transaction_id = 'a/42'", &[]).await;
    world.close().await;
}

#[tokio::test]
async fn the_payment_that_remained_after_a_return_is_listed_again_when_another_one_is_accepted() {
    let world = World::without_broker().await;
    insert_aged_order(&world, "a", Paid).await;
    arrange(&world, IN_SHOP_TABLE).await;
    for minutes_ago in [42, 41] {
        record_remote(&world, &payment("a", minutes_ago), Paid, Unknown).await;
    }
    return_payment(&world, "a", "a/42").await.unwrap();
    review(&world).await;
    assert_table::<2>(&world, OPEN, &[]).await;

    record_remote(&world, &payment("a", 40), Paid, Unknown).await;
    arrange(
        &world,
        "update refunds set cause = 'wrong_amount' where trade_no = 'a/40'",
    )
    .await;
    shop::keep_payment(&mut *world.connection().await, &id("a"), &decision(), None)
        .await
        .unwrap();
    review(&world).await;

    let open_trades = "select trade_no from refunds where state = 'needs_person'";
    assert_rows(&world, open_trades, &["a/41"]).await;

    // The operator may keep both.
    shop::keep_payment(&mut *world.connection().await, &id("a"), &decision(), None)
        .await
        .unwrap();
    review(&world).await;
    assert_rows(&world, open_trades, &[]).await;
    world.close().await;
}

#[tokio::test]
async fn the_paid_order_of_a_resolved_payment_is_listed_when_a_review_for_another_order_finds_its_refund() {
    let world = World::without_broker().await;
    insert_missed_joint(&world).await;
    let changes = "select overdue_end_entry(refund_no, 'resolved', 'x') from refunds;
                   update orders set status = 'paid', paid_at = now() where id = 'a-2';
                   update payments set state = 'closed';
                   delete from group_reviews";
    arrange(&world, changes).await;

    let groups = refunds(&world).groups();
    let entry = groups.load("a-1").await.unwrap().payments.remove(0).entry.unwrap();
    groups.note_paid_back(&entry.row).await.unwrap();

    review(&world).await;
    assert_table(&world, OPEN, &[["a-2", "paid_after_refund"]]).await;
    world.close().await;
}

#[tokio::test]
async fn a_payment_from_a_statement_keeps_its_order_open_once_an_operator_has_decided() {
    let world = World::without_broker().await;
    let ids = "accepted resolved matched foreign refunded notice";
    insert_orders(&world, ids, "pending", "1 hour").await;
    insert_orders(&world, "ended", "cancelled", "1 hour").await;
    let rows = "
        insert into refunds (refund_no, order_id, trade_no, transaction_id, gateway, amount_minor, currency,
                             kind, cause, reason, state)
        select id, id, id, id, 'wechat', 1999, 'CNY', 'unmatched', 'assigned_by_operator', 'x', 'needs_person'
        from orders;
        update refunds set cause = 'older_than_order' where order_id = 'foreign';
        update refunds set amount_minor = 0 where order_id = 'refunded';
        update refunds set kind = 'notice' where order_id = 'notice'";
    arrange(&world, rows).await;

    let end = "select overdue_end_entry(refund_no, case when order_id in ('accepted', 'matched') then order_id
                                                        else 'resolved' end, 'x') from refunds";
    world.execute(end).await;

    let open_trades = "select order_id from payments where state = 'open'";
    assert_rows(&world, open_trades, &["accepted", "resolved"]).await;
    world.close().await;
}

#[tokio::test]
async fn an_order_is_listed_if_its_trade_is_found_after_the_entry_was_resolved() {
    let world = World::without_broker().await;
    insert_missed_joint(&world).await;
    insert_orders(&world, "a-3 b", "pending", "1 hour").await;
    let resolve = "update refunds set state = 'succeeded', succeeded_at = now(), resolution = 'resolved';
                   update orders set status = 'cancelled' where id in ('a-1', 'a-2');
                   delete from group_reviews";
    arrange(&world, resolve).await;

    let trades = [("a-3", "a/2"), ("b", "b")].map(|(order, trade_no)| RemoteTrade {
        order_id: id(order),
        gateway: "wechat".to_owned(),
        trade_no: trade_no.to_owned(),
    });
    let table = remote_table(world.client(1, Purpose::Settle));
    table.remember_trades(&trades).await.unwrap();
    assert_rows(&world, "select order_id from group_reviews", &["a-3"]).await;

    review(&world).await;
    assert_table(&world, OPEN, &[["a-3", "resolved_but_waiting"]]).await;
    world.close().await;
}
