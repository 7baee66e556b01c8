//! `claim_reviews.sql` and `payment_entries.sql`: changes of entries while they wait for an operator.

use database::Purpose;
use order::OrderStatus::{Cancelled, Paid, Pending};
use shop_types::ShopRecord::{Other, This, Unknown, Unsupported};
use store::money::{EntryChange, Refunds};
use tests::World;

use crate::payment_helpers::{insert_aged_order, payment, reasons, record_remote};
use crate::rows::{arrange, assert_rows, insert_orders};

const ACCEPT_ALL: &str = "select overdue_end_entry(refund_no, 'accepted', 'x') from refunds";

/// Inserts pending orders, each with a minute-old entry for a payment that the shop has missed.
async fn insert_missed(world: &World, ids: &str) -> Refunds {
    insert_orders(world, ids, "pending", "-1 minute").await;
    for id in ids.split(' ') {
        record_remote(world, &payment(id, 2), Pending, Unsupported).await;
    }

    arrange(world, "update refunds set created_at = now() - interval '1 minute'").await;
    Refunds::new(world.client(1, Purpose::Settle))
}

#[tokio::test]
async fn a_due_entry_is_claimed_once_and_again_when_its_order_ends() {
    let world = World::without_broker().await;
    let refunds = insert_missed(&world, "due new later other-gateway resolved").await;
    let differences = "
        update refunds set updated_at = now() - interval '1 day';
        update refunds set created_at = now() + interval '1 hour' where order_id = 'new';
        update refunds set next_attempt_at = now() + interval '1 hour' where order_id = 'later';
        update refunds set gateway = 'alipay' where order_id = 'other-gateway';
        select overdue_end_entry(refund_no, 'resolved', 'x') from refunds where order_id = 'resolved';
        delete from group_reviews";
    arrange(&world, differences).await;
    let claim_orders = async || {
        let due = refunds.groups().claim_reviews(&["wechat".to_owned()], 10, 10).await;
        Vec::from_iter(due.unwrap().into_iter().map(|review| review.order_id))
    };

    assert_eq!(claim_orders().await, ["due"]);
    assert!(claim_orders().await.is_empty());

    world
        .execute("update orders set status = 'cancelled' where id = 'due'")
        .await;
    assert_eq!(claim_orders().await, ["due"]);
    world.close().await;
}

#[tokio::test]
async fn a_review_does_not_overwrite_a_change_that_was_made_meanwhile() {
    let world = World::without_broker().await;
    let refunds = insert_missed(&world, "unchanged accepted revised").await;
    let mut claimed = Vec::new();
    for order in ["unchanged", "accepted", "revised"] {
        let group = refunds.groups().load(order).await.unwrap();
        claimed.extend(group.payments[0].open_row().cloned());
    }
    let changes = format!(
        "{ACCEPT_ALL} where order_id = 'accepted';
         select overdue_revise_entry(refund_no, 'other_payment', null) from refunds where order_id = 'revised'"
    );
    arrange(&world, &changes).await;

    for entry in &claimed {
        let is_applied = refunds
            .entries()
            .apply(&entry.number, &entry.revision, &EntryChange::EndReturned)
            .await
            .unwrap();
        assert_eq!(is_applied, entry.order_id == "unchanged", "{entry:?}");
    }

    assert_eq!(reasons(&world, "unchanged").await, ["returned_by_shop"]);
    world.close().await;
}

#[tokio::test]
async fn an_acceptance_by_an_earlier_release_reopens_after_a_cancellation_and_survives_repeated_reports() {
    let world = World::without_broker().await;
    insert_missed(&world, "a").await;
    arrange(&world, ACCEPT_ALL).await;

    world.execute("update orders set status = 'cancelled'").await;
    record_remote(&world, &payment("a", 2), Cancelled, Unknown).await;
    world
        .execute("select overdue_reopen_entry(refund_no, 'cancelled_by_shop', 'x', false) from refunds")
        .await;
    record_remote(&world, &payment("a", 2), Cancelled, Unknown).await;

    assert_eq!(reasons(&world, "a").await, ["cancelled_by_shop"]);
    world.close().await;
}

#[tokio::test]
async fn a_revised_entry_does_not_become_a_refund() {
    let world = World::without_broker().await;
    let revise =
        "select overdue_revise_entry(refund_no, 'invalid_report', null) from refunds where order_id = 'revised'";

    for order in ["revised", "unchanged"] {
        insert_aged_order(&world, order, Paid).await;
        record_remote(&world, &payment(order, 40), Paid, Other(None)).await;
        world.execute(revise).await;
        record_remote(&world, &payment(order, 41), Paid, This).await;
    }

    assert_rows(
        &world,
        "select order_id from refunds where kind = 'refund'",
        &["unchanged"],
    )
    .await;
    world.close().await;
}
