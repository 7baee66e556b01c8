//! Arguments and result of `record_payments.sql`, whose header describes the parameters.

use std::collections::HashMap;

use order::OrderId;
use time::OffsetDateTime;
use trace::TraceParent;

use crate::orders::postgres::locks::{Locked, locked};
use crate::sql::Columns;
use crate::{Actor, ItemReply, Payment, PaymentOutcome, Reply, ShopView, StoreError, StoreResult};

pub(crate) const PAY: &str = include_str!("record_payments.sql");

/// Returns a function that makes the arguments of [`PAY`] for some payments.
pub(crate) fn columns(by: &Actor, trace: Option<&TraceParent>) -> impl Fn(&[Payment]) -> Columns<'_> {
    columns_of(by, trace, |payment| (payment, None))
}

/// As [`columns`], for items that have a payment each, and for remote orders the shop's view of it.
pub(crate) fn columns_of<T>(
    by: &Actor,
    trace: Option<&TraceParent>,
    parts: fn(&T) -> (&Payment, Option<&ShopView>),
) -> impl Fn(&[T]) -> Columns<'_> {
    let (by, trace) = (by.name.clone(), trace.map(|trace| trace.as_str().to_owned()));
    move |items: &[T]| {
        let payments = || items.iter().map(|item| parts(item).0);
        let of_shop = |of: fn(&ShopView) -> Option<&str>| {
            Box::new(items.iter().map(|item| parts(item).1.and_then(of)).collect::<Vec<_>>())
        };
        let texts = |of: fn(&Payment) -> &str| Box::new(payments().map(of).collect::<Vec<&str>>());
        vec![
            texts(|payment| payment.id.as_str()),
            texts(|payment| &payment.receipt.transaction_id),
            Box::new(
                payments()
                    .map(|payment| payment.receipt.paid_at)
                    .collect::<Vec<Option<OffsetDateTime>>>(),
            ),
            Box::new(payments().map(Payment::idempotency_key).collect::<Vec<String>>()),
            texts(|payment| &payment.gateway),
            texts(|payment| &payment.trade_no),
            Box::new(
                payments()
                    .map(|payment| payment.receipt.amount.minor)
                    .collect::<Vec<i64>>(),
            ),
            texts(|payment| &payment.receipt.amount.currency),
            texts(|payment| &payment.refund_no),
            Box::new(by.clone()),
            Box::new(trace.clone()),
            Box::new(
                payments()
                    .map(|payment| payment.receipt.combined)
                    .collect::<Vec<bool>>(),
            ),
            of_shop(|view| Some(view.status.as_str())),
            of_shop(|view| Some(view.record.code())),
            of_shop(|view| view.record.detail()),
        ]
    }
}

/// Returns the reply for the rows of [`PAY`] and the orders that another transaction holds.
pub(crate) fn reply(Locked { rows, held, time }: Locked) -> StoreResult<PaymentOutcome> {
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
            "missed" => PaymentOutcome::Missed,
            "unchanged" => PaymentOutcome::Unchanged,
            other => return Err(StoreError::Refused(format!("{other:?} is not an outcome of a payment"))),
        };
        let Ok(id) = OrderId::new(row.try_get("id")?) else {
            continue;
        };
        items.insert(id, ItemReply::Done(outcome));
    }
    items.extend(held.into_iter().map(|id| (id, locked())));
    Ok(Reply { time, items })
}
