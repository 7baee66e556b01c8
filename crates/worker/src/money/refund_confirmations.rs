//! Queries refunds again after they have succeeded, because a bank may send the money back, and the shop may have no
//! notifications.

use std::time::Duration;

use store::{Refunds, StoreError, gateway_of};
use support::retry;
use trace::Throttle;

use super::refund_notification::{queried_progress, record_progress};
use crate::gateway::gateway_client::GatewayClient;
use crate::gateway::gateways::Gateways;

const POLL_EVERY: Duration = Duration::from_secs(2);

/// The batch is small, so that these queries leave most of the rate limit to closes.
const BATCH_MAX: i64 = 4;

/// Runs until the future is dropped.
pub(super) async fn confirm_refunds(refunds: &Refunds, gateways: &Gateways) {
    let warnings = Throttle::default();
    loop {
        for client in gateways.names().iter().filter_map(|name| gateways.client(name)) {
            if let Err(error) = confirm_due(refunds, gateways, &client).await
                && let Some(more) = warnings.lets_through("confirm")
            {
                tracing::warn!(%error, more, "refunds that have succeeded cannot be checked again");
            }
        }

        tokio::time::sleep(retry::jittered(POLL_EVERY)).await;
    }
}

async fn confirm_due(refunds: &Refunds, gateways: &Gateways, client: &GatewayClient) -> Result<(), StoreError> {
    let Some(reversible_for) = client.gateway.capabilities().refunds_reversible_for else {
        return Ok(());
    };

    let due = refunds
        .follow_ups()
        .claim_confirmations(&client.name, reversible_for, BATCH_MAX)
        .await?;

    for refund_no in due {
        let Some(record) = refunds.get(&refund_no).await? else {
            continue;
        };

        // The account may have been replaced since. If all queries fail, the claim has scheduled the next one.
        for account in gateways.clients_of(gateway_of(&client.name)) {
            if let Ok(Some(progress)) = queried_progress(&account, &record).await {
                record_progress(refunds, &gateways.metrics, &refund_no, &progress).await?;
                break;
            }
        }
    }
    Ok(())
}
