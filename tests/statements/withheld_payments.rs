//! `withheld_payments.sql` and `payment_facts.sql`: payments that pay no order without an operator.

use database::Purpose;
use order::OrderStatus::Paid;
use shop_types::ShopRecord::{Unknown, Unnamed};
use store::orders::held_orders::OrderStock;
use store::orders::{Actor, Payment};
use tests::{World, remote_table};

use crate::payment_helpers::{insert_aged_order, joint_payment, payment, reasons, record_local, record_remote};
use crate::rows::{ENTRIES, arrange, assert_rows, id, insert_orders};

/// Asserts that exactly these orders' payments are withheld from a shop, and that the others pay their orders.
async fn assert_withheld(world: &World, payments: &[Payment], expected: &[&str]) {
    let table = remote_table(world.client(1, Purpose::Settle));
    let mut withheld = Vec::from_iter(table.withheld_payments(payments).await.unwrap());
    withheld.sort();
    assert_eq!(withheld, Vec::from_iter(expected.iter().map(|order| id(order))));

    for payment in payments {
        record_local(world, payment).await;
        let is_paid = world.status(&payment.id).await == "paid";
        assert_eq!(is_paid, !expected.contains(&payment.id.as_str()), "{}", payment.id);
    }
}

#[tokio::test]
async fn a_resolved_payment_pays_no_waiting_order() {
    let world = World::without_broker().await;
    let ids = "accepted disputed notice other-gateway other-transaction resolved";
    insert_orders(&world, &format!("{ids} already-paid"), "pending", "1 hour").await;
    let rows = format!(
        "{ENTRIES};
         update orders set status = 'paid', paid_at = now() where id = 'already-paid';
         update refunds set state = 'succeeded', succeeded_at = now(),
                            resolution = case order_id when 'accepted' then order_id else 'resolved' end;
         update refunds set kind = order_id where order_id in ('notice', 'disputed');
         update refunds set gateway = 'alipay' where order_id = 'other-gateway';
         update refunds set transaction_id = 'x' where order_id = 'other-transaction'"
    );
    arrange(&world, &rows).await;

    let payments = Vec::from_iter(ids.split(' ').chain(["already-paid"]).map(|order| payment(order, 1)));
    assert_withheld(&world, &payments, &["disputed", "resolved"]).await;
    world.close().await;
}

#[tokio::test]
async fn a_resolved_payment_keeps_its_order_open_unless_it_was_refunded() {
    let world = World::without_broker().await;
    let ids = ["by-overdue", "by-staff", "failed", "in-part", "resolved"];
    insert_orders(&world, &ids.join(" "), "pending", "-1 minute").await;
    let rows = format!(
        "{ENTRIES};
         insert into payments (order_id, gateway, trade_no, state, transaction_id)
         select order_id, gateway, trade_no, 'paid', transaction_id from refunds;
         update refunds set kind = 'refund' where order_id in ('by-overdue', 'failed');
         update refunds set kind = 'disputed' where kind <> 'refund';
         update refunds set state = 'succeeded', succeeded_at = now(),
                            resolution = case when order_id <> 'by-overdue' then 'resolved' end;
         update refunds set went_back = true where order_id in ('by-staff', 'in-part');
         update refunds set amount_minor = 0 where order_id = 'by-staff'"
    );
    arrange(&world, &rows).await;

    let actor = Actor::on_timeout("worker");
    world
        .direct_close()
        .close_due(&ids.map(id), &actor, None)
        .await
        .unwrap();

    assert_rows(&world, "select id from orders where status = 'closed'", &ids[..2]).await;
    world.close().await;
}

#[tokio::test]
async fn a_partial_refund_counts_for_every_order_of_a_joint_payment() {
    let world = World::without_broker().await;
    let groups = ["accepted", "disputed", "elsewhere", "intact", "reduced"];
    insert_orders(&world, &groups.join(" "), "cancelled", "1 hour").await;
    let rows = format!(
        "{ENTRIES};
         update refunds set went_back = order_id <> 'intact';
         update refunds set state = 'succeeded', succeeded_at = now(), resolution = 'accepted' where order_id = 'accepted';
         update refunds set kind = 'disputed' where order_id = 'disputed';
         update refunds set gateway = 'alipay' where order_id = 'elsewhere'"
    );
    arrange(&world, &rows).await;

    let siblings = groups.map(|group| format!("{group}-2"));
    insert_orders(&world, &siblings.join(" "), "pending", "1 hour").await;
    let payments = siblings.each_ref().map(|order| joint_payment(order, 1));
    assert_withheld(&world, &payments, &["disputed-2", "reduced-2"]).await;
    world.close().await;
}

#[tokio::test]
async fn the_earlier_payment_of_an_order_on_hold_goes_to_an_operator_also_after_its_release() {
    let world = World::without_broker().await;
    insert_orders(&world, "old paid-since logged", "pending", "-1 day").await;
    insert_orders(&world, "in-flight", "pending", "-1 minute").await;
    let rows = "
        update orders set created_at = now() - interval '2 days';
        delete from order_log;
        insert into order_log (order_id, to_status, reason, actor) values ('logged', 'pending', 'x', 'x');
        delete from order_book;
        insert into order_book (is_elsewhere, held_before, registered_at)
        values (false, now() - interval '1 hour', now() - interval '1 hour')";
    arrange(&world, rows).await;
    let client = world.client(1, Purpose::Shop);
    store::orders::held_orders::close_held_orders(&client, OrderStock::Release)
        .await
        .unwrap();

    let payments = [("old", 90), ("paid-since", 62), ("logged", 90), ("in-flight", 90)];
    assert_withheld(&world, &payments.map(|(order, age)| payment(order, age)), &["old"]).await;
    assert_eq!(reasons(&world, "old").await, ["old_order"]);
    world.close().await;
}

#[tokio::test]
async fn an_order_that_skipped_the_payment_page_is_not_paid_by_a_listed_payment() {
    let world = World::without_broker().await;
    let ids = ["accepted", "from-waiting", "no-names", "on-delivery", "unlisted"];
    insert_orders(&world, &ids.join(" "), "paid", "1 hour").await;
    let rows = format!(
        "{ENTRIES} where id <> 'unlisted';
         update orders set transaction_id = null, created_at = now() - interval '1 hour';
         update refunds set accepted_at = now() where order_id = 'accepted';
         insert into order_log (order_id, from_status, to_status, reason, actor, idempotency_key)
         select id, 'pending', 'pending', 'x', 'shop', 'unclassified:' || id from orders;
         insert into order_log (order_id, from_status, to_status, reason, actor)
         values ('from-waiting', 'cancelled', 'pending', 'x', 'shop');
         insert into order_log (order_id, from_status, to_status, reason, actor)
         select id, 'pending', 'paid', 'x', 'shop' from orders"
    );
    arrange(&world, &rows).await;

    for order in ids {
        let record = if order == "no-names" { Unknown } else { Unnamed };
        record_remote(&world, &payment(order, 1), Paid, record).await;
    }

    let listed = "select order_id from refunds where state = 'needs_person'";
    assert_rows(&world, listed, &["on-delivery"]).await;
    world.close().await;
}

#[tokio::test]
async fn an_accepted_payment_without_a_paid_trade_makes_a_later_one_surplus() {
    let world = World::without_broker().await;
    for order in ["accepted", "resolved"] {
        insert_aged_order(&world, order, Paid).await;
    }
    let rows = format!(
        "{ENTRIES} where status = 'paid';
         update orders set transaction_id = null;
         update refunds set state = 'succeeded', succeeded_at = now(), resolution = order_id"
    );
    arrange(&world, &rows).await;

    for order in ["accepted", "resolved"] {
        record_remote(&world, &payment(order, 0), Paid, Unknown).await;
    }

    assert_rows(
        &world,
        "select order_id from refunds where kind = 'refund'",
        &["accepted"],
    )
    .await;
    world.close().await;
}
