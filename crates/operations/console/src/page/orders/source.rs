//! Loads a list of orders from the database or, for pending orders that only a shop's service has, from that service.

use std::collections::HashSet;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use store::StoreError;
use store::orders::order_list::{OrderFilter, OrderList};
use store::pause::Pauses;
use time::OffsetDateTime;
use tokio::time::timeout;

use super::line_notes::apply_pauses;
use super::selection::Selection;
use crate::console::Console;
use crate::queries::ListRequest;

/// One page of orders, and where it came from.
pub(super) struct LoadedList {
    pub(super) page: OrderList,
    /// True if the shop's service has listed the orders, which it does with the earliest deadline first.
    pub(super) is_from_service: bool,
    /// Advice on how to create the index that the list lacks.
    pub(super) index_advice: Option<String>,
    /// IDs of the orders whose time to pay is stopped.
    pub(super) paused: HashSet<String>,
}

/// Maximum time for which a page waits for the shop's service.
const SERVICE_TIMEOUT: Duration = Duration::from_secs(5);

/// Time by which the clock that selects overdue orders may be ahead of a page's time.
const CLOCK_TOLERANCE: Duration = Duration::from_secs(5);

/// Loads a page with the deadlines in effect. Orders to which a pause leaves time are not listed as overdue.
pub(super) async fn load(
    console: &Console,
    selection: &Selection,
    orders_max: usize,
    now: OffsetDateTime,
) -> Result<LoadedList> {
    let mut list = load_as_stated(console, selection, orders_max).await?;
    let page = &mut list.page;
    list.paused = apply_pauses(&console.context.client, &mut page.orders).await?;

    if selection.filter == OrderFilter::Overdue {
        page.orders
            .retain(|order| !list.paused.contains(&order.id) && order.deadline <= Some(now + CLOCK_TOLERANCE));
    }
    Ok(list)
}

/// Loads a page, selected and sorted by the deadlines that the orders' location states.
async fn load_as_stated(console: &Console, selection: &Selection, orders_max: usize) -> Result<LoadedList> {
    if let Some(page) = load_from_service(console, selection, orders_max).await? {
        return Ok(LoadedList {
            page,
            is_from_service: true,
            index_advice: None,
            paused: HashSet::new(),
        });
    }

    let client = &console.context.client;
    let request = ListRequest {
        filter: selection.filter,
        is_latest_first: selection.is_latest_first,
        after: selection.after.clone(),
        orders_max,
    };
    let mut page = match crate::queries::list_orders(client, &request).await {
        // The query planner may have chosen a worse index of the shop's table.
        Err(StoreError::Slow(reason)) if selection.filter != OrderFilter::Parked => {
            bail!(
                "{reason}; if no transaction locks the orders, {}",
                store::check::list_index_advice(client).await?
            )
        }
        page => page?,
    };

    let statuses = page
        .orders
        .iter_mut()
        .filter_map(|order| Some((order.id.as_str(), order.status.as_mut()?)))
        .collect();
    console.mark_unclassified(statuses).await?;

    let index_advice = if page.lacks_index {
        Some(store::check::list_index_advice(client).await?)
    } else {
        None
    };
    Ok(LoadedList {
        page,
        is_from_service: false,
        index_advice,
        paused: HashSet::new(),
    })
}

/// Returns `None` if the orders are not in a service, or if it cannot list those of this filter.
async fn load_from_service(console: &Console, selection: &Selection, orders_max: usize) -> Result<Option<OrderList>> {
    let Some(service) = &console.context.service else {
        return Ok(None);
    };
    if !selection.filter.is_pending() {
        return Ok(None);
    }

    let pauses = Pauses::read(&console.context.client).await?;
    let request = service.list_pending(selection.filter, selection.after.clone(), orders_max, &pauses);
    let timeout_s = SERVICE_TIMEOUT.as_secs();
    let response = timeout(SERVICE_TIMEOUT, request)
        .await
        .with_context(|| format!("the shop's service has not responded within {timeout_s} s"))?;
    Ok(response?)
}
