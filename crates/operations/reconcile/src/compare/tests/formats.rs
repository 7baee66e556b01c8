//! Rows that only some formats have: reversals, entries of a ledger, and unknown types.

use gateway_statements::RowKind;

use super::world::{DAY, NOON, World};
use crate::inputs::OrderState::{Cancelled, Paid};
use crate::report::Verdict;

fn without_queries() -> World {
    let mut world = World::default();
    world.queries_fail = true;
    world
}

#[tokio::test]
async fn a_paid_order_whose_payment_was_reversed_has_none() {
    let mut world = World::default();
    for (id, state, paid_at) in [
        ("paid", Paid, NOON),
        ("last-week", Paid, -6 * DAY),
        ("late-evening", Paid, DAY - 2),
        ("cancelled", Cancelled, NOON),
    ] {
        world.sale(id, state, 100, paid_at);
        world.pay(id, 100, paid_at.max(NOON) + 1).kind = RowKind::Reversal;
    }

    world.order("retried", Paid, NOON, &["first", "second"]);
    world.pay("first", 100, NOON);
    world.pay("first", 100, NOON).kind = RowKind::Reversal;
    world.pay("second", 100, NOON);

    for (queries_fail, evidence) in [(false, "Confirmed"), (true, "Statement")] {
        world.queries_fail = queries_fail;
        let expected = ["last-week", "late-evening", "paid"].map(|id| format!("{id} PaymentMissing 100 {evidence}"));

        assert_eq!(world.items().await, expected);
    }
}

#[tokio::test]
async fn a_ledger_and_a_trade_bill_count_each_row_once() {
    let mut world = without_queries();
    for id in ["both", "ledger"] {
        world.sale(id, Cancelled, 100, NOON);

        let entry = world.pay(id, 50, NOON + 1);
        (entry.is_from_ledger, entry.transaction_id) = (true, format!("entry-{id}"));
        entry.kind = RowKind::Refund {
            refund_no: "unnumbered".to_owned(),
        };
    }
    world.refund("both", 50, NOON + 1);
    world.pay("both", 99, NOON).is_from_ledger = true;
    world.rows.reverse();

    assert_eq!(
        world.items().await,
        [
            "both PaidButCancelled 50 Statement",
            "ledger PaidButCancelled 50 Statement"
        ]
    );
}

#[tokio::test]
async fn a_lower_amount_in_a_ledger_may_be_due_to_a_voucher() {
    let mut world = without_queries();
    for (id, minor) in [("higher", 101), ("lower", 99)] {
        world.order(id, Paid, NOON, &[id]);
        world.pay(id, minor, NOON).is_from_ledger = true;
    }

    assert_eq!(
        world.items().await,
        ["higher WrongAmount 101 Statement", "lower WrongAmount 99 NotVerified"]
    );
}

#[tokio::test]
async fn a_row_of_an_unknown_type_proves_neither_a_difference_nor_agreement() {
    let mut world = World::default();
    world.order("cancelled", Cancelled, NOON, &["cancelled"]);
    world.pay("cancelled", 100, NOON).kind = RowKind::Unclear;
    assert_eq!(world.report(0, Some(DAY)).await.verdict(), Verdict::NotVerified);

    world.queries_fail = true;
    world.order("paid", Paid, NOON, &["paid"]);
    world.pay("paid", 100, NOON).kind = RowKind::Unclear;
    assert_eq!(world.items().await, ["paid PaymentMissing 100 NotVerified"]);
}
