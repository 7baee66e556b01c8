//! Arguments and result of `close_orders.sql`, whose header describes the parameters.

use std::collections::HashMap;

use order::{OrderId, PaymentFacts, Prepay};
use trace::TraceParent;

use crate::orders::postgres::locks::{Locked, locked};
use crate::sql::{Columns, seconds};
use crate::{Actor, CloseRequest, ClosedOrder, ItemReply, Reply, StoreResult};

pub(crate) const CLOSE: &str = include_str!("close_orders.sql");

/// Returns a function that makes the arguments of [`CLOSE`] for some orders. `is_closed_by_shop` is true if the shop
/// has closed them already.
pub(crate) fn columns(
    by: &Actor,
    trace: Option<&TraceParent>,
    is_closed_by_shop: bool,
) -> impl Fn(&[CloseRequest]) -> Columns<'_> {
    columns_of(by, trace, is_closed_by_shop, |request: &CloseRequest| {
        (&request.id, Some(request))
    })
}

/// As [`columns`], for items of any type. `order` returns an item's order ID and its request. The request is `None` if
/// the order is closed without being loaded.
pub(crate) fn columns_of<T>(
    by: &Actor,
    trace: Option<&TraceParent>,
    is_closed_by_shop: bool,
    order: fn(&T) -> (&OrderId, Option<&CloseRequest>),
) -> impl Fn(&[T]) -> Columns<'_> {
    let (by, trace) = (by.clone(), trace.map(|trace| trace.as_str().to_owned()));
    move |items| {
        let requests = || items.iter().map(|item| order(item).1);
        vec![
            Box::new(items.iter().map(|item| order(item).0.as_str()).collect::<Vec<_>>()),
            Box::new(
                requests()
                    .map(|request| Some(request?.deadline.instant()))
                    .collect::<Vec<_>>(),
            ),
            Box::new(
                requests()
                    .map(|request| Some(request?.idempotency_key()))
                    .collect::<Vec<_>>(),
            ),
            Box::new(by.name.clone()),
            Box::new(
                requests()
                    .map(|request| payment_keys(&request?.payments))
                    .collect::<Vec<_>>(),
            ),
            Box::new(by.reason.clone()),
            Box::new(by.operator.as_ref().map(|operator| operator.kind.clone())),
            Box::new(by.operator.as_ref().map(|operator| operator.name.clone())),
            Box::new(
                requests()
                    .map(|request| Some(request?.recheck?.as_secs_f64()))
                    .collect::<Vec<_>>(),
            ),
            Box::new(trace.clone()),
            Box::new(is_closed_by_shop),
        ]
    }
}

/// Returns the reply for the rows of [`CLOSE`] and the orders that another transaction holds.
pub(crate) fn reply(Locked { rows, held, time }: Locked) -> StoreResult<ClosedOrder> {
    let mut items = HashMap::with_capacity(rows.len());
    for row in &rows {
        let Ok(id) = OrderId::new(row.try_get("id")?) else {
            continue;
        };
        let lateness = seconds(row.try_get("late_s")?);
        let without_stock = row.try_get("without_stock")?;
        items.insert(
            id,
            ItemReply::Done(ClosedOrder {
                lateness,
                without_stock,
            }),
        );
    }
    items.extend(held.into_iter().map(|id| (id, locked())));
    Ok(Reply { time, items })
}

/// Returns gateway, trade number and prepay of each payment as `close_orders.sql` compares them, with separators that
/// occur in none of them.
fn payment_keys(payments: &[PaymentFacts]) -> Option<String> {
    let key =
        |payment: &PaymentFacts| [&payment.gateway, &payment.trade_no, prepay_name(payment.prepay)].join("\u{1f}");
    (!payments.is_empty()).then(|| payments.iter().map(key).collect::<Vec<_>>().join("\u{1e}"))
}

/// Returns the value of the column `payments.prepay`, which is the shop's progress in creating the trade.
pub(crate) fn prepay_name(prepay: Prepay) -> &'static str {
    match prepay {
        Prepay::None => "none",
        Prepay::Attempted => "attempted",
        Prepay::Created => "created",
    }
}
