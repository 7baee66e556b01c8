//! Searches the shop's own tables or service, which also have the orders that Overdue has not copied.

use std::time::Duration;

use connector::{KeyMatches, OrderError, OrderKey, SkipReason};
use order::OrderId;
use shop_orders::{OrderBackend as _, ShopService};
use store::StoreError;
use tokio::time::timeout;

use super::result::SearchGap;
use crate::helpdesk::ShopAccess;

/// Time for which a search waits for the shop.
const SHOP_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) async fn find(shop: &ShopAccess, values: &[String], orders_max: usize) -> Result<KeyMatches, SearchGap> {
    let search = async {
        match shop {
            ShopAccess::None => Ok(KeyMatches::default()),
            ShopAccess::Service(service) => load(service, values).await.map_err(|error| error.to_string()),
            ShopAccess::Tables(tables) => tables.find(values, orders_max).await.map_err(|error| error.text),
        }
    };

    let error = match timeout(SHOP_TIMEOUT, search).await {
        Ok(Ok(found)) => return Ok(found),
        Ok(Err(error)) => error,
        Err(_) => format!("no response within {} s", SHOP_TIMEOUT.as_secs()),
    };

    let has_numbers = matches!(shop, ShopAccess::Tables(tables) if tables.profile().has_numbers);
    Err(SearchGap::ShopUnavailable { error, has_numbers })
}

async fn load(service: &ShopService, values: &[String]) -> Result<KeyMatches, StoreError> {
    let mut found = KeyMatches::default();
    let ids: Vec<OrderId> = values.iter().filter_map(|value| OrderId::new(value).ok()).collect();
    if ids.is_empty() {
        return Ok(found);
    }

    let (_, mut lookups) = service.observe(&ids).await?;
    for id in ids {
        match lookups.remove(&id).unwrap_or(Err(OrderError::NoResponse)) {
            Ok(order) => {
                found.matches.push((id, OrderKey::Id));
                found.orders.push(order);
            }
            Err(OrderError::NotFound) => {}
            Err(error) => found.skipped = vec![(OrderKey::Id, SkipReason::Failed(error.to_string()))],
        }
    }

    Ok(found)
}
