use database::Client;
use order::OrderId;

use crate::StoreError;
use crate::orders::registered_order_location;
use crate::sql::order_ids;

/// Look-up of the order for a gateway's notification, which names only a trade number.
#[derive(Clone)]
pub struct Trades {
    client: Client,
}

impl Trades {
    /// Returns the trades of this database.
    #[must_use]
    pub fn new(client: Client) -> Self {
        Self { client }
    }

    /// Returns the orders whose payments have this trade number. If no payment has it, the number is taken as an
    /// order ID. That is not done for remote orders (`is_elsewhere`), because only the shop has their trades.
    pub async fn orders_of(&self, gateway: &str, trade_no: &str) -> Result<Vec<OrderId>, StoreError> {
        let find = "with named as (select order_id as id from payments where trade_no = $1 and gateway = $2)
                 select id from named
                 union all
                 select id from orders
                 where id = $1 and not exists (select from named)
                   and not exists (select from order_book where is_elsewhere)";
        order_ids(&self.client.query(find, &[&trade_no, &gateway]).await?, "id")
    }

    /// Returns true if orders are in the shop's own database or service. This database may then get a row for an order
    /// only when it is due, perhaps long after it was paid.
    pub async fn orders_are_remote(&self) -> Result<bool, StoreError> {
        Ok(registered_order_location(&self.client).await?.is_some_and(|location| location.is_remote()))
    }
}
