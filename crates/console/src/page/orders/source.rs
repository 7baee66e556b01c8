//! Loads a list of orders from the database or, for pending orders that only a shop's service has, from that service.

use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use store::{ListRequest, OrderFilter, OrderList, StoreError};
use tokio::time::timeout;

use super::selection::Selection;
use crate::console::Console;

/// One page of orders, and where it came from.
pub(super) struct LoadedList {
    pub(super) page: OrderList,
    /// True if the shop's service has listed the orders, which it does with the earliest deadline first.
    pub(super) is_from_service: bool,
    /// Advice on how to create the index that the list lacks.
    pub(super) index_advice: Option<String>,
}

/// Maximum time for which a page waits for the shop's service.
const SERVICE_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) async fn load(console: &Console, selection: &Selection, orders_max: usize) -> Result<LoadedList> {
    if let Some(page) = load_from_service(console, selection, orders_max).await? {
        return Ok(LoadedList {
            page,
            is_from_service: true,
            index_advice: None,
        });
    }

    let client = &console.context.client;
    let request = ListRequest {
        filter: selection.filter,
        is_latest_first: selection.is_latest_first,
        after: selection.after.clone(),
        orders_max,
    };
    let mut page = match store::list_orders(client, &request).await {
        // The query planner may have chosen a worse index of the shop's table.
        Err(StoreError::Slow(reason)) if selection.filter != OrderFilter::Parked => {
            bail!(
                "{reason}; if no transaction locks the orders, {}",
                store::list_index_advice(client).await?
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
        Some(store::list_index_advice(client).await?)
    } else {
        None
    };
    Ok(LoadedList {
        page,
        is_from_service: false,
        index_advice,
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

    let request = service.list_pending(selection.filter, selection.after.clone(), orders_max);
    let timeout_s = SERVICE_TIMEOUT.as_secs();
    let response = timeout(SERVICE_TIMEOUT, request)
        .await
        .with_context(|| format!("the shop's service has not responded within {timeout_s} s"))?;
    Ok(response?)
}
