use std::collections::HashMap;
use std::sync::LazyLock;
use std::time::Duration;

use order::{OrderId, PaymentFacts, Prepay, RELEASE_STOCK};
use time::OffsetDateTime;
use trace::TraceParent;

use super::AGREEING;
use crate::orders::postgres::locks::{Columns, Locked, locked};
use crate::sql::CLOCK;
use crate::{Actor, CloseRequest, ClosedOrder, ItemReply, Reply, StoreResult};

/// Closes orders. The parts run as one statement, and each uses the results of those before it.
pub(crate) static CLOSE: LazyLock<String> = LazyLock::new(|| {
    [
        AGREEING,
        CLOCK,
        include_str!("close_orders.sql"),
        RELEASE_STOCK,
        include_str!("log_closes.sql"),
        include_str!("announce_closes.sql"),
        include_str!("return_closes.sql"),
    ]
    .concat()
});

/// Returns a function that makes the arguments of [`CLOSE`] for some orders. `is_closed_by_shop` is true if the shop's
/// service has closed them already.
pub(crate) fn columns<'a>(
    by: &'a Actor,
    trace: Option<&'a TraceParent>,
    is_closed_by_shop: bool,
) -> impl for<'w> Fn(&'w [CloseRequest]) -> Columns<'w> {
    let with_author = with_author(by, trace, is_closed_by_shop);
    move |requests: &[CloseRequest]| {
        with_author(Orders {
            ids: requests.iter().map(|request| request.id.as_str()).collect(),
            deadlines: requests.iter().map(|request| Some(request.deadline.instant())).collect(),
            keys: requests.iter().map(|request| Some(request.idempotency_key())).collect(),
            payments: requests.iter().map(|request| payment_keys(&request.payments)).collect(),
            rechecks: requests.iter().map(|request| request.recheck.map(|after| after.as_secs_f64())).collect(),
        })
    }
}

/// Returns a function that makes the arguments of [`CLOSE`] for orders that were not loaded.
pub(crate) fn columns_of_due<'a>(
    by: &'a Actor,
    trace: Option<&'a TraceParent>,
) -> impl for<'w> Fn(&'w [OrderId]) -> Columns<'w> {
    let with_author = with_author(by, trace, false);
    move |ids: &[OrderId]| {
        with_author(Orders {
            ids: ids.iter().map(OrderId::as_str).collect(),
            deadlines: vec![None; ids.len()],
            keys: vec![None; ids.len()],
            payments: vec![None; ids.len()],
            rechecks: vec![None; ids.len()],
        })
    }
}

/// Arguments of [`CLOSE`] with a value per order.
struct Orders<'a> {
    ids: Vec<&'a str>,
    deadlines: Vec<Option<OffsetDateTime>>,
    keys: Vec<Option<String>>,
    payments: Vec<Option<String>>,
    rechecks: Vec<Option<f64>>,
}

/// Returns a function that adds the arguments that all orders of a call share.
fn with_author(
    by: &Actor,
    trace: Option<&TraceParent>,
    is_closed_by_shop: bool,
) -> impl for<'w> Fn(Orders<'w>) -> Columns<'w> {
    let (by, trace) = (by.clone(), trace.map(|trace| trace.as_str().to_owned()));
    move |orders: Orders<'_>| {
        let operator = by.operator.as_ref();
        vec![
            Box::new(orders.ids),
            Box::new(orders.deadlines),
            Box::new(orders.keys),
            Box::new(by.name.clone()),
            Box::new(orders.payments),
            Box::new(by.reason.clone()),
            Box::new(operator.map(|person| person.kind.clone())),
            Box::new(operator.map(|person| person.name.clone())),
            Box::new(orders.rechecks),
            Box::new(trace.clone()),
            Box::new(is_closed_by_shop),
        ]
    }
}

/// Returns the reply for the rows of [`CLOSE`] and the orders that another transaction holds.
pub(crate) fn reply(Locked { rows, held, time }: Locked) -> StoreResult<ClosedOrder> {
    let mut items = HashMap::with_capacity(rows.len());
    for row in &rows {
        let Ok(id) = OrderId::new(row.try_get("id")?) else { continue };
        let lateness = Duration::try_from_secs_f64(row.try_get("late_s")?).unwrap_or_default();
        let without_stock = row.try_get("without_stock")?;
        items.insert(id, ItemReply::Done(ClosedOrder { lateness, without_stock }));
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

/// Returns the name of a prepay in the table `payments`.
pub(crate) fn prepay_name(prepay: Prepay) -> &'static str {
    match prepay {
        Prepay::None => "none",
        Prepay::Attempted => "attempted",
        Prepay::Created => "created",
    }
}
