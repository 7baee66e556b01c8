//! Lists all waiting orders of a shop's table, which usually has no index for that.
//!
//! During a dry run, the search reads the whole table continually and records the waiting orders. Its records then
//! replace a further reading, so that the cost of a report does not depend on the size of the table.

use connector::{Connector, FoundOrders, TablePart};
use database::Client;
use order::OrderId;
use store::StoreError;
use store::mode::{Mode, watch_period};
use store::orders::remote::ShopSearch;
use store::watch::WatchLog;

use super::errors::store_error;

/// Maximum number of polls for the orders that the search has not reached. Beyond it, the table is read instead.
const POLLS_MAX: usize = 32;

/// Returns the orders that wait now, in batches.
pub(super) async fn all(connector: &dyn Connector, client: &Client) -> Result<Vec<FoundOrders>, StoreError> {
    match candidates(connector, client).await? {
        Some(ids) => connector.waiting_with_newest(ids).await.map_err(store_error),
        None => read_table(connector).await,
    }
}

/// Returns the unfinished orders of the dry run, and the waiting ones after the position of its search. Returns `None`
/// unless a current dry run has read the whole table.
async fn candidates(connector: &dyn Connector, client: &Client) -> Result<Option<Vec<OrderId>>, StoreError> {
    let period = watch_period(client).await?;
    if !period.is_some_and(|period| period.mode() == Mode::Watching && period.is_listed) {
        return Ok(None);
    }

    // The position is read first, because the search records orders before it moves past them.
    let Some(position) = ShopSearch::new(client.clone()).state().await?.position else {
        return Ok(None);
    };
    let mut ids = WatchLog::new(client.clone()).unfinished().await?;

    let mut feed = connector.new_orders(Some(&position)).await.map_err(store_error)?;
    for _ in 0..POLLS_MAX {
        let found = feed.poll().await.map_err(store_error)?;
        ids.extend(found.waiting.into_iter().map(|order| order.id));

        if !feed.has_more() {
            return Ok(Some(ids));
        }
    }

    Ok(None)
}

async fn read_table(connector: &dyn Connector) -> Result<Vec<FoundOrders>, StoreError> {
    let mut parts: Vec<TablePart> = Vec::new();
    while parts.last().is_none_or(|part| !part.is_last()) {
        let part = connector.waiting_after(parts.last()).await.map_err(store_error)?;
        parts.push(part);
    }

    Ok(parts.into_iter().map(|part| part.orders).collect())
}
