//! Loads a list of orders from the database or, for pending orders that only a shop's service has, from that service.

use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use store::{ListRequest, OrderFilter, OrderList, StoreError};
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

pub(super) async fn load(console: &Console, selection: &Selection, orders_max: usize) -> Result<LoadedList> {
    if let Some(page) = of_service(console, selection, orders_max).await? {
        return Ok(LoadedList {
            page,
            is_from_service: true,
            index_advice: None,
        });
    }
    let Selection {
        filter,
        is_latest_first,
        after,
    } = selection.clone();
    let client = &console.context.client;
    let page = match store::list_orders(
        client,
        &ListRequest {
            filter,
            is_latest_first,
            after,
            orders_max,
        },
    )
    .await
    {
        // The planner may have overrated another index of a shop's table.
        Err(StoreError::Slow(why)) if filter != OrderFilter::Parked => {
            bail!(
                "{why}; if no transaction locks the orders, {}",
                store::list_index_advice(client).await?
            )
        }
        page => page?,
    };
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
async fn of_service(console: &Console, selection: &Selection, orders_max: usize) -> Result<Option<OrderList>> {
    let Some(service) = console
        .context
        .service
        .as_ref()
        .filter(|_| selection.filter.is_pending())
    else {
        return Ok(None);
    };
    let listed = timeout(
        SERVICE_TIMEOUT,
        service.list_pending(selection.filter, selection.after.clone(), orders_max),
    )
    .await;
    let silent = || {
        format!(
            "the shop's service has not answered within {} s",
            SERVICE_TIMEOUT.as_secs()
        )
    };
    Ok(listed.with_context(silent)??)
}
