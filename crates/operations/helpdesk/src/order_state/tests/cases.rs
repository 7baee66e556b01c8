//! Facts for every situation, each with the expected code and step, and a part of the English headline.

use shop_types::ShopStatus::{Cancelled, Closed, Paid, Pending, Unclassified};
use store::money::CurrentOutcome::{Applied, Deciding, LeftToShop, Operator, Refunded, Refunding, Unknown};

use super::builder::{Location, minute};
use crate::order_state::facts::{OrderFacts, ParkedMessage, ShopReading};
use crate::order_state::step::Step;

type Case = (OrderFacts, &'static str, Step, &'static str);

pub(super) fn all(at: Location) -> Vec<Case> {
    let groups = [
        without_payment(at),
        overdue(at),
        with_payment(at),
        with_refund(at),
        remote(at),
    ];
    groups.into_iter().flatten().collect()
}

fn without_payment(at: Location) -> Vec<Case> {
    /// Minutes until after the year 9000.
    const NEVER: i64 = 7000 * 366 * 24 * 60;

    let begun = at.order(Pending, 30).with(|facts| facts.trades[0].is_confirmed = true);
    let under_way = at.order(Pending, 10).with(|facts| facts.trades[0].is_under_way = true);
    let found = at
        .order(Pending, 30)
        .with(|facts| facts.context.payment_found_for = Some(minute(30)));
    let unpaid = at
        .order(Closed, 10)
        .with(|facts| facts.trades[0].is_verified_unpaid = true);
    let once_paid = at.order(Cancelled, 10).logged("paid", "shop");
    let deleted = at.no_order().logged("cancelled", "shop");
    let doubted = at.order(Paid, 10).entry(Operator, "payment_missing");

    vec![
        (at.order(Pending, 30), "waiting", Step::AwaitDeadline, "until 15:30"),
        (at.order(Pending, NEVER), "waiting", Step::SetDeadline, "still pending"),
        (begun, "payment_begun", Step::AwaitDeadline, "was started"),
        (under_way, "payment_under_way", Step::AwaitPayment, "still pending"),
        (found, "payment_found", Step::CompareWithGateway, "reported a payment"),
        (at.order(Paid, 10), "marked_paid", Step::Nothing, "is marked as paid."),
        (unpaid, "ended_unpaid", Step::Nothing, "closed at 15:10"),
        (at.order(Closed, 10), "ended", Step::Nothing, "no payment is known"),
        (once_paid, "ended_after_payment", Step::CompareWithGateway, "cancelled"),
        (at.order(Unclassified, 10), "unclassified", Step::LookInShop, "other"),
        (deleted, "deleted", Step::Nothing, "no longer exists"),
        (doubted, "needs_review", Step::Decide, "as paid, but"),
        (at.no_order(), "not_found", Step::Search, "No order"),
    ]
}

fn overdue(at: Location) -> Vec<Case> {
    let due = || at.order(Pending, 10);
    let detail = String::new();

    let watched = due().with(|facts| facts.context.is_dry_run = true);
    let held = due().with(|facts| facts.obstacles.is_held = true);
    let parked = due().with(|facts| {
        facts.obstacles.parked = Some(ParkedMessage {
            id: 1,
            is_about_payment: false,
            detail,
        })
    });
    let mismatched = || {
        due().with(|facts| {
            facts.obstacles.parked = Some(ParkedMessage {
                id: 1,
                is_about_payment: true,
                detail: String::new(),
            })
        })
    };
    let left_open = mismatched().decided("resolved");
    let half_accepted = mismatched()
        .decided("accepted")
        .with(|facts| facts.payments[0].is_joint = true);
    let alone = due().with(|facts| facts.obstacles.lacks_worker = true);
    let down = due().with(|facts| facts.obstacles.gateway_fault = Some(String::new()));
    let hooked = due().with(|facts| facts.obstacles.hook_problem = Some(String::new()));
    let postponed = due().with(|facts| facts.obstacles.is_postponed = true);
    let paused_at = |start| due().with(|facts| facts.context.paused_since = Some(minute(start)));

    vec![
        (watched, "overdue_dry_run", Step::LeaveToShop, "shop has not closed"),
        (held, "overdue_held", Step::ReleaseOldOrders, "predates"),
        (paused_at(9), "waiting", Step::AwaitResume, "stays pending while"),
        (paused_at(10), "overdue_paused", Step::AwaitResume, "closing is paused"),
        (parked, "overdue_parked", Step::OpenParked, "an error"),
        (mismatched(), "payment_found", Step::CompareWithGateway, "reported"),
        (left_open, "resolved", Step::SettleInShop, "is still pending"),
        (half_accepted, "not_recorded", Step::RecordInShop, "several orders"),
        (alone, "overdue_no_worker", Step::StartWorker, "interrupted"),
        (down, "overdue_gateway_down", Step::AwaitGateway, "gateway"),
        (hooked, "overdue_hook", Step::FixHook, "not confirmed"),
        (postponed, "overdue_postponed", Step::AwaitClose, "asked to wait"),
        (due(), "overdue_unexplained", Step::AwaitClose, "ended at 15:10"),
    ]
}

fn with_payment(at: Location) -> Vec<Case> {
    let paid = |status, outcome, reason| at.order(status, 10).paid(outcome, reason);
    let watched = |status| {
        at.order(status, 10)
            .with(|facts| facts.context.is_dry_run = true)
            .paid(Unknown, "")
    };

    let missed = paid(Pending, Operator, "missed_by_shop");
    let caught_up = paid(Paid, Operator, "missed_by_shop");
    let wrong = || paid(Pending, Operator, "wrong_amount");
    let accepted = wrong().with(|facts| facts.entries[0].is_accepted = true);
    let joint = paid(Closed, Operator, "joint_payment").with(|facts| facts.payments[0].is_joint = true);
    let orphan = at.no_order().paid(Operator, "unknown_order");
    let cancelled = paid(Cancelled, Applied, "on_time");
    let resolved = at.order(Closed, 10).decided("resolved");

    vec![
        (paid(Paid, Applied, ""), "paid", Step::Nothing, "at Alipay at 15:01"),
        (paid(Pending, Deciding, ""), "recording", Step::AwaitPayment, "it yet."),
        (missed, "not_recorded", Step::Decide, "has not recorded it."),
        (caught_up, "deciding", Step::AwaitPayment, "is marked as paid"),
        (wrong(), "wrong_amount", Step::Decide, "but 19.99 CNY was due"),
        (accepted, "accepted", Step::Decide, "was accepted"),
        (joint, "under_review", Step::Decide, "several orders"),
        (orphan, "without_order", Step::Decide, "no order matches"),
        (cancelled, "left_to_shop", Step::CompareWithGateway, "was cancelled"),
        (
            at.order(Paid, 10).decided("accepted"),
            "kept",
            Step::Nothing,
            "was accepted",
        ),
        (resolved, "resolved", Step::Nothing, "as resolved"),
        (watched(Pending), "not_recorded", Step::RecordInShop, "not recorded"),
        (watched(Paid), "paid", Step::Nothing, "is marked as paid"),
        (watched(Cancelled), "unapplied", Step::CompareWithGateway, "cancelled"),
    ]
}

fn with_refund(at: Location) -> Vec<Case> {
    let late = |outcome, reason| at.order(Closed, 10).paid(outcome, reason);

    let twice = at.order(Paid, 10).paid(Refunded, "second_payment").paid(Applied, "");
    let lost = late(Refunded, "late").entry(Operator, "refund_missing");
    let by_shop = late(LeftToShop, "returned_by_shop");
    let returned = at.order(Pending, 30).paid(Refunded, "returned_by_operator");

    vec![
        (late(Refunding, "late"), "refunding", Step::AwaitPayment, "had ended"),
        (late(Refunded, "late"), "refunded", Step::Nothing, "refunded at 15:12"),
        (twice, "refunded", Step::Nothing, "in addition to another payment"),
        (returned, "refunded", Step::AwaitDeadline, "can be paid until 15:30"),
        (late(Operator, "refund_failed"), "refund_failed", Step::Decide, "not"),
        (lost, "refund_failed", Step::Decide, "has not gone through"),
        (by_shop, "refunded_by_shop", Step::Nothing, "the shop has refunded"),
    ]
}

fn remote(at: Location) -> Vec<Case> {
    let ShopReading::Found(paid) = at.order(Paid, 10).shop else {
        return Vec::new();
    };

    let outdated = at
        .order(Pending, 10)
        .with(|facts| facts.shop = ShopReading::Found(paid.clone()));
    let reused = at
        .order(Closed, 10)
        .with(|facts| facts.shop = ShopReading::ReusedId(paid));
    let uncopied = at.order(Closed, 10).with(|facts| facts.stored = None);
    let unread = at
        .no_order()
        .with(|facts| facts.shop = ShopReading::Failed(String::new()));

    vec![
        (outdated, "marked_paid", Step::Nothing, "is marked as paid"),
        (reused, "reused_id", Step::CompareWithGateway, "is marked as paid"),
        (uncopied, "ended", Step::Nothing, "was cancelled"),
        (unread, "shop_unavailable", Step::LookInShop, "cannot be read"),
    ]
}
