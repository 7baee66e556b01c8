//! The entries that differences and assigned payments get.

use database::Client;
use order::Money;
use store::StoreError;
use store::money::{OperatorReason, RefundKind};
use store::reconciliation::{Difference, DifferenceEntry, DifferenceKey, DifferenceKind, Differences, UnknownPayment};

use crate::inputs::{ListedOrder, OrderState, Subject};
use crate::report::{Item, ItemKind};

/// Opens an entry for an unknown payment at an order, and returns its number, or `None` if the payment has one already.
pub async fn assign_payment(
    client: &Client,
    payment: &UnknownPayment,
    order: &ListedOrder,
    note: &str,
) -> Result<Option<String>, StoreError> {
    let key = DifferenceKey {
        kind: DifferenceKind::Payment,
        reference: &payment.transaction_id,
        gateway: &payment.gateway,
        trade_no: &payment.trade_no,
    };
    let entry = DifferenceEntry {
        kind: payment_kind(order.state),
        cause: OperatorReason::AssignedByOperator,
        reason: reason(ItemKind::UnknownPayment),
        problem: format!("the order costs {}; assigned by hand: {note}", order.amount.readable()),
        order_id: &order.id,
        account: &payment.account,
        amount: payment.amount(),
        is_partly_refunded: payment.is_partly_refunded,
        paid_at: payment.paid_at,
    };

    Differences::new(client.clone())
        .open(Difference { key, day: payment.day }, &entry)
        .await
}

/// Returns the entry of a confirmed difference.
pub(super) fn entry_of(item: &Item) -> DifferenceEntry<'_> {
    let (kind, cause) = match (item.kind, item.orders.as_slice()) {
        (ItemKind::PaymentMissing, _) => (RefundKind::Notice, OperatorReason::PaymentMissing),
        (ItemKind::RefundMissing, _) => (RefundKind::Notice, OperatorReason::RefundMissing),
        (ItemKind::WrongAmount, [order]) => (payment_kind(order.state), OperatorReason::WrongAmount),
        (_, [order]) => (payment_kind(order.state), OperatorReason::FoundInStatement),
        // Overdue may have no copies of the other orders, so a return could refund the share of a paid one.
        _ => (RefundKind::Notice, OperatorReason::JointInStatement),
    };

    DifferenceEntry {
        kind,
        cause,
        reason: reason(item.kind),
        problem: details(item),
        order_id: item.orders.first().map_or(&item.trade_no, |order| &order.id),
        account: item.account.as_ref().unwrap_or(&item.gateway),
        amount: Money {
            minor: (item.amount.minor - item.refunded_minor).max(0),
            currency: item.amount.currency.clone(),
        },
        is_partly_refunded: item.refunded_minor > 0,
        paid_at: item.at,
    }
}

/// The decision table treats a disputed payment as settled, so no later report refunds it or revives its order. For
/// the same reason, it could not pay a waiting order, which would then close. An unmatched payment can; if its order
/// ends instead, workers hold the refund because the payment has had an entry.
fn payment_kind(order: OrderState) -> RefundKind {
    match order {
        OrderState::Paid | OrderState::Cancelled => RefundKind::Disputed,
        OrderState::Unpaid | OrderState::Unclassified => RefundKind::Unmatched,
    }
}

fn reason(kind: ItemKind) -> &'static str {
    match kind {
        ItemKind::PaidButCancelled => "the statement lists a payment of a cancelled order",
        ItemKind::PaidButUnpaid => "the statement lists a payment that the shop has not recorded",
        ItemKind::PaidTwice => "the statement lists a payment of an order that has another one",
        ItemKind::WrongAmount => "the statement lists a payment of another amount",
        ItemKind::PaymentMissing => "the order is marked as paid, but none of its trades is paid",
        ItemKind::RefundMissing => "the gateway lacks a recorded refund",
        ItemKind::UnknownPayment => "the statement lists a payment whose number no order has",
    }
}

fn details(item: &Item) -> String {
    let mut parts = vec![match &item.subject {
        Subject::Payment { transaction_id, .. } => format!("the payment is {transaction_id}"),
        Subject::Order(_) => format!("the first trade is {}", item.trade_no),
        Subject::Refund(number) => format!("the refund is {number}"),
    }];

    for order in &item.orders {
        let state: &str = order.state.into();
        parts.push(format!("order {} of {} was {state}", order.id, order.amount.readable()));
    }

    parts.extend(item.remark.as_ref().map(ToString::to_string));
    parts.join("; ")
}
