//! `record_payments.sql` and `paid_after_close.sql`: the entries that a decision replaces, and those that stay.

use database::Purpose;
use order::OrderStatus::{Paid, Pending};
use shop_types::ShopRecord::{This, Unknown, Unsupported};
use store::orders::remote::ShopRechecks;
use tests::World;

use crate::payment_helpers::{joint_payment, payment, record_local, record_remote};
use crate::rows::{ENTRIES, arrange, assert_rows, id, insert_orders};

const OPEN: &str = "select refund_no from refunds where state = 'needs_person'";

#[tokio::test]
async fn the_entry_of_a_partly_refunded_payment_stays_when_the_shop_records_it() {
    let world = World::without_broker().await;
    insert_orders(&world, "intact reduced", "paid", "0").await;
    arrange(&world, &format!("{ENTRIES}; select overdue_reduce_entry('reduced', 5)")).await;

    for order in ["intact", "reduced"] {
        record_remote(&world, &payment(order, 1), Paid, This).await;
    }

    assert_rows(&world, OPEN, &["reduced"]).await;
    world.close().await;
}

#[tokio::test]
async fn a_joint_payment_ends_the_entry_of_its_other_order_unless_no_later_decision_would_list_it() {
    let world = World::without_broker().await;
    let pairs = ["accepted", "hold", "paid", "recorded", "waiting"];
    insert_orders(
        &world,
        &pairs.map(|pair| format!("{pair}-1")).join(" "),
        "pending",
        "1 hour",
    )
    .await;
    insert_orders(&world, "accepted-2 recorded-2 waiting-2", "pending", "1 hour").await;
    insert_orders(&world, "hold-2", "cancelled", "1 hour").await;
    insert_orders(&world, "paid-2", "paid", "1 hour").await;
    let rows = format!(
        "{ENTRIES} where id like '%-2';
         update refunds set trade_no = replace(order_id, '-2', '/1'), transaction_id = replace(order_id, '-2', '/1');
         insert into payments (order_id, gateway, trade_no) select id, 'wechat', split_part(id, '-', 1) || '/1' from orders;
         update refunds set accepted_at = now() where order_id = 'accepted-2';
         update payments set state = 'paid', transaction_id = trade_no, combined = true where order_id = 'recorded-2';
         insert into order_log (order_id, from_status, to_status, reason, actor, idempotency_key)
         values ('hold-2', 'pending', 'pending', 'x', 'shop', 'unclassified:hold-2')"
    );
    arrange(&world, &rows).await;

    for pair in pairs {
        record_local(&world, &joint_payment(&format!("{pair}-1"), 1)).await;
    }

    assert_rows(&world, OPEN, &["accepted-2", "hold-2", "recorded-2"]).await;
    world.close().await;
}

#[tokio::test]
async fn only_a_dispute_at_the_same_gateway_replaces_the_notice_of_a_statement() {
    let world = World::without_broker().await;
    insert_orders(&world, "disputed other-gateway", "closed", "-1 minute").await;
    insert_orders(&world, "missed", "pending", "-1 minute").await;
    let notices = "
        select overdue_add_notice(id, 'joint_in_statement', 'sibling', 'wechat', id || '/2', null, 1999, 'CNY', 'x', 'x')
        from orders;
        update refunds set gateway = 'alipay' where refund_no = 'other-gateway'";
    arrange(&world, notices).await;

    record_remote(&world, &payment("missed", 2), Pending, Unsupported).await;
    for order in ["disputed", "other-gateway"] {
        record_remote(&world, &payment(order, 2), Paid, Unknown).await;
    }

    assert_rows(
        &world,
        &format!("{OPEN} and kind = 'notice'"),
        &["missed", "other-gateway"],
    )
    .await;
    world.close().await;
}

#[tokio::test]
async fn a_refund_that_is_no_longer_rechecked_does_not_replace_the_notice_of_an_overwritten_close() {
    let world = World::without_broker().await;
    insert_orders(&world, "old rechecked", "closed", "-1 minute").await;
    let rows = format!(
        "{ENTRIES};
         update refunds set kind = 'refund', cause = 'late', state = 'succeeded', succeeded_at = now(),
                            recheck_at = case order_id when 'rechecked' then now() end"
    );
    arrange(&world, &rows).await;

    let rechecks = ShopRechecks::new(world.client(1, Purpose::Settle));
    let reported = rechecks.report_paid_after_close(&[&id("old"), &id("rechecked")]).await;

    assert_eq!(reported.unwrap(), [id("old")]);
    world.close().await;
}
