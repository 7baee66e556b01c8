use super::{PAID, group, paid_with, payment};
use crate::money::OperatorReason::{
    KeptPaymentChanged, MissedByShop, OlderThanOrder, OnlyPayment, OtherPayment, PaidAfterRefund, ResolvedButWaiting,
    UnclearSurplus, WrongAmount,
};
use crate::money::group::Funds::{Reduced, Returned};
use crate::money::group::RefundOrigin::{Late, Operator, SecondPayment};
use crate::money::group::RowState::{self, Accepted, Open, Requested, Resolved, Sent};
use crate::money::group::{Difference, Group};
use crate::orders::CurrentOrder::{Ended, Paid, Pending, Unclassified};
use crate::orders::PaidWith::Unqueried;

fn differences(group: &Group) -> String {
    let describe = |difference: Difference<'_>| {
        let (order, payment) = difference.parts();
        let kind = match difference {
            Difference::Unfunded(..) => "unfunded",
            Difference::Waiting(..) => "waiting",
            Difference::Surplus(..) => "surplus",
        };
        format!("{kind} {} {}", order.id, payment.trade_no)
    };
    Vec::from_iter(group.differences().into_iter().map(describe)).join(", ")
}

#[test]
fn the_ordinary_cases_of_a_healthy_shop_are_explained() {
    let late = || payment("a").refunded(Sent, Late);
    let second = || payment("b").refunded(Sent, SecondPayment);

    for group in [
        group(&[PAID], []),
        group(&[PAID], [payment("a").with(Returned)]),
        group(&[PAID], [payment("a").with(Reduced(None)), second()]),
        group(&[PAID], [second()]),
        group(&[Ended], [payment("a")]),
        group(&[Ended], [late()]),
        group(&[paid_with("cash")], [late()]),
        group(&[Paid(Unqueried)], [late()]),
        group(
            &[PAID],
            [payment("a").of(70).ended(Accepted, WrongAmount).with(Returned)],
        ),
        group(&[PAID], [payment("a").ended(Resolved, MissedByShop)]),
        group(&[PAID], [payment("a").with(Returned).ended(Resolved, OlderThanOrder)]),
        group(
            &[paid_with("a")],
            [payment("a"), payment("b").ended(Accepted, OtherPayment)],
        ),
    ] {
        assert_eq!(differences(&group), "", "{group:#?}");
    }
}

#[test]
fn a_paid_order_without_money_is_a_difference_until_it_is_listed_or_excused() {
    let late = || payment("a").refunded(Sent, Late);
    let returned = |shown| payment("a").ended(RowState::Returned, shown).refunded(Sent, Operator);
    let by_staff = |shown| payment("a").with(Returned).ended(Resolved, shown);

    for (group, expected) in [
        (group(&[PAID], [late()]), "unfunded 1 a"),
        (group(&[paid_with("a")], [late()]), "unfunded 1 a"),
        (group(&[Ended, PAID], [late().joint()]), "unfunded 2 a"),
        (group(&[PAID], [returned(OnlyPayment)]), "unfunded 1 a"),
        (group(&[PAID], [by_staff(MissedByShop)]), "unfunded 1 a"),
        (
            group(&[paid_with("cash")], [late()]).changed(|group| group.orders[0].has_ended_before = true),
            "unfunded 1 a",
        ),
        (group(&[PAID], [late()]).noticed(Open, PaidAfterRefund), ""),
        (group(&[PAID], [late()]).noticed(Resolved, PaidAfterRefund), ""),
        (group(&[PAID], [returned(OtherPayment)]), ""),
        (group(&[PAID], [by_staff(PaidAfterRefund)]), ""),
        (group(&[PAID], [late(), payment("b")]), ""),
        (group(&[PAID], [payment("a").refunded(Requested, Late)]), ""),
    ] {
        assert_eq!(differences(&group), expected, "{group:#?}");
    }
}

#[test]
fn a_difference_waits_for_the_query_of_a_new_trade() {
    let group = group(&[PAID], [payment("a").refunded(Sent, Late)]);
    let unqueried = group.changed(|group| group.orders[0].has_unqueried_trade = true);

    assert_eq!(differences(&unqueried), "");
    assert!(unqueried.is_settling());
}

#[test]
fn an_order_that_cannot_close_is_a_difference() {
    let resolved = || payment("a").ended(Resolved, MissedByShop);

    for (group, expected) in [
        (group(&[Pending], [resolved()]), "waiting 1 a"),
        (
            group(&[PAID, Pending], [payment("a").joint().ended(Accepted, MissedByShop)]),
            "waiting 2 a",
        ),
        (group(&[Pending], [resolved()]).noticed(Open, ResolvedButWaiting), ""),
        (group(&[Pending], [resolved(), payment("b").listed(WrongAmount)]), ""),
        (
            group(&[Pending], [resolved()]).changed(|group| group.payments[0].blocked_orders.clear()),
            "",
        ),
        (group(&[Unclassified], [resolved()]), ""),
    ] {
        assert_eq!(differences(&group), expected, "{group:#?}");
    }
}

#[test]
fn an_accepted_payment_makes_an_unnamed_one_surplus() {
    let both = |shown| group(&[PAID], [payment("a"), payment("b").ended(Accepted, shown)]);
    let before_upgrade = |group: &mut Group| group.payments[1].entry.as_mut().unwrap().predates_groups = true;

    assert_eq!(differences(&both(UnclearSurplus)), "surplus 1 a");
    assert_eq!(differences(&both(KeptPaymentChanged)), "");
    for (funds, expected) in [(Reduced(Some(70)), "surplus 1 a"), (Returned, "")] {
        let refunded = both(UnclearSurplus).changed(|group| group.payments[0].funds = funds);
        assert_eq!(differences(&refunded), expected);
    }
    assert_eq!(differences(&both(UnclearSurplus).changed(before_upgrade)), "");
}

#[test]
fn a_payment_that_overdue_has_kept_becomes_surplus_but_not_one_that_an_operator_has_accepted() {
    let accepted = |name| payment(name).ended(Accepted, UnclearSurplus);
    let by_overdue = |group: &mut Group| group.payments[0].entry.as_mut().unwrap().is_kept_by_overdue = true;
    let both = || group(&[PAID], [accepted("a"), accepted("b")]);

    assert_eq!(differences(&group(&[PAID], [accepted("a")]).changed(by_overdue)), "");
    assert_eq!(differences(&both().changed(by_overdue)), "surplus 1 a");
    assert_eq!(differences(&both()), "");
}
