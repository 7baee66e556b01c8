//! `compatibility.sql`: the types of rows that released programs write into `refunds`.

use tests::{World, read};

use crate::rows::texts;

/// Number, reason and problem of a row, and its expected types. A row with three types has ended.
#[rustfmt::skip]
const ROWS: [(&str, &str, &str, &str); 13] = [
    ("overdue-1", "the order was closed before the payment arrived", "", "refund late"),
    ("overdue-2", "the order was paid before by 42", "", "refund second_payment"),
    ("overdue-3", "returned: the order was closed before the payment arrived", "", "refund returned_by_operator"),
    ("overdue-4", "returned: x", "gone; resolved by hand: x; accepted by hand", "refund returned_by_operator resolved"),
    ("disputed-overdue-5", "x", "the other payment is cash", "disputed other_payment"),
    ("disputed-overdue-6", "x", "it was made before the order was created", "disputed older_than_order"),
    ("shared-7", "x", "", "shared shared_transaction"),
    ("unplaced-8", "x", "1 CNY was paid instead of 2 CNY; accepted by hand: x", "unmatched wrong_amount accepted"),
    ("unplaced-9", "x", "the order that it pays does not exist; returned by hand as x", "unmatched unknown_order returned"),
    ("unplaced-10", "x", "no amount; resolved: the payment 42 is on record", "unmatched invalid_report matched"),
    ("unplaced-11", "x", "x; resolved: the order was marked as paid with it", "unmatched invalid_report accepted"),
    ("unplaced-12", "x", "the payment is older than the order, so", "unmatched older_than_order"),
    ("unplaced-13", "x", "ended by SQL", "unmatched invalid_report resolved"),
];

async fn types(world: &World, number: &str) -> String {
    let query = format!("select concat_ws(' ', kind, cause, resolution) from refunds where refund_no = '{number}'");
    texts(world, &query).await.remove(0)
}

#[tokio::test]
async fn rows_from_before_and_during_an_upgrade_get_the_same_types() {
    let world = World::without_broker().await;

    for trigger in ["disable", "enable"] {
        world
            .execute(&format!(
                "delete from refunds; alter table refunds {trigger} trigger refund_written"
            ))
            .await;
        for (number, reason, problem, expected) in ROWS {
            let state = if expected.split(' ').count() == 3 {
                "'succeeded', now()"
            } else {
                "'needs_person', null"
            };
            let insert = format!(
                "insert into refunds (refund_no, order_id, gateway, trade_no, reason, problem, state, succeeded_at)
                 values ('{number}', 'a', 'wechat', 'a', '{reason}', '{problem}', {state})"
            );
            world.execute(&insert).await;
        }
        if trigger == "disable" {
            world.execute("alter table refunds enable trigger refund_written").await;
            world.execute(&read("migrations/functions/payment_refunds.sql")).await;
        }

        for (number, .., expected) in ROWS {
            assert_eq!(types(&world, number).await, expected, "{number}");
        }
        assert_eq!(
            texts(&world, "select refund_no from refunds where recheck_at is not null").await,
            ["overdue-1"]
        );
    }

    let decide = "update refunds set refund_no = refund_as, reason = 'the order was paid before by 42'
                  where refund_no = 'disputed-overdue-5'";
    world.execute(decide).await;
    assert_eq!(types(&world, "overdue-5").await, "refund second_payment");
    world.close().await;
}
