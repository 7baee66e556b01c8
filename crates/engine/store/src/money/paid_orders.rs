//! Recent paid orders, with the gateways' responses about their trades.

use database::Client;
use postgres_from_row::FromRow;
use time::OffsetDateTime;

use crate::StoreError;
use crate::mode::Mode;
use crate::money::gateways::{RegisteredGateway, registered_gateways};

const IN_WATCH: &str = include_str!("paid_orders_in_watch.sql");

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
    let orders = match mode {
        Mode::Closing => {
            client
                .query_as(include_str!("paid_orders.sql"), &[&since, &orders_max])
                .await
        }
        Mode::Watching => client.query_as(IN_WATCH, &[&since, &orders_max, &false]).await,
    };
    Ok(orders?)
}

/// As [`recent_paid_orders`] during a dry run, but only those whose gateways have responded without a payment.
pub async fn watched_orders_without_payment(
    client: &Client,
    since: OffsetDateTime,
    orders_max: i64,
) -> Result<Vec<PaidOrder>, StoreError> {
    Ok(client.query_as(IN_WATCH, &[&since, &orders_max, &true]).await?)
}

/// Returns the gateways that take new trades, which are those that should have recent payments.
pub async fn gateways_in_use(client: &Client) -> Result<Vec<String>, StoreError> {
    Ok(registered_gateways(client)
        .await?
        .into_iter()
        .filter(RegisteredGateway::is_in_use)
        .map(|gateway| gateway.name)
        .collect())
}
