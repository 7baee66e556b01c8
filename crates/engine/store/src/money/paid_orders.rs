//! Recent paid orders, with the gateways' responses about their trades.

use database::Client;
use postgres_from_row::FromRow;
use time::OffsetDateTime;

use crate::StoreError;
use crate::mode::Mode;
use crate::money::gateways::{gateway_of, registered_gateways};

/// Order that the shop has marked as paid.
#[derive(Debug, Clone, PartialEq, Eq, FromRow)]
pub struct PaidOrder {
    /// ID of the order.
    pub id: String,
    /// Gateway that has its payment.
    pub payment_gateway: Option<String>,
    /// Gateway of each trade in `unpaid_trade_nos`.
    unpaid_gateways: Vec<String>,
    unpaid_trade_nos: Vec<String>,
}

impl PaidOrder {
    /// Returns gateway and number of each trade that its gateway has reported as unpaid or unknown.
    pub fn unpaid_trades(&self) -> impl Iterator<Item = (&String, &String)> {
        self.unpaid_gateways.iter().zip(&self.unpaid_trade_nos)
    }
}

/// Returns the latest paid orders, from the records of this mode. Orders that were due before `since` are left out.
pub async fn recent_paid_orders(
    client: &Client,
    mode: Mode,
    since: OffsetDateTime,
    orders_max: i64,
) -> Result<Vec<PaidOrder>, StoreError> {
    let find = match mode {
        Mode::Closing => include_str!("paid_orders.sql"),
        Mode::Watching => include_str!("paid_orders_in_watch.sql"),
    };
    Ok(client.query_as(find, &[&since, &orders_max]).await?)
}

/// Returns the gateways that take new trades, which are those that should have recent payments.
pub async fn gateways_in_use(client: &Client) -> Result<Vec<String>, StoreError> {
    Ok(registered_gateways(client)
        .await?
        .into_iter()
        .filter(|gateway| gateway.account.is_some() && gateway_of(&gateway.name) == gateway.name)
        .map(|gateway| gateway.name)
        .collect())
}
