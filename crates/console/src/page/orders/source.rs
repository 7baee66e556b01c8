//! Loads a list of orders from the database or, for pending orders that only a shop's service has, from that service.

use std::time::Duration;

use anyhow::{Context as _, Result};
use store::{ListRequest, OrderFilter, OrderList};
use tokio::time::timeout;

use super::selection::Selection;
use crate::console::Console;

/// Page of a list, with what the reader must know about its source.
pub(super) struct LoadedList {
    pub(super) page: OrderList,
    /// True if the shop's service has listed the orders, which it does with the earliest deadline first.
    pub(super) is_from_service: bool,
    /// Advice on how to create the index that the list lacks.
    pub(super) index_advice: Option<String>,
}

/// Maximum time for which a page waits for the shop's service.
const SERVICE_TIMEOUT: Duration = Duration::from_secs(5);

/// Time within which every pending order of a service is due in practice.
const YEAR: Duration = Duration::from_hours(366 * 24);

pub(super) async fn load(console: &Console, selection: &Selection, orders_max: usize) -> Result<LoadedList> {
    if let Some(page) = of_service(console, selection, orders_max).await? {
        return Ok(LoadedList { page, is_from_service: true, index_advice: None });
    }
    let Selection { filter, is_latest_first, after } = selection.clone();
    let client = &console.context.client;
    let page = store::list_orders(client, &ListRequest { filter, is_latest_first, after, orders_max }).await?;
    let index_advice = if page.lacks_index { Some(store::list_index_advice(client).await?) } else { None };
    Ok(LoadedList { page, is_from_service: false, index_advice })
}

/// Returns `None` if the orders are not in a service, or if it cannot list those of this filter.
async fn of_service(console: &Console, selection: &Selection, orders_max: usize) -> Result<Option<OrderList>> {
    let Some(service) = console.context.service.as_ref().filter(|_| selection.filter.is_pending()) else {
        return Ok(None);
    };
    let due_within = match selection.filter {
        OrderFilter::Overdue => Duration::ZERO,
        OrderFilter::DueWithin(time) => time,
        _ => YEAR,
    };
    let listed = timeout(SERVICE_TIMEOUT, service.list_pending(due_within, selection.after.clone(), orders_max)).await;
    let silent = || format!("the shop's service has not answered within {} s", SERVICE_TIMEOUT.as_secs());
    Ok(listed.with_context(silent)??)
}
