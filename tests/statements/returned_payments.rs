//! `return_payment.sql`: which payments an operator can refund, and what else changes then.

use shop::{OrderError, PaymentDecision};
use tests::World;

use crate::payment_helpers::return_payment;
use crate::rows::{arrange, assert_rows, assert_table, id, insert_orders, query_strings};

/// Inserts a payment that waits for an operator. `number` is its trade number, transaction ID and entry number.
async fn insert_entry(world: &World, order: &str, number: &str, cause: &str) {
    let entry = format!(
        "insert into refunds (order_id, refund_no, trade_no, transaction_id, cause,
                              kind, gateway, amount_minor, currency, reason, state)
         values ('{order}', '{number}', '{number}', '{number}', '{cause}',
                 'disputed', 'wechat', 1999, 'CNY', 'x', 'needs_person')"
    );
    arrange(world, &entry).await;
}

#[track_caller]
fn assert_not_waiting<T: std::fmt::Debug>(result: &Result<T, OrderError>) {
    assert!(matches!(result, Err(OrderError::NoWaitingPayment(_))), "{result:?}");
}

#[tokio::test]
async fn the_payment_that_pays_an_order_cannot_be_returned_until_the_order_is_cancelled() {
    let world = World::without_broker().await;
    insert_orders(&world, "a", "paid", "0").await;
    arrange(&world, "update orders set transaction_id = 'first'").await;
    insert_entry(&world, "a", "first", "other_payment").await;
    insert_entry(&world, "a", "second", "other_payment").await;

    assert_not_waiting(&return_payment(&world, "a", "first").await);
    return_payment(&world, "a", "second").await.unwrap();

    // The dropped constraints do not exist on a view.
    let cancel = "
        alter table orders drop constraint orders_check, drop constraint orders_check2;
        update orders set status = 'cancelled'";
    arrange(&world, cancel).await;
    return_payment(&world, "a", "first").await.unwrap();
    world.close().await;
}

#[tokio::test]
async fn a_payment_that_is_shared_or_has_a_refund_cannot_be_returned() {
    let world = World::without_broker().await;
    insert_orders(&world, "a", "closed", "0").await;
    insert_entry(&world, "a", "t-1", "late").await;

    for kind in ["shared", "refund", "notice"] {
        arrange(&world, &format!("update refunds set kind = '{kind}'")).await;
        assert_not_waiting(&return_payment(&world, "a", "t-1").await);
    }
    world.close().await;
}

#[tokio::test]
async fn a_resolved_partial_refund_can_be_accepted_once_but_not_returned() {
    let world = World::without_broker().await;
    insert_orders(&world, "a", "closed", "0").await;
    insert_entry(&world, "a", "t-1", "refunded_at_gateway").await;
    let resolve = "
        update refunds set went_back = true, state = 'succeeded', succeeded_at = now(), resolution = 'resolved'";
    arrange(&world, resolve).await;

    let decision = PaymentDecision {
        payment: None,
        reason: "the rest is enough".into(),
        operator: None,
    };
    let keep = async || shop::keep_payment(&mut world.pool.acquire().await.unwrap(), &id("a"), &decision, None).await;

    assert_not_waiting(&return_payment(&world, "a", "t-1").await);
    keep().await.unwrap();
    assert_not_waiting(&keep().await);
    world.close().await;
}

#[tokio::test]
async fn a_refund_is_rechecked_only_if_the_shop_has_not_marked_its_order_as_paid() {
    let world = World::without_broker().await;

    for (order, status, cause) in [
        ("unpaid", "closed", "before_start"),
        ("paid", "paid", "other_payment"),
        ("paid-at-shop", "closed", "paid_after_close"),
    ] {
        insert_orders(&world, order, status, "0").await;
        insert_entry(&world, order, order, cause).await;
        return_payment(&world, order, order).await.unwrap();
    }

    let rechecked = "select order_id from refunds where recheck_at is not null";
    assert_rows(&world, rechecked, &["unpaid"]).await;
    world.close().await;
}

#[tokio::test]
async fn an_order_gets_the_remaining_transaction_only_if_it_is_paid_and_has_no_other() {
    let world = World::without_broker().await;
    insert_orders(&world, "unnamed cash", "paid", "0").await;
    insert_orders(&world, "cancelled", "cancelled", "0").await;
    arrange(&world, "update orders set transaction_id = 'till-1' where id = 'cash'").await;

    for order in ["unnamed", "cash", "cancelled"] {
        let returned = format!("{order}/1");
        insert_entry(&world, order, &returned, "unclear_surplus").await;
        insert_entry(&world, order, &format!("{order}/2"), "unclear_surplus").await;
        return_payment(&world, order, &returned).await.unwrap();
    }

    let expected = [["cancelled", "null"], ["cash", "till-1"], ["unnamed", "unnamed/2"]];
    assert_table(&world, "select id, transaction_id from orders", &expected).await;
    world.close().await;
}

#[tokio::test]
async fn the_last_unclear_payment_stays_listed_if_its_order_has_an_accepted_one() {
    let world = World::without_broker().await;
    insert_orders(&world, "a b", "paid", "0").await;
    for (order, resolution) in [("a", "accepted"), ("b", "resolved")] {
        insert_entry(&world, order, &format!("{order}/0"), "wrong_amount").await;
        let end = format!(
            "select overdue_end_entry(refund_no, '{resolution}', 'x') from refunds where trade_no = '{order}/0'"
        );
        arrange(&world, &end).await;
    }

    for order in ["a", "b"] {
        let returned = format!("{order}/1");
        insert_entry(&world, order, &returned, "unclear_surplus").await;
        insert_entry(&world, order, &format!("{order}/2"), "unclear_surplus").await;
        return_payment(&world, order, &returned).await.unwrap();
    }

    let open = "select order_id, trade_no from refunds where state = 'needs_person'";
    assert_table(&world, open, &[["a", "a/2"]]).await;
    world.close().await;
}

#[tokio::test]
async fn the_same_trade_number_at_another_gateway_does_not_make_a_payment_joint() {
    let world = World::without_broker().await;
    insert_orders(&world, "a", "closed", "0").await;
    insert_orders(&world, "unrelated", "paid", "0").await;
    insert_entry(&world, "a", "t-1", "before_start").await;
    let trades = "
        insert into payments (order_id, gateway, trade_no)
        values ('a', 'wechat', 't-1'), ('unrelated', 'alipay', 't-1')";
    arrange(&world, trades).await;

    return_payment(&world, "a", "t-1").await.unwrap();

    let expected = [["a", "paid", "false"], ["unrelated", "open", "false"]];
    assert_table(&world, "select order_id, state, combined from payments", &expected).await;
    world.close().await;
}

#[tokio::test]
async fn a_joint_payment_can_be_returned_if_its_other_order_was_paid_differently() {
    let world = World::without_broker().await;
    insert_orders(&world, "a", "closed", "0").await;
    insert_orders(&world, "cash", "paid", "0").await;
    insert_entry(&world, "a", "joint", "joint_payment").await;
    let rows = "
        update orders set transaction_id = 'till-1' where id = 'cash';
        insert into payments (order_id, gateway, trade_no) select id, 'wechat', 'joint' from orders";
    arrange(&world, rows).await;

    return_payment(&world, "a", "joint").await.unwrap();

    assert_rows(&world, "select trade_no from refunds where kind = 'refund'", &["joint"]).await;
    world.close().await;
}

#[tokio::test]
async fn the_last_unclear_payment_is_accepted_only_if_its_order_is_paid_and_nothing_else_is_wrong() {
    let world = World::without_broker().await;
    insert_orders(&world, "accepted-before kept revised", "paid", "0").await;
    insert_orders(&world, "cancelled", "cancelled", "0").await;
    let orders = ["accepted-before", "cancelled", "kept", "revised"];
    for order in orders {
        insert_entry(&world, order, &format!("{order}/1"), "unclear_surplus").await;
        insert_entry(&world, order, &format!("{order}/2"), "unclear_surplus").await;
    }
    let changes = "select overdue_end_entry('accepted-before/2', 'accepted', 'x'),
                          overdue_revise_entry('revised/2', 'refunded_at_gateway', null)";
    arrange(&world, changes).await;

    for order in orders {
        return_payment(&world, order, &format!("{order}/1")).await.unwrap();
    }

    let open = "select trade_no from refunds where state = 'needs_person'";
    assert_rows(&world, open, &["cancelled/2", "revised/2"]).await;
    let named = "select transaction_id from orders where id = 'accepted-before'";
    assert_rows(&world, named, &["accepted-before/2"]).await;
    world.close().await;
}

#[tokio::test]
async fn returning_a_payment_that_is_certainly_surplus_does_not_write_its_order() {
    let world = World::without_broker().await;
    insert_orders(&world, "a", "paid", "0").await;
    insert_entry(&world, "a", "t-1", "other_payment").await;
    let row_version = "select xmin from orders";
    let before = query_strings(&world, row_version).await;

    return_payment(&world, "a", "t-1").await.unwrap();

    assert_eq!(query_strings(&world, row_version).await, before);
    world.close().await;
}

#[tokio::test]
async fn returning_the_payment_of_a_deleted_order_closes_only_the_trades_of_other_orders() {
    let world = World::without_broker().await;
    insert_entry(&world, "deleted", "joint", "unknown_order").await;
    let trades = "insert into payments (order_id, gateway, trade_no)
                  values ('deleted', 'wechat', 'joint'), ('other', 'wechat', 'joint')";
    arrange(&world, trades).await;

    return_payment(&world, "deleted", "joint").await.unwrap();

    assert_rows(
        &world,
        "select order_id from payments where state = 'closed'",
        &["other"],
    )
    .await;
    world.close().await;
}

#[tokio::test]
async fn an_order_is_not_named_after_an_earlier_entry_of_the_returned_payment() {
    let world = World::without_broker().await;
    insert_orders(&world, "a", "paid", "0").await;
    for number in ["earlier", "t-1"] {
        insert_entry(&world, "a", number, "unclear_surplus").await;
    }
    let earlier = "update refunds set transaction_id = 't-1'; select overdue_end_entry('earlier', 'accepted', 'x')";
    arrange(&world, earlier).await;

    return_payment(&world, "a", "t-1").await.unwrap();

    assert_rows(&world, "select transaction_id from orders", &["null"]).await;
    world.close().await;
}
