use super::{PAID, group, paid_with, payment};
use crate::money::EntryChange::{self, Advise, EndKept, EndNotice, EndReturned, Reduce, RepeatAcceptance};
use crate::money::OperatorReason::{
    BeforeStart, CancelledAgain, CancelledByShop, FoundInStatement, InvalidReport, JointPayment, KeptPaymentChanged,
    MissedByShop, OldOrder, OlderThanOrder, OnlyPayment, OtherPayment, PaidAfterClose, PaidAfterRefund,
    RefundedAtGateway, ResolvedButWaiting, UnclassifiedOrder, UnclearSurplus, UnknownOrder, WrongAmount,
};
use crate::money::group::Funds::{Contested, Intact, Reduced, Returned, Unknown};
use crate::money::group::RefundOrigin::{Late, SecondPayment};
use crate::money::group::RowState::{Open, Resolved, Sent};
use crate::money::group::{Difference, Group, GroupChange};
use crate::orders::CurrentOrder::{Ended, Missing, Pending, Unclassified, Unreadable};

/// Returns the only change, which must be that of an open row.
fn change(group: &Group) -> Option<EntryChange> {
    match &group.review()[..] {
        [] => None,
        [GroupChange::Update(_, change)] => Some(change.clone()),
        changes => panic!("{changes:#?}"),
    }
}

#[test]
fn the_advice_follows_the_order_and_its_other_payment() {
    for (first_reason, order, other, expected) in [
        (MissedByShop, Pending, None, MissedByShop),
        (MissedByShop, Ended, None, CancelledByShop),
        (MissedByShop, Missing, None, UnknownOrder),
        (MissedByShop, Unclassified, None, UnclassifiedOrder),
        (MissedByShop, PAID, None, OtherPayment),
        (OldOrder, Pending, None, OldOrder),
        (OldOrder, Ended, None, BeforeStart),
        (FoundInStatement, PAID, Some(Intact), FoundInStatement),
        (FoundInStatement, PAID, Some(Returned), KeptPaymentChanged),
        (CancelledByShop, Pending, None, MissedByShop),
        (CancelledByShop, PAID, None, PaidAfterClose),
        (CancelledByShop, PAID, Some(Intact), OtherPayment),
        (PaidAfterClose, PAID, None, PaidAfterClose),
        (PaidAfterClose, Ended, None, CancelledByShop),
        (UnclearSurplus, PAID, Some(Intact), UnclearSurplus),
        (UnclearSurplus, PAID, Some(Returned), KeptPaymentChanged),
        (BeforeStart, Ended, None, BeforeStart),
        (BeforeStart, PAID, Some(Reduced(None)), KeptPaymentChanged),
        (WrongAmount, Ended, None, WrongAmount),
        (OlderThanOrder, Ended, None, OlderThanOrder),
    ] {
        let other = other.map(|funds| payment("b").with(funds));
        let group = group(&[order], [payment("a").listed(first_reason)].into_iter().chain(other));

        let advice = (expected != first_reason).then_some(Advise(expected, None));
        assert_eq!(change(&group), advice, "{group:#?}");
    }
}

#[test]
fn an_entry_ends_only_after_a_full_refund_that_no_order_depends_on() {
    let contested = Advise(InvalidReport, Some("x".into()));

    for (order, funds, other, expected) in [
        (Ended, Returned, None, EndReturned),
        (Missing, Returned, None, EndReturned),
        (paid_with("cash"), Returned, None, EndReturned),
        (PAID, Returned, Some(Intact), EndReturned),
        (PAID, Returned, Some(Returned), Reduce(PaidAfterRefund, Some(0))),
        (PAID, Returned, None, Reduce(PaidAfterRefund, Some(0))),
        (Pending, Returned, None, Reduce(RefundedAtGateway, Some(0))),
        (Ended, Reduced(Some(5)), None, Reduce(RefundedAtGateway, Some(5))),
        (Ended, Reduced(None), None, Reduce(RefundedAtGateway, None)),
        (Ended, Contested("x".into()), None, contested),
    ] {
        let listed = payment("a").listed(MissedByShop).with(funds);
        let group = group(
            &[order],
            [listed].into_iter().chain(other.map(|funds| payment("b").with(funds))),
        );
        assert_eq!(change(&group), Some(expected), "{group:#?}");
    }
}

#[test]
fn the_entry_of_a_joint_payment_follows_all_its_orders() {
    let joint = |reason| payment("a").joint().listed(reason);
    let half_refunded = || payment("a").joint().with(Reduced(Some(100))).listed(JointPayment);

    for (orders, payment, expected) in [
        (
            [Ended, Pending],
            joint(MissedByShop).with(Returned),
            Reduce(RefundedAtGateway, Some(0)),
        ),
        ([Ended, PAID], joint(MissedByShop), Advise(JointPayment, None)),
        ([Ended, Ended], joint(MissedByShop), Advise(CancelledByShop, None)),
        ([Ended, PAID], half_refunded(), EndKept),
        ([PAID, PAID], half_refunded(), Advise(RefundedAtGateway, None)),
    ] {
        let group = group(&orders, [payment]);
        assert_eq!(change(&group), Some(expected), "{group:#?}");
    }
}

#[test]
fn an_acceptance_holds_until_more_is_refunded() {
    for (order, rest, expected) in [
        (Pending, Some(5), Advise(MissedByShop, None)),
        (PAID, Some(5), RepeatAcceptance),
        (PAID, None, RepeatAcceptance),
        (PAID, Some(4), Reduce(RefundedAtGateway, Some(4))),
    ] {
        let mut accepted = payment("a").with(Reduced(Some(5))).listed(RefundedAtGateway);
        accepted.entry.as_mut().unwrap().awaits_shop = true;

        let group = group(&[order], [accepted.with(Reduced(rest))]);
        assert_eq!(change(&group), Some(expected), "{group:#?}");
    }
}

#[test]
fn the_finding_of_a_rejected_return_stays_while_it_applies() {
    let mut short = payment("a").of(70).listed(WrongAmount);
    short.entry.as_mut().unwrap().row.reason = Some(OnlyPayment);

    assert_eq!(change(&group(&[PAID], [short.clone()])), None);
    assert_eq!(change(&group(&[Ended], [short])), Some(Advise(WrongAmount, None)));
}

#[test]
fn a_notice_ends_with_its_reason() {
    let late = || payment("a").refunded(Sent, Late);
    let unfunded = |order, other| group(&[order], [late()].into_iter().chain(other)).noticed(Open, PaidAfterRefund);
    let waiting =
        |order| group(&[order], [payment("a").ended(Resolved, MissedByShop)]).noticed(Open, ResolvedButWaiting);
    let was_closed = |group: &mut Group| group.orders[0].has_ended_before = true;

    for (group, expected) in [
        (unfunded(PAID, None), None),
        (unfunded(PAID, Some(payment("b"))), Some(EndNotice)),
        (unfunded(Ended, None), Some(EndNotice)),
        (
            unfunded(Ended, None).changed(was_closed),
            Some(Advise(CancelledAgain, None)),
        ),
        (waiting(Pending), None),
        (waiting(Unclassified), None),
        (waiting(PAID), Some(EndNotice)),
        (waiting(Ended), Some(EndNotice)),
    ] {
        assert_eq!(change(&group), expected, "{group:#?}");
    }
}

#[test]
fn an_order_is_listed_before_its_last_payment_counts_as_refunded() {
    let held = payment("a").refunded(Open, SecondPayment).with(Returned);
    let group = group(&[PAID], [held, payment("b").with(Returned)]);

    assert!(matches!(
        group.review()[..],
        [GroupChange::List(Difference::Unfunded(..)), GroupChange::Refunded(_)]
    ));
}

#[test]
fn resolving_does_not_hide_a_refund_that_the_entry_had_not_shown() {
    for is_newly_resolved in [true, false] {
        let mut group = group(&[PAID], [payment("a").ended(Resolved, WrongAmount)]);
        group.payments[0].is_newly_resolved = is_newly_resolved;
        assert_eq!(group.needs_queries(), is_newly_resolved);

        group.payments[0].funds = Returned;
        let is_listed = matches!(group.review()[..], [GroupChange::List(Difference::Unfunded(..)), ..]);
        assert_eq!(is_listed, is_newly_resolved);
    }
}

#[test]
fn the_refund_of_a_resolved_payment_is_remembered_only_while_its_order_waits() {
    for order in [Pending, PAID] {
        let group = group(&[order], [payment("a").ended(Resolved, MissedByShop).with(Returned)]);
        let is_remembered = matches!(group.review().last(), Some(GroupChange::PaidBack(_)));
        assert_eq!(is_remembered, group.orders[0].state == Pending);
    }
}

#[test]
fn an_order_that_a_joint_payment_has_not_paid_is_decided_next() {
    let half_paid = group(&[PAID, Pending], [payment("a").joint()]);
    assert!(matches!(half_paid.review()[..], [GroupChange::Decide(order, _)] if order.id == "2"));

    let deciding = half_paid.changed(|group| group.payments[0].is_decided = false);
    assert_eq!(change(&deciding), None);
}

#[test]
fn a_resolved_payment_is_queried_once_unless_its_order_has_ended() {
    for (order, expected) in [(Unclassified, true), (Ended, false)] {
        let resolved = group(&[order], [payment("a").ended(Resolved, WrongAmount)]);
        let resolved = resolved.changed(|group| group.payments[0].is_newly_resolved = true);
        assert_eq!(resolved.needs_queries(), expected);
    }
}

#[test]
fn an_unknown_fact_changes_nothing() {
    let listed = || payment("a").listed(MissedByShop).with(Returned);

    for group in [
        group(&[Unreadable(String::new())], [listed()]),
        group(&[Ended], [listed().with(Unknown(String::new()))]),
        group(&[PAID], [listed(), payment("b").with(Unknown(String::new()))]),
    ] {
        assert_eq!(change(&group), None, "{group:#?}");
    }
}
