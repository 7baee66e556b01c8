//! The kinds of differences, and the cases that only resemble them.

use std::sync::atomic::Ordering;

use gateway_statements::RowKind;
use proptest::prelude::{Just, Strategy, proptest};

use super::world::{DAY, NOON, World};
use crate::inputs::Handling;
use crate::inputs::OrderState::{Cancelled, Paid, Unclassified, Unpaid};
use crate::report::{CandidateReason, GapKind, Verdict};

fn ordinary_day() -> World {
    let mut world = World::default();

    world.sale("paid", Paid, 100, NOON);
    world.order("abandoned", Cancelled, NOON, &["abandoned"]);
    world.order("free", Paid, NOON, &["free"]).amount.minor = 0;
    world.order("wallet", Paid, NOON, &["wallet"]).trades[0].is_queried = false;

    for (id, state, paid, refunded) in [
        ("late", Cancelled, 100, 100),
        ("returned", Paid, 100, 40),
        ("corrected", Paid, 130, 30),
    ] {
        world.sale(id, state, paid, NOON);
        world.refund(id, refunded, NOON + 1);
    }

    world.order("in-parts", Paid, NOON, &["deposit", "rest"]);
    world.pay("deposit", 30, NOON);
    world.pay("rest", 70, NOON);
    world.refund("deposit", 30, NOON + 1);

    world.order("joint-1", Paid, NOON, &["joint"]);
    world.order("joint-2", Paid, NOON, &["joint"]);
    world.pay("joint", 200, NOON);

    world.order("combined", Paid, NOON, &["combined:P1:842317"]);
    world.pay("842317", 100, NOON);

    world.order("old", Paid, -400 * DAY, &["old"]);
    world.pay("old", 100, NOON);
    world
}

fn day_with_differences() -> World {
    let mut world = ordinary_day();

    world.sale("a", Cancelled, 100, NOON);
    world.refund("a", 30, NOON + 5);
    world.sale("b", Unpaid, 100, NOON);
    world.sale("c", Unclassified, 100, NOON);

    world.order("d", Paid, NOON, &["d1", "d2"]).paid_with = Some("Td2".to_owned());
    world.pay("d1", 100, NOON);
    world.pay("d2", 100, NOON + 1);

    world.sale("e", Paid, 99, NOON);
    world.sale("f", Paid, 101, NOON);
    world.order("g", Paid, NOON, &["g"]);
    world.pay("g", 100, NOON).amount.currency = "HKD".to_owned();

    world.order("h", Paid, NOON, &["h"]);
    world.sale("i", Cancelled, 100, NOON);
    world.record_refund("i", NOON);

    world.order("j1", Paid, NOON, &["j"]);
    world.order("j2", Cancelled, NOON, &["j"]);
    world.pay("j", 200, NOON);

    world.pay("k", 55, NOON);
    world
}

const DIFFERENCES: [&str; 11] = [
    "a PaidButCancelled 70 Confirmed",
    "b PaidButUnpaid 100 Confirmed",
    "c PaidButUnpaid 100 Confirmed",
    "d1 PaidTwice 100 Confirmed",
    "e WrongAmount 99 Confirmed",
    "f WrongAmount 101 Confirmed",
    "g WrongAmount 100 Confirmed",
    "h PaymentMissing 100 Confirmed",
    "i RefundMissing 100 Confirmed",
    "j PaidButCancelled 100 Confirmed",
    "k UnknownPayment 55 Statement",
];

#[tokio::test]
async fn an_ordinary_day_agrees_without_a_query() {
    let mut world = ordinary_day();
    world.rows.extend(world.rows.clone());

    let report = world.report(0, Some(DAY)).await;
    let total = report.totals.values().next().unwrap();

    assert_eq!(world.items().await, [""; 0]);
    assert_eq!(report.verdict(), Verdict::Agrees);
    assert_eq!((total.payments.count, total.payments.amount_minor), (9, 930));
    assert_eq!((total.matched, total.refunds.amount_minor), (total.payments, 200));
    assert_eq!(world.queries.load(Ordering::Relaxed), 0);
}

fn twice_and_shuffled<T: Clone + std::fmt::Debug>(values: &[T]) -> impl Strategy<Value = Vec<T>> + use<T> {
    Just([values, values].concat()).prop_shuffle()
}

proptest! {
    #![proptest_config(proptest::test_runner::Config::with_cases(32))]

    #[test]
    fn each_difference_is_reported_once_in_any_sequence(
        rows in twice_and_shuffled(&day_with_differences().rows),
        orders in twice_and_shuffled(&day_with_differences().orders),
    ) {
        let mut world = day_with_differences();
        (world.rows, world.orders) = (rows, orders);

        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        assert_eq!(runtime.block_on(world.items()), DIFFERENCES);
    }
}

#[tokio::test]
async fn payments_of_one_order_on_two_days_are_found() {
    let mut world = World::default();
    world.order("1", Paid, -5, &["first", "second"]);
    world.pay("first", 100, -1);
    world.pay("second", 100, 1);

    assert_eq!(world.items().await, ["second PaidTwice 100 Confirmed"]);
}

#[tokio::test]
async fn a_payment_that_is_older_than_its_order_is_not_verified() {
    let mut world = World::default();
    for (id, state) in [("cancelled", Cancelled), ("unpaid", Unpaid)] {
        world.order(id, state, NOON, &[id]);
        world.pay(id, 100, NOON - 60);
    }

    world.order("twice", Paid, NOON, &["foreign", "own"]);
    world.pay("foreign", 100, NOON - 60);
    world.pay("own", 100, NOON + 1);

    let expected = [
        "cancelled PaidButCancelled 100 NotVerified",
        "own PaidTwice 100 NotVerified",
        "unpaid PaidButUnpaid 100 NotVerified",
    ];
    assert_eq!(world.items().await, expected);
}

#[tokio::test]
async fn an_order_keeps_its_payment_after_a_partial_refund() {
    let mut world = World::default();
    world.order("1", Paid, NOON, &["first", "second"]).paid_with = Some("first".to_owned());
    world.pay("first", 100, NOON);
    world.refund("first", 50, NOON + 2);
    world.pay("second", 100, NOON + 1);

    assert_eq!(world.items().await, ["second PaidTwice 100 Confirmed"]);
}

#[tokio::test]
async fn a_resolved_double_payment_does_not_return_as_the_other_payment() {
    let mut world = World::default();
    world.order("1", Paid, NOON, &["first", "second"]);
    world.pay("first", 100, NOON);
    world.pay("second", 100, NOON + 1);
    world.handle("first", Handling::Resolved);

    let report = world.report(0, Some(DAY)).await;

    assert_eq!((report.verdict(), report.resolved), (Verdict::Agrees, 1));
}

#[tokio::test]
async fn a_dismissed_or_applied_payment_is_reported_if_its_order_is_cancelled() {
    for handling in [Handling::Explained, Handling::Applied] {
        let mut world = World::default();
        world.order("1", Cancelled, NOON, &["known"]);
        for trade_no in ["known", "unknown"] {
            world.pay(trade_no, 100, NOON);
            world.handle(trade_no, handling);
        }

        assert_eq!(world.items().await, ["known PaidButCancelled 100 Confirmed"]);
    }
}

#[tokio::test]
async fn an_unknown_payment_gets_candidates_and_is_no_difference() {
    let mut world = World::default();
    world.order("named", Cancelled, 0, &[]).amount.minor = 1;
    world.order("overwritten", Cancelled, NOON - 3, &["second"]);
    world.order("too-early", Cancelled, NOON - 200, &[]);
    world.order("too-late", Cancelled, NOON + 20, &[]);
    world.order("cheaper", Cancelled, NOON, &[]).amount.minor = 99;
    world.sale("paid", Paid, 100, NOON);
    world.pay("first", 100, NOON).kind = RowKind::Payment {
        other_numbers: Vec::new(),
        order_hints: vec!["named".to_owned()],
        refunded_minor: None,
    };

    let mut report = world.report(0, Some(DAY)).await;
    let item = report.items.sorted().next().unwrap().unwrap();
    let candidates: Vec<_> = item
        .candidates
        .iter()
        .map(|hint| (hint.order.id.as_str(), hint.reason))
        .collect();

    assert_eq!(
        candidates,
        [
            ("named", CandidateReason::Named),
            ("overwritten", CandidateReason::AmountAndTime)
        ]
    );
    assert_eq!(report.verdict(), Verdict::Agrees);
}

#[tokio::test]
async fn a_statement_that_concerns_no_order_does_not_agree() {
    let mut world = World::default();
    world.order("1", Paid, NOON, &["1"]).trades[0].gateway = "alipay".to_owned();
    world.order("2", Paid, NOON, &[]);
    world.pay("1", 100, NOON);

    let report = world.report(0, Some(DAY)).await;
    let gaps: Vec<_> = report
        .gaps
        .iter()
        .map(|gap| (gap.kind, gap.gateway.as_deref()))
        .collect();

    assert_eq!(
        gaps,
        [
            (GapKind::Doubt, None),
            (GapKind::OutOfScope, None),
            (GapKind::OutOfScope, Some("alipay")),
            (GapKind::Doubt, None)
        ]
    );
    assert_eq!(report.verdict(), Verdict::NotVerified);

    world.orders.clear();
    world.order("3", Cancelled, NOON, &["3"]);
    assert_eq!(world.report(0, Some(DAY)).await.verdict(), Verdict::NotVerified);
}
