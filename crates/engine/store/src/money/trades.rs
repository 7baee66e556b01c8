//! Queries for trades by their number. A trade is one payment attempt at a gateway, and a row of `payments`.

use database::Client;
use order::OrderId;

use crate::StoreError;
use crate::orders::order_location::registered_order_location;
use crate::sql::order_ids;

/// Access to trades by their number, which is the only key in a gateway's notification.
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

    /// Returns the orders that have an open trade with one of these numbers, at any account of the gateway.
    pub async fn orders_with_open(&self, gateway: &str, trade_numbers: &[String]) -> Result<Vec<OrderId>, StoreError> {
        let find = "select distinct order_id from payments
                    where trade_no = any($2) and split_part(gateway, '@', 1) = $1 and (state = 'open') is true";

        order_ids(&self.client.query(find, &[&gateway, &trade_numbers]).await?, "order_id")
    }

    /// Returns true if another account of the provider has reported this payment, and this one has not.
    pub async fn is_received_elsewhere(
        &self,
        gateway: &str,
        trade_no: &str,
        transaction_id: &str,
    ) -> Result<bool, StoreError> {
        let find = "select bool_and(gateway <> split_part($1, '@', 1)) is true from received_payments
                    where (trade_no, transaction_id) = ($2, $3) and overdue_provider(gateway) = overdue_provider($1)";

        Ok(self
            .client
            .query_value(find, &[&gateway, &trade_no, &transaction_id])
            .await?)
    }

    /// Reopens trades that are recorded as closed, because their gateway indicates a payment. That includes the
    /// other trades of their orders that the gateway has, which may be the same payment under another number.
    pub async fn reopen(&self, gateway: &str, trade_numbers: &[String]) -> Result<(), StoreError> {
        let reopen = "
            update payments
            set state = 'open', prepay = 'created', (ask_at, early_at) = (select * from overdue_query_by_sweep(
                clock_timestamp() + interval '1 minute', then_workers_at => early_at))
            where order_id = any(array(select order_id from payments where trade_no = any($2) and state = 'closed'))
              and gateway = $1 and state = 'closed' and (trade_no = any($2) or seen_at is not null)
              and not exists (select from payments where trade_no = any($2) and state = 'paid')";

        self.client.execute(reopen, &[&gateway, &trade_numbers]).await?;
        Ok(())
    }

    /// Returns the numbers of some open trades at a gateway, in the order of their next queries.
    pub async fn open_sample(&self, gateway: &str, count_max: i64) -> Result<Vec<String>, StoreError> {
        let find = "select array(select trade_no from payments
                                 where state = 'open' and gateway = $1 order by ask_at limit $2)";

        Ok(self.client.query_value(find, &[&gateway, &count_max]).await?)
    }

    /// Returns true if orders are in the shop's own database or service. This database may then get a row for an order
    /// only when it is due, perhaps long after it was paid.
    pub async fn orders_are_remote(&self) -> Result<bool, StoreError> {
        Ok(registered_order_location(&self.client)
            .await?
            .is_some_and(|location| location.is_remote()))
    }
}
