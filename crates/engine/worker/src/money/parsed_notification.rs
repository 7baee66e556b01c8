//! Finds the merchant accounts whose keys verify a notification. A gateway has several after a change of account.

use std::sync::Arc;

use gateway_clients::{GatewayError, Notification};
use http::HeaderMap;

use crate::gateway::gateway_client::GatewayClient;

/// Notification with the client that has accepted it.
pub(super) type ParsedNotification = (Arc<GatewayClient>, Notification);

/// Parses the notification with the client of each account, and returns at least one result. A result whose trade
/// belongs to another merchant or application is returned only if there is no other. The limits for calls do not apply,
/// because the gateway is called only for new certificates.
pub(super) async fn parse_notification(
    clients: &[Arc<GatewayClient>],
    headers: &HeaderMap,
    body: &[u8],
) -> Result<Vec<ParsedNotification>, GatewayError> {
    let mut own = Vec::new();
    let mut foreign = Vec::new();
    let mut first_error = None;

    for client in clients {
        match client.gateway.parse_notification(headers, body).await {
            Ok(notification) if is_of_other_account(&notification) => foreign.push((Arc::clone(client), notification)),
            Ok(notification) => own.push((Arc::clone(client), notification)),
            Err(error) => first_error = first_error.or(Some(error)),
        }
    }

    if !own.is_empty() {
        return Ok(own);
    }

    foreign.truncate(1);
    match first_error {
        Some(error) if foreign.is_empty() => Err(error),
        _ => Ok(foreign),
    }
}

fn is_of_other_account(notification: &Notification) -> bool {
    match notification {
        Notification::Trade { trade, .. } => trade.discrepancy.is_some(),
        Notification::Trades(trades) => trades.iter().any(|notified| notified.trade.discrepancy.is_some()),
        _ => false,
    }
}
