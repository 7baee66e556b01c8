//! Arguments and result of `close_orders.sql`, whose header describes the parameters.

use std::collections::HashMap;
use std::sync::LazyLock;

use order::{OrderId, PaymentFacts, Prepay};
use trace::TraceParent;

use crate::orders::postgres::locks::{BatchResult, locked};
use crate::orders::{Actor, CloseRequest, ClosedOrder, ItemReply, Reply, StoreResult};
use crate::sql::{Columns, array_of, seconds};

pub(crate) static CLOSE: LazyLock<String> =
    LazyLock::new(|| super::include_release_stock(include_str!("close_orders.sql")));

/// Separators in the list of an order's payments: ASCII control characters, which occur in no value.
const FIELD_SEPARATOR: &str = "\u{1f}";
const PAYMENT_SEPARATOR: &str = "\u{1e}";

/// Party that makes a close.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ClosedBy {
    Overdue,
    /// The shop has closed the order already, and the statement records that.
    Shop,
}

/// Returns a function that builds the arguments of [`CLOSE`]. `OrderLocks` calls it with the orders that it could lock.
pub(crate) fn columns(
    by: &Actor,
    trace: Option<&TraceParent>,
    closed_by: ClosedBy,
) -> impl Fn(&[CloseRequest]) -> Columns<'_> {
    columns_of(by, trace, closed_by, |request: &CloseRequest| {
        (&request.id, Some(request))
    })
}

/// As [`columns`], for items of any type. `order` returns an item's order ID and its request. The request is `None` if
/// the order is closed without being loaded.
pub(crate) fn columns_of<T>(
    by: &Actor,
    trace: Option<&TraceParent>,
    closed_by: ClosedBy,
    order: fn(&T) -> (&OrderId, Option<&CloseRequest>),
) -> impl Fn(&[T]) -> Columns<'_> {
    let by = by.clone();
    let trace = trace.map(|trace| trace.as_str().to_owned());

    move |items| {
        let (ids, requests): (Vec<&OrderId>, Vec<Option<&CloseRequest>>) = items.iter().map(order).unzip();
        let ids = array_of(&ids, |&id| id.as_str());
        let deadlines = array_of(&requests, |request| request.map(|request| request.deadline.instant()));
        let idempotency_keys = array_of(&requests, |request| request.map(CloseRequest::idempotency_key));
        let payments = array_of(&requests, |&request| payment_keys(&request?.payments));
        let rechecks_s = array_of(&requests, |&request| request?.recheck.map(|delay| delay.as_secs_f64()));

        vec![
            Box::new(ids),
            Box::new(deadlines),
            Box::new(idempotency_keys),
            Box::new(by.name.clone()),
            Box::new(payments),
            Box::new(by.reason.clone()),
            Box::new(by.operator.as_ref().map(|operator| operator.kind.clone())),
            Box::new(by.operator.as_ref().map(|operator| operator.name.clone())),
            Box::new(rechecks_s),
            Box::new(trace.clone()),
            Box::new(closed_by == ClosedBy::Shop),
        ]
    }
}

/// Returns the reply for the rows of [`CLOSE`] and the orders that another transaction has locked.
pub(crate) fn reply(BatchResult { rows, skipped, time }: BatchResult) -> StoreResult<ClosedOrder> {
    let mut items = HashMap::with_capacity(rows.len());
    for row in &rows {
        let Ok(id) = OrderId::new(row.try_get("id")?) else {
            continue;
        };

        let closed = ClosedOrder {
            lateness: seconds(row.try_get("late_s")?),
            without_stock: row.try_get("without_stock")?,
        };
        items.insert(id, ItemReply::Done(closed));
    }

    items.extend(skipped.into_iter().map(|id| (id, locked())));
    Ok(Reply { time, items })
}

/// Returns gateway, trade number and prepay of each payment as `close_orders.sql` compares them.
fn payment_keys(payments: &[PaymentFacts]) -> Option<String> {
    if payments.is_empty() {
        return None;
    }

    let keys: Vec<String> = payments
        .iter()
        .map(|payment| [&payment.gateway, &payment.trade_no, prepay_name(payment.prepay)].join(FIELD_SEPARATOR))
        .collect();
    Some(keys.join(PAYMENT_SEPARATOR))
}

/// Returns the value of the column `payments.prepay`, which is the shop's progress in creating the trade.
pub(crate) fn prepay_name(prepay: Prepay) -> &'static str {
    match prepay {
        Prepay::None => "none",
        Prepay::Attempted => "attempted",
        Prepay::Created => "created",
    }
}
