//! Finds the merchant accounts whose keys verify a notification. A gateway has several after a change of account.

use std::sync::Arc;

use gateway_clients::{GatewayError, Notification};
use http::HeaderMap;
use shop_types::GatewayName;

use crate::gateway::gateway_client::GatewayClient;

/// Notification with the client that has accepted it.
pub(super) type ParsedNotification = (Arc<GatewayClient>, Notification);

/// Parses the notification with the client of each account, and returns at least one result. A result whose trade
/// belongs to another merchant or application is returned only if there is no other. The limits for calls do not apply,
/// because the gateway is called only for new certificates.
async fn parse_notification(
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

/// As [`parse_notification`], but rejects a notification that belongs to one of the `siblings`, which are the other
/// accounts at the provider. Even if their keys are the same, it must change nothing here.
pub(super) async fn parse_own_notification(
    clients: &[Arc<GatewayClient>],
    siblings: &[Arc<GatewayClient>],
    headers: &HeaderMap,
    body: &[u8],
) -> Result<Vec<ParsedNotification>, GatewayError> {
    let is_own = |parsed: &[ParsedNotification]| !is_of_other_account(&parsed[0].1);

    let parsed = parse_notification(clients, headers, body).await;
    if siblings.is_empty() || parsed.as_deref().is_ok_and(is_own) {
        return parsed;
    }

    match parse_notification(siblings, headers, body).await {
        Ok(elsewhere) if is_own(&elsewhere) => {
            let gateway = GatewayName(&elsewhere[0].0.name).current();
            Err(GatewayError::Protocol(format!(
                "it belongs to the account {gateway}: send it to /payments/{gateway}/notify"
            )))
        }
        _ => parsed,
    }
}

fn is_of_other_account(notification: &Notification) -> bool {
    match notification {
        Notification::Trade { trade, .. } => trade.discrepancy.is_some(),
        Notification::Trades(trades) => trades.iter().any(|notified| notified.trade.discrepancy.is_some()),
        _ => false,
    }
}
