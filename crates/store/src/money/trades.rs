use database::Client;
use order::OrderId;

use crate::StoreError;
use crate::orders::registered_order_location;
use crate::sql::order_ids;

/// Trades at gateways, by which notifications find their orders.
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

    /// Returns the orders of a trade number, but at most two, which suffices to detect a trade of several orders.
    /// Without a recorded payment, the order with this ID is returned, unless it is remote: then the shop's service
    /// decides.
    pub async fn orders_of(&self, gateway: &str, trade_no: &str) -> Result<Vec<OrderId>, StoreError> {
        let find = "with named as (select order_id as id from payments where trade_no = $1 and gateway = $2 limit 2)
                 select id from named
                 union all
                 select id from orders
                 where id = $1 and not exists (select from named)
                   and not exists (select from order_book where is_elsewhere)";
        order_ids(&self.client.query(find, &[&trade_no, &gateway]).await?, "id")
    }

    /// Returns true if orders are in a service of the shop. The database then gets a row for an order when it is due,
    /// perhaps long after it was paid.
    pub async fn orders_are_remote(&self) -> Result<bool, StoreError> {
        Ok(registered_order_location(&self.client).await?.is_some_and(|location| location.is_remote()))
    }
}
