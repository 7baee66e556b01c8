//! `compatibility.sql`: released versions write `refunds` without the columns `kind`, `cause` and `resolution`, so the
//! database derives these from the refund number and the free-text columns.

use tests::{World, read};

use crate::rows::{assert_rows, assert_table};

/// A refund as a released version writes it.
struct LegacyRefund {
    number: &'static str,
    reason: &'static str,
    problem: &'static str,
    is_finished: bool,
    /// Expected `[kind, cause, resolution]`. Only a finished refund has a resolution.
    expected: [&'static str; 3],
}

const REFUNDS: &[LegacyRefund] = &[
    LegacyRefund {
        number: "overdue-1",
        reason: "the order was closed before the payment arrived",
        problem: "",
        is_finished: false,
        expected: ["refund", "late", "null"],
    },
    LegacyRefund {
        number: "overdue-2",
        reason: "the order was paid before by 42",
        problem: "",
        is_finished: false,
        expected: ["refund", "second_payment", "null"],
    },
    LegacyRefund {
        number: "overdue-3",
        reason: "returned: the order was closed before the payment arrived",
        problem: "",
        is_finished: false,
        expected: ["refund", "returned_by_operator", "null"],
    },
    LegacyRefund {
        number: "overdue-4",
        reason: "returned: x",
        problem: "gone; resolved by hand: x; accepted by hand",
        is_finished: true,
        expected: ["refund", "returned_by_operator", "resolved"],
    },
    LegacyRefund {
        number: "disputed-overdue-5",
        reason: "x",
        problem: "the other payment is cash",
        is_finished: false,
        expected: ["disputed", "other_payment", "null"],
    },
    LegacyRefund {
        number: "disputed-overdue-6",
        reason: "x",
        problem: "it was made before the order was created",
        is_finished: false,
        expected: ["disputed", "older_than_order", "null"],
    },
    LegacyRefund {
        number: "shared-7",
        reason: "x",
        problem: "",
        is_finished: false,
        expected: ["shared", "shared_transaction", "null"],
    },
    LegacyRefund {
        number: "unplaced-8",
        reason: "x",
        problem: "1 CNY was paid instead of 2 CNY; accepted by hand: x",
        is_finished: true,
        expected: ["unmatched", "wrong_amount", "accepted"],
    },
    LegacyRefund {
        number: "unplaced-9",
        reason: "x",
        problem: "the order that it pays does not exist; returned by hand as x",
        is_finished: true,
        expected: ["unmatched", "unknown_order", "returned"],
    },
    LegacyRefund {
        number: "unplaced-10",
        reason: "x",
        problem: "no amount; resolved: the payment 42 is on record",
        is_finished: true,
        expected: ["unmatched", "invalid_report", "matched"],
    },
    LegacyRefund {
        number: "unplaced-11",
        reason: "x",
        problem: "x; resolved: the order was marked as paid with it",
        is_finished: true,
        expected: ["unmatched", "invalid_report", "accepted"],
    },
    LegacyRefund {
        number: "unplaced-12",
        reason: "x",
        problem: "the payment is older than the order, so",
        is_finished: false,
        expected: ["unmatched", "older_than_order", "null"],
    },
    LegacyRefund {
        number: "unplaced-13",
        reason: "x",
        problem: "ended by SQL",
        is_finished: true,
        expected: ["unmatched", "invalid_report", "resolved"],
    },
];

async fn insert_legacy_refunds(world: &World) {
    let insert = "
        insert into refunds (refund_no, order_id, gateway, trade_no, reason, problem, state, succeeded_at)
        values ($1, 'a', 'wechat', 'a', $2, $3,
                case when $4 then 'succeeded' else 'needs_person' end, case when $4 then now() end)";

    for refund in REFUNDS {
        sqlx::query(insert)
            .bind(refund.number)
            .bind(refund.reason)
            .bind(refund.problem)
            .bind(refund.is_finished)
            .execute(&world.pool)
            .await
            .unwrap();
    }
}

async fn assert_classified_as(world: &World, number: &str, expected: [&str; 3]) {
    let query = format!("select kind, cause, resolution from refunds where refund_no = '{number}'");
    assert_table(world, &query, &[expected]).await;
}

async fn assert_all_classified(world: &World) {
    for refund in REFUNDS {
        assert_classified_as(world, refund.number, refund.expected).await;
    }

    let rechecked = "select refund_no from refunds where recheck_at is not null";
    assert_rows(world, rechecked, &["overdue-1"]).await;
}

#[tokio::test]
async fn migration_classifies_refunds_written_before_the_upgrade() {
    let world = World::without_broker().await;

    world
        .execute("alter table refunds disable trigger refund_written")
        .await;
    insert_legacy_refunds(&world).await;

    world.execute("alter table refunds enable trigger refund_written").await;

    world.execute(&read("migrations/functions/payment_refunds.sql")).await;

    assert_all_classified(&world).await;
    world.close().await;
}

#[tokio::test]
async fn trigger_classifies_refunds_written_during_the_upgrade() {
    let world = World::without_broker().await;

    insert_legacy_refunds(&world).await;

    assert_all_classified(&world).await;
    world.close().await;
}

#[tokio::test]
async fn trigger_reclassifies_a_disputed_payment_that_becomes_a_refund() {
    let world = World::without_broker().await;
    insert_legacy_refunds(&world).await;

    let decide = "
        update refunds set refund_no = refund_as, reason = 'the order was paid before by 42'
        where refund_no = 'disputed-overdue-5'";
    world.execute(decide).await;

    assert_classified_as(&world, "overdue-5", ["refund", "second_payment", "null"]).await;
    world.close().await;
}

#[tokio::test]
async fn trigger_keeps_the_classification_that_a_current_version_writes() {
    let world = World::without_broker().await;
    insert_legacy_refunds(&world).await;

    let decide = "
        update refunds set refund_no = refund_as, kind = 'refund', cause = 'late'
        where refund_no = 'disputed-overdue-5'";
    world.execute(decide).await;

    assert_classified_as(&world, "overdue-5", ["refund", "late", "null"]).await;
    world.close().await;
}

#[tokio::test]
async fn trigger_sets_an_obstacle_only_for_a_refund_whose_payment_pays_the_order() {
    let world = World::without_broker().await;
    insert_legacy_refunds(&world).await;

    let report = "update refunds set problem = 'the order is paid with this payment' where refund_no = 'overdue-1'";
    world.execute(report).await;

    let obstacles = "select refund_no, obstacle from refunds where obstacle is not null";
    assert_table(&world, obstacles, &[["overdue-1", "paid_after_close"]]).await;
    world.close().await;
}
