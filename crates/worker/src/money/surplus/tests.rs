use store::CurrentOrder::{Ended, Missing, Paid, Pending, Unclassified, Unreadable};
use store::PaidWith::{Number, Stored, Unnamed, Unqueried};
use store::RefundOrigin::{Late, Operator, OperatorWhileUnpaid, SecondPayment};

use super::*;

/// Returns the situation of the payment `this`. Its order also has `first`, and `third`, which Overdue refunds.
fn situation(origin: RefundOrigin, order: CurrentOrder, paid_with: Option<&str>) -> Situation {
    let other = |name: &str| OtherPayment {
        trade_no: format!("trade-{name}"),
        transaction_id: name.into(),
        has_refund: name == "third",
        ..OtherPayment::default()
    };
    let is_named = paid_with == Some("this");
    let context = PaymentContext {
        origin,
        pays_stored_order: is_named && order == Paid(Stored),
        paid_with: paid_with.map(str::to_owned),
        others: vec![other("first"), other("third")],
        ..PaymentContext::default()
    };

    Situation {
        order,
        joint_orders: Vec::new(),
        context,
        is_named,
    }
}

fn describe(conclusion: &Conclusion<'_>) -> String {
    match conclusion {
        Conclusion::Final(Surplus::Confirmed) => "refund".into(),
        Conclusion::Final(Surplus::Unverified(_)) => "wait".into(),
        Conclusion::Final(Surplus::Doubtful(reason, _)) => reason.code().into(),
        Conclusion::IfIntact(kept) => kept.iter().fold("refund".into(), |text, kept| {
            format!("{text} if {}", kept.transaction_id)
        }),
    }
}

#[test]
fn the_current_order_decides_whether_a_payment_is_surplus() {
    let in_table = || Paid(Number(String::new()));
    let unreadable = || Unreadable(String::new());

    for (origin, order, paid_with, expected) in [
        (Late, Ended, None, "refund"),
        (Late, Pending, None, "refund"),
        (Late, Missing, None, "refund"),
        (Late, unreadable(), None, "wait"),
        (Late, Unclassified, None, "surplus_unverified"),
        (Late, Paid(Stored), None, "paid_after_close"),
        (Late, Paid(Stored), Some("this"), "paid_after_close"),
        (Late, Paid(Stored), Some("cash"), "refund"),
        (Late, Paid(Stored), Some("first"), "refund if first"),
        (Late, in_table(), Some("first"), "paid_after_close"),
        (SecondPayment, Paid(Stored), Some("first"), "refund if first"),
        (SecondPayment, in_table(), Some("trade-first"), "refund if first"),
        (SecondPayment, Paid(Unnamed), None, "refund if first"),
        (SecondPayment, Unclassified, None, "refund if first"),
        (SecondPayment, Missing, None, "refund if first"),
        (SecondPayment, Paid(Unqueried), None, "refund"),
        (SecondPayment, Ended, None, "refund"),
        (SecondPayment, unreadable(), Some("first"), "wait"),
        (SecondPayment, in_table(), Some("this"), "kept_payment_changed"),
        (SecondPayment, in_table(), Some("unknown"), "kept_payment_changed"),
        (Operator, in_table(), Some("this"), "refund"),
        (Operator, Paid(Stored), Some("this"), "kept_payment_changed"),
        (Operator, unreadable(), None, "refund"),
        (OperatorWhileUnpaid, unreadable(), None, "wait"),
        (OperatorWhileUnpaid, Unclassified, None, "refund"),
        (OperatorWhileUnpaid, Paid(Unnamed), None, "paid_after_close"),
    ] {
        let situation = situation(origin, order, paid_with);
        assert_eq!(describe(&conclude(&situation)), expected, "{situation:?}");
    }
}

#[test]
fn a_joint_payment_is_surplus_only_if_none_of_its_orders_is_paid() {
    for (other, expected) in [
        (Pending, "refund"),
        (Paid(Unnamed), "joint_payment"),
        (Unreadable(String::new()), "wait"),
    ] {
        let situation = Situation {
            joint_orders: vec![other],
            ..situation(OperatorWhileUnpaid, Ended, None)
        };
        assert_eq!(describe(&conclude(&situation)), expected);
    }
}

#[test]
fn an_override_waives_only_its_own_hold_and_a_missing_response() {
    use OperatorReason::{KeptPaymentChanged, SurplusNow, SurplusUnverified};

    let changed = || Surplus::Doubtful(KeptPaymentChanged, String::new());
    let unverified = || Surplus::Unverified(String::new());
    let plain = PaymentContext::default();
    let paying = PaymentContext {
        pays_stored_order: true,
        ..plain.clone()
    };
    let after_entry = PaymentContext {
        replaces_entry: true,
        ..plain.clone()
    };
    let returned = PaymentContext {
        origin: Operator,
        ..after_entry.clone()
    };

    for (surplus, context, overridden, expected) in [
        (changed(), &plain, None, "kept_payment_changed"),
        (changed(), &plain, Some(KeptPaymentChanged), "refund"),
        (changed(), &plain, Some(SurplusUnverified), "kept_payment_changed"),
        (changed(), &paying, Some(KeptPaymentChanged), "kept_payment_changed"),
        (unverified(), &plain, None, "wait"),
        (unverified(), &plain, Some(SurplusUnverified), "refund"),
        (unverified(), &plain, Some(SurplusNow), "wait"),
        (Surplus::Confirmed, &after_entry, None, "surplus_now"),
        (Surplus::Confirmed, &after_entry, Some(SurplusNow), "refund"),
        (Surplus::Confirmed, &returned, None, "refund"),
    ] {
        let result = Conclusion::Final(with_operator(surplus, context, overridden));
        assert_eq!(describe(&result), expected, "{overridden:?} {context:?}");
    }
}
