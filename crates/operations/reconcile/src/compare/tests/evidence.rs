//! The edges of the period, and sources that fail or contradict each other.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use gateway_statements::Period;

use super::world::{DAY, NOON, NOW, World, time};
use crate::inputs::OrderState::{Cancelled, Paid, Unpaid};
use crate::inputs::StatementError;
use crate::report::{GapKind, Verdict};

fn around_midnight() -> World {
    let mut world = World::default();

    world.sale("created-before", Paid, 100, 1);
    world.sale("paid-before", Cancelled, 100, -1);
    world.refund("paid-before", 100, 1);
    world.sale("paid-after", Paid, 100, DAY + 1);

    for id in ["refunded-after", "own-refund"] {
        world.sale(id, Cancelled, 100, DAY - 1);
        world.refund(id, 100, DAY + 1);
    }
    world.record_refund("own-refund", DAY - 1);
    world
}

#[tokio::test]
async fn queries_explain_the_rows_around_midnight() {
    assert_eq!(around_midnight().items().await, [""; 0]);
}

#[tokio::test]
async fn without_queries_the_rows_around_midnight_are_not_verified() {
    let mut world = around_midnight();
    world.queries_fail = true;
    assert_eq!(world.report(0, Some(DAY)).await.verdict(), Verdict::Incomplete);

    world.sale("a", Cancelled, 100, NOON);
    world.order("b", Paid, NOON, &["b"]);
    assert_eq!(
        world.items().await,
        [
            "a PaidButCancelled 100 Statement",
            "b PaymentMissing 100 Statement",
            "own-refund RefundMissing 100 NotVerified",
            "paid-after PaymentMissing 100 NotVerified",
            "refunded-after PaidButCancelled 100 NotVerified",
        ]
    );
}

#[tokio::test]
async fn a_later_refund_counts_with_the_amount_of_its_statement() {
    let mut world = World::default();
    world.sale("listed", Cancelled, 100, NOON);
    world.refund("listed", 10, NOON);
    world.refund("listed", 30, DAY + NOON);
    world.sale("today", Cancelled, 100, NOON);
    world.refund("today", 30, NOW - 1);

    assert_eq!(
        world.items().await,
        [
            "listed PaidButCancelled 60 Confirmed",
            "today PaidButCancelled 100 NotVerified"
        ]
    );
}

#[tokio::test]
async fn a_refund_that_staff_have_completed_under_other_numbers_is_no_difference() {
    let mut world = World::default();
    for (id, minute) in [("same-day", NOON), ("next-day", DAY + NOON)] {
        world.sale(id, Cancelled, 100, NOON);
        world.record_refund(id, NOON);
        world.refund(id, 40, minute);
        world.refund(id, 60, minute);
    }

    assert_eq!(world.items().await, ["next-day RefundMissing 100 NotVerified"]);
}

#[tokio::test]
async fn a_statement_that_queries_contradict_is_not_verified() {
    let mut world = World::default();
    world.sale("invented", Cancelled, 100, NOON);
    world.sale("omitted", Paid, 100, NOON);
    (world.invented, world.omitted) = ("invented", "omitted");

    assert_eq!(
        world.items().await,
        [
            "invented PaidButCancelled 100 NotVerified",
            "omitted PaymentMissing 100 NotVerified"
        ]
    );
    assert_eq!(world.report(0, Some(DAY)).await.verdict(), Verdict::NotVerified);
}

#[tokio::test]
async fn orders_are_judged_by_their_state_after_the_query() {
    let mut world = World::default();
    world.sale("recorded", Unpaid, 100, NOON);
    world.sale("deleted", Unpaid, 100, NOON);

    let mut recorded = world.orders[0].clone();
    recorded.state = Paid;
    world.later_orders = Some(vec![recorded]);

    assert_eq!(world.items().await, ["deleted PaidButUnpaid 100 NotVerified"]);
}

#[tokio::test]
async fn a_failed_statement_contributes_no_rows_and_never_agrees() {
    for error in [
        StatementError::NotReady,
        StatementError::Invalid("truncated".to_owned()),
    ] {
        let mut world = World::default();
        world.sale("lost", Cancelled, 100, NOON);
        world.sale("unread", Paid, 100, NOON);
        world.sale("next-day", Paid, 100, DAY + NOON);
        world.statement_error = Some(error);

        let report = world.report(0, Some(2 * DAY)).await;

        assert_eq!(report.verdict(), Verdict::Incomplete);
        assert_eq!(report.totals.values().next().unwrap().payments.count, 1);
        assert!(report.items.totals().is_empty());
    }
}

#[tokio::test]
async fn a_broken_account_neither_hides_differences_of_another_nor_causes_any() {
    let mut broken = World::default();
    (broken.statement_error, broken.queries_fail) = (Some(StatementError::NotReady), true);

    let mut world = World::default();
    world.sale("here", Cancelled, 100, NOON);
    world.order("there", Paid, NOON, &["there"]);
    world.other_account = Some(Arc::new(broken));

    assert_eq!(
        world.items().await,
        [
            "here PaidButCancelled 100 Confirmed",
            "there PaymentMissing 100 NotVerified"
        ]
    );
}

#[tokio::test]
async fn a_partly_refunded_payment_is_not_verified_without_the_later_statements() {
    let mut world = World::default();
    world.sale("1", Cancelled, 100, -NOON);
    world.refund("1", 30, -NOON);
    assert_eq!(world.report(-DAY, Some(0)).await.verdict(), Verdict::Differs);

    world.statement_error = Some(StatementError::NotReady);
    assert_eq!(world.report(-DAY, Some(0)).await.verdict(), Verdict::NotVerified);
}

#[tokio::test]
async fn a_wallet_may_have_paid_the_rest_of_an_order() {
    let mut world = World::default();
    world.order("1", Paid, NOON, &["card", "wallet"]).trades[1].gateway = "wallet".to_owned();
    world.pay("card", 70, NOON);

    assert_eq!(world.items().await, ["card WrongAmount 70 NotVerified"]);
}

#[tokio::test]
async fn days_that_are_too_old_or_too_new_are_named() {
    let period = |since, until| Period {
        since: time(since),
        until: time(until),
    };

    let report = World::default().report(-100 * DAY + NOON, None).await;
    let gaps: Vec<_> = report.gaps.iter().map(|gap| (gap.kind, gap.period.unwrap())).collect();

    assert_eq!(report.periods["wechat"], [period(-88 * DAY, 2 * DAY)]);
    assert_eq!(
        gaps,
        [
            (GapKind::Expired, period(-100 * DAY, -88 * DAY)),
            (GapKind::OutOfScope, period(2 * DAY, NOW))
        ]
    );
}

#[tokio::test]
async fn queries_stop_after_many_differences_or_some_failures() {
    for (queries_fail, queries) in [(false, 2000), (true, 8)] {
        let mut world = World::default();
        world.queries_fail = queries_fail;
        for id in (0..2100).map(|id| id.to_string()) {
            world.order(&id, Paid, NOON, &[&id]);
        }

        assert_eq!(world.items().await.len(), 2100);
        assert_eq!(world.queries.load(Ordering::Relaxed), queries);
    }
}
