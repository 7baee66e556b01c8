use super::{PAID, group, paid_with, payment};
use crate::money::OperatorReason::{
    self, InvalidReport, JointPayment, KeptPaymentChanged, MissedByShop, OnlyPayment, OtherPayment, SurplusNow,
    SurplusUnverified, UnclearSurplus, WrongAmount,
};
use crate::money::group::Decision::{self, Accept, Return};
use crate::money::group::Funds::{self, Contested, Intact, Reduced, Returned, Unknown, Unreported};
use crate::money::group::RefundOrigin::{Late, Operator, OperatorWhileUnpaid, SecondPayment};
use crate::money::group::RowState::{self, Accepted, Requested, Resolved};
use crate::money::group::{Clearance, Group, GroupPayment, Shown};
use crate::orders::CurrentOrder::{self, Ended, Missing, Paid, Pending, Unclassified, Unreadable};
use crate::orders::PaidWith::{Stored, Unqueried};

fn describe(clearance: Clearance) -> &'static str {
    match clearance {
        Clearance::Clear => "clear",
        Clearance::Unverifiable(_) => "unverifiable",
        Clearance::Wait(_) => "wait",
        Clearance::Changed(_) => "changed",
        Clearance::Doubt(reason, _) => reason.code(),
        Clearance::Named(_) => "named",
    }
}

/// Checks the refund of the payment `a`.
fn refund(group: &Group) -> &'static str {
    describe(group.check_refund("refund-a"))
}

/// Checks a decision about the entry of the payment `a`, as that entry shows it.
fn decide(group: &Group, decision: Decision, is_order_open: bool) -> &'static str {
    let entry = group.payments[0].entry.as_ref().unwrap();
    let shown = Shown {
        number: "a".to_owned(),
        reason: entry.row.reason,
        funds: entry.known_funds.clone(),
        is_order_open,
    };
    describe(group.check_decision(decision, &shown))
}

#[test]
fn one_transaction_at_two_accounts_is_not_surplus() {
    let at = |gateway: &str, transaction: &str, payment: GroupPayment| GroupPayment {
        gateway: gateway.to_owned(),
        transaction_id: Some(transaction.to_owned()),
        ..payment
    };

    for (transaction, kept, expected) in [
        ("other", payment("b"), "clear"),
        ("same", payment("b"), "named"),
        ("same", payment("b").ended(Accepted, MissedByShop), "named"),
        ("same", payment("b").listed(MissedByShop), "kept_payment_changed"),
    ] {
        let refunded = at("alipay", "same", payment("a").refunded(Requested, SecondPayment));
        let group = group(&[PAID], [refunded, at("alipay:app", transaction, kept)]);
        assert_eq!(refund(&group), expected, "{group:#?}");
    }
}

#[test]
fn the_current_order_decides_whether_a_payment_is_surplus() {
    let unreadable = || Unreadable(String::new());

    for (origin, order, stored_name, expected) in [
        (Late, Ended, None, "clear"),
        (Late, Pending, None, "clear"),
        (Late, Missing, None, "clear"),
        (Late, unreadable(), None, "wait"),
        (Late, Unclassified, None, "surplus_unverified"),
        (Late, Paid(Stored), None, "paid_after_close"),
        (Late, Paid(Stored), Some("a"), "named"),
        (Late, Paid(Stored), Some("cash"), "clear"),
        (Late, Paid(Stored), Some("b"), "clear"),
        (Late, paid_with("b"), None, "paid_after_close"),
        (SecondPayment, paid_with("b"), None, "clear"),
        (SecondPayment, PAID, None, "clear"),
        (SecondPayment, Unclassified, None, "clear"),
        (SecondPayment, Paid(Unqueried), None, "clear"),
        (SecondPayment, unreadable(), None, "wait"),
        (SecondPayment, paid_with("a"), None, "named"),
        (SecondPayment, paid_with("unknown"), None, "kept_payment_changed"),
        (Operator, paid_with("a"), None, "named"),
        (Operator, paid_with("cash"), None, "clear"),
        (Operator, unreadable(), None, "wait"),
        (OperatorWhileUnpaid, Unclassified, None, "clear"),
        (OperatorWhileUnpaid, paid_with("b"), None, "clear"),
        (OperatorWhileUnpaid, PAID, None, "paid_after_close"),
    ] {
        let mut group = group(&[order], [payment("a").refunded(Requested, origin), payment("b")]);
        group.orders[0].stored_name = stored_name.map(str::to_owned);
        assert_eq!(refund(&group), expected, "{group:#?}");
    }
}

#[test]
fn a_paid_order_must_keep_an_intact_payment_whoever_has_decided() {
    let other = || payment("b");

    for origin in [SecondPayment, Operator] {
        for (other, expected) in [
            (other(), "clear"),
            (other().with(Funds::Unqueried), "clear"),
            (other().listed(UnclearSurplus), "clear"),
            (other().of(70).ended(Accepted, WrongAmount), "clear"),
            (other().with(Returned), "kept_payment_changed"),
            (other().with(Reduced(None)), "kept_payment_changed"),
            (other().with(Contested(String::new())), "kept_payment_changed"),
            (other().refunded(Requested, Operator), "kept_payment_changed"),
            (other().ended(Resolved, MissedByShop), "kept_payment_changed"),
            (other().with(Unknown(String::new())), "wait"),
            (other().with(Unreported(String::new())), "unverifiable"),
        ] {
            let group = group(&[PAID], [payment("a").refunded(Requested, origin), other]);
            assert_eq!(refund(&group), expected, "{group:#?}");
        }
    }
}

#[test]
fn a_joint_payment_is_surplus_only_if_none_of_its_orders_needs_it() {
    for (other, expected) in [
        (Pending, "clear"),
        (paid_with("cash"), "clear"),
        (PAID, "joint_payment"),
        (paid_with("a"), "named"),
        (Unreadable(String::new()), "wait"),
    ] {
        let returned = payment("a").joint().ended(RowState::Returned, JointPayment);
        let group = group(&[Ended, other], [returned.refunded(Requested, OperatorWhileUnpaid)]);
        assert_eq!(refund(&group), expected, "{group:#?}");
    }
}

#[test]
fn an_override_waives_only_its_own_hold() {
    let unknown = || Unknown(String::new());
    let check = |kept: Funds, replaces_entry, hold: Option<OperatorReason>| {
        let mut second = payment("a").refunded(Requested, SecondPayment);
        let row = second.refund.as_mut().unwrap();
        (row.replaces_entry, row.overridden_hold) = (replaces_entry, hold);
        refund(&group(&[PAID], [second, payment("b").with(kept)]))
    };

    assert_eq!(check(Returned, false, Some(KeptPaymentChanged)), "clear");
    assert_eq!(check(Returned, false, Some(SurplusUnverified)), "kept_payment_changed");
    assert_eq!(check(unknown(), false, Some(SurplusUnverified)), "clear");
    assert_eq!(check(unknown(), false, Some(SurplusNow)), "wait");
    assert_eq!(check(Intact, true, None), "surplus_now");
    assert_eq!(check(Intact, true, Some(SurplusNow)), "clear");
}

#[test]
fn a_return_needs_a_finding_that_names_what_the_order_would_lose() {
    let listed = |shown| payment("a").listed(shown);
    let short = || payment("b").of(70).listed(WrongAmount);

    for (order, payments, was_open, expected) in [
        (PAID, vec![listed(WrongAmount)], false, "only_payment"),
        (PAID, vec![listed(UnclearSurplus), short()], false, "only_payment"),
        (PAID, vec![listed(OnlyPayment)], false, "clear"),
        (PAID, vec![listed(OtherPayment)], false, "clear"),
        (PAID, vec![listed(OtherPayment)], true, "only_payment"),
        (
            PAID,
            vec![listed(OtherPayment), payment("b").with(Returned)],
            false,
            "kept_payment_changed",
        ),
        (paid_with("a"), vec![listed(OnlyPayment)], false, "named"),
        (Ended, vec![listed(MissedByShop)], true, "clear"),
        (Ended, vec![listed(MissedByShop).with(Reduced(None))], true, "changed"),
    ] {
        let group = group(&[order], payments);
        assert_eq!(decide(&group, Return, was_open), expected, "{group:#?}");
    }
}

#[test]
fn an_acceptance_needs_the_money_and_the_order_that_the_operator_has_seen() {
    let listed = || payment("a").listed(WrongAmount);
    let reduced = || payment("a").with(Reduced(Some(50))).listed(WrongAmount);
    let problem = || Contested(String::new());
    let accept =
        |order: CurrentOrder, payment: GroupPayment, rest| decide(&group(&[order], [payment]), Accept(rest), true);

    for (payment, rest, expected) in [
        (listed(), None, "clear"),
        (listed().with(Returned), None, "changed"),
        (listed().with(problem()), None, "changed"),
        (payment("a").listed(InvalidReport).with(problem()), None, "clear"),
        (reduced(), None, "clear"),
        (reduced().with(Reduced(None)), None, "clear"),
        (reduced().with(Reduced(Some(40))), None, "changed"),
        (reduced().with(Reduced(Some(40))), Some(40), "clear"),
        (listed().with(Unknown(String::new())), None, "wait"),
        (listed().with(Unreported(String::new())), None, "unverifiable"),
        (listed().with(Funds::Unqueried), None, "unverifiable"),
    ] {
        assert_eq!(accept(Pending, payment.clone(), rest), expected, "{payment:#?}");
    }

    for (order, expected) in [
        (PAID, "clear"),
        (paid_with("a"), "clear"),
        (paid_with("cash"), "changed"),
        (Ended, "changed"),
    ] {
        assert_eq!(accept(order.clone(), listed(), None), expected, "{order:?}");
    }
}
