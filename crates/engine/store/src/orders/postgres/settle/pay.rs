//! Arguments and result of `record_payments.sql`, whose header describes the parameters.

use std::collections::HashMap;
use std::sync::LazyLock;

use order::OrderId;
use shop_types::ShopView;
use trace::TraceParent;

use crate::StoreError;
use crate::orders::postgres::locks::{BatchResult, locked};
use crate::orders::{Actor, ItemReply, Payment, PaymentOutcome, Reply, StoreResult};
use crate::sql::{Columns, array_of};

pub(crate) static PAY: LazyLock<String> =
    LazyLock::new(|| super::include_release_stock(include_str!("record_payments.sql")));

/// Returns a function that builds the arguments of [`PAY`]. `OrderLocks` calls it with the orders that it could lock.
pub(crate) fn columns(by: &Actor, trace: Option<&TraceParent>) -> impl Fn(&[Payment]) -> Columns<'_> {
    columns_of(by, trace, |payment| (payment, None))
}

/// As [`columns`], for items of any type. `parts` returns an item's payment and, for a remote order, the shop's view.
pub(crate) fn columns_of<T>(
    by: &Actor,
    trace: Option<&TraceParent>,
    parts: fn(&T) -> (&Payment, Option<&ShopView>),
) -> impl Fn(&[T]) -> Columns<'_> {
    let by = by.name.clone();
    let trace = trace.map(|trace| trace.as_str().to_owned());

    move |items: &[T]| {
        let (payments, views): (Vec<&Payment>, Vec<Option<&ShopView>>) = items.iter().map(parts).unzip();

        vec![
            Box::new(array_of(&payments, |&payment| payment.id.as_str())),
            Box::new(array_of(&payments, |&payment| &payment.receipt.transaction_id)),
            Box::new(array_of(&payments, |&payment| payment.receipt.paid_at)),
            Box::new(array_of(&payments, |&payment| payment.idempotency_key())),
            Box::new(array_of(&payments, |&payment| &payment.gateway)),
            Box::new(array_of(&payments, |&payment| &payment.trade_no)),
            Box::new(array_of(&payments, |&payment| payment.receipt.amount.minor)),
            Box::new(array_of(&payments, |&payment| &payment.receipt.amount.currency)),
            Box::new(array_of(&payments, |&payment| &payment.refund_no)),
            Box::new(by.clone()),
            Box::new(trace.clone()),
            Box::new(array_of(&payments, |&payment| payment.receipt.combined)),
            Box::new(array_of(&views, |&view| view.map(|view| view.status.as_str()))),
            Box::new(array_of(&views, |&view| view.map(|view| view.record.code()))),
            Box::new(array_of(&views, |&view| view.and_then(|view| view.record.detail()))),
        ]
    }
}

/// Returns the reply for the rows of [`PAY`] and the orders that another transaction has locked.
pub(crate) fn reply(BatchResult { rows, skipped, time }: BatchResult) -> StoreResult<PaymentOutcome> {
    let mut items = HashMap::with_capacity(rows.len());
    for row in &rows {
        let outcome = match row.try_get("outcome")? {
            "paid" => PaymentOutcome::Paid,
            "revived" => PaymentOutcome::Revived,
            "late" => PaymentOutcome::Late,
            "already" => PaymentOutcome::AlreadyRecorded,
            "second_payment" => PaymentOutcome::Duplicate,
            "disputed" => PaymentOutcome::Disputed,
            "shared" => PaymentOutcome::Shared,
            "refunded" => PaymentOutcome::PartlyReturned,
            "awaited" => PaymentOutcome::Awaited,
            "released" => PaymentOutcome::Released,
            "missed" => PaymentOutcome::Missed,
            "unclassified" => PaymentOutcome::Unclassified,
            "unchanged" => PaymentOutcome::Unchanged,
            other => {
                return Err(StoreError::Rejected(format!(
                    "{other:?} is not an outcome of a payment"
                )));
            }
        };

        let Ok(id) = OrderId::new(row.try_get("id")?) else {
            continue;
        };
        items.insert(id, ItemReply::Done(outcome));
    }

    items.extend(skipped.into_iter().map(|id| (id, locked())));
    Ok(Reply { time, items })
}
