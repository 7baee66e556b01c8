//! Order numbers that customers see. They are read from the shop, because it may assign or change one at any time.

use std::collections::HashMap;
use std::time::Duration;

use order::OrderId;
use tokio::time::timeout;

use crate::helpdesk::{Helpdesk, ShopAccess};

/// Time for which a list waits for its numbers.
const NUMBERS_TIMEOUT: Duration = Duration::from_secs(2);

impl Helpdesk {
    /// Returns the number of an order, or else its ID.
    pub async fn label(&self, id: &str) -> String {
        self.numbers(&[id]).await.remove(id).unwrap_or_else(|| id.to_owned())
    }

    /// Returns the numbers of these orders by their IDs. The result is empty if the shop file has no `number`, or if
    /// the shop does not respond in time.
    pub async fn numbers(&self, ids: &[&str]) -> HashMap<String, String> {
        let ShopAccess::Tables(connector) = &self.shop else {
            return HashMap::new();
        };

        let ids: Vec<OrderId> = ids.iter().filter_map(|id| OrderId::new(id).ok()).collect();
        let Ok(Ok(numbers)) = timeout(NUMBERS_TIMEOUT, connector.numbers(&ids)).await else {
            return HashMap::new();
        };

        numbers
            .into_iter()
            .map(|(id, number)| (id.to_string(), number))
            .collect()
    }
}
