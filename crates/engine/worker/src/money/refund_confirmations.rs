//! Queries refunds again after they have succeeded, because a bank may send the money back, and the shop may have no
//! notifications.

use std::time::Duration;

use periodic::{LoopName, Next, Periodic, Progress, Schedule, Warning};
use shop_types::GatewayName;
use store::StoreError;
use store::money::Refunds;

use super::refund_notification::{queried_progress, record_progress};
use crate::gateway::gateway_client::GatewayClient;
use crate::gateway::gateways::Gateways;

const POLL_EVERY: Duration = Duration::from_secs(2);

/// The batch is small, so that these queries leave most of the rate limit to closes.
const BATCH_MAX: i64 = 4;

/// Loop that queries the refunds whose next confirmation is due.
pub(super) struct RefundConfirmations<'a> {
    pub(super) refunds: &'a Refunds,
    pub(super) gateways: &'a Gateways,
}

impl Periodic for RefundConfirmations<'_> {
    type Error = StoreError;

    fn schedule(&self) -> Schedule {
        Schedule::new(LoopName::RefundConfirmations, POLL_EVERY).jittered()
    }

    async fn round(&mut self, progress: &Progress) -> Result<Next, StoreError> {
        let Self { refunds, gateways } = *self;

        // One failing account must not block the others.
        let mut result = Ok(());
        for client in gateways.names().iter().filter_map(|name| gateways.client(name)) {
            result = result.and(confirm_due(refunds, gateways, &client).await);
            progress.step();
        }
        result.map(|()| Next::Scheduled)
    }

    fn warn(error: &StoreError, warning: Warning) {
        tracing::warn!(%error, more = warning.more, "refunds that have succeeded cannot be checked again");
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
        for account in gateways.clients_of(GatewayName(&client.name).current()) {
            if let Ok(Some(progress)) = queried_progress(&account, &record).await {
                record_progress(refunds, &gateways.metrics, &refund_no, &progress).await?;
                break;
            }
        }
    }
    Ok(())
}
