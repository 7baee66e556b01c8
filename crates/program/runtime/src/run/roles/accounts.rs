//! Loop that reads which merchant accounts at payment gateways are registered in the database.

use std::time::Duration;

use database::Client;
use periodic::{LoopName, Next, Periodic, Progress, Schedule, Warning};
use store::StoreError;
use store::deployment_identity::DeploymentIdentity;
use worker::Gateways;

/// Interval between readings of the registered accounts. An order whose trade is missing closes only after two reports
/// of "no such trade", by default 30 s apart. This interval is much shorter, so a process notices a replaced account
/// before it closes an order on the reports of the wrong account.
const INTERVAL: Duration = Duration::from_secs(5);

/// Keeps the gateways of this process in line with the registered accounts, which operators and other processes may
/// change while it runs.
pub(super) struct Accounts {
    client: Client,
    gateways: Gateways,
    /// Identity of this database, so that the gateways can recognise an account that another database registered, of
    /// which this one is a copy. It is read once, because it does not change.
    identity: Option<DeploymentIdentity>,
}

impl Accounts {
    pub(super) fn new(client: Client, gateways: Gateways) -> Self {
        Self {
            client,
            gateways,
            identity: None,
        }
    }
}

impl Periodic for Accounts {
    type Error = StoreError;

    fn schedule(&self) -> Schedule {
        Schedule::new(LoopName::Accounts, INTERVAL).pause_first()
    }

    async fn round(&mut self, _: &Progress) -> Result<Next, StoreError> {
        let identity = match &mut self.identity {
            Some(identity) => identity,
            unknown => unknown.insert(DeploymentIdentity::of(&self.client).await?),
        };

        let registered = store::money::gateways::registered_gateways(&self.client).await?;
        self.gateways.assign(&registered, identity);
        Ok(Next::Scheduled)
    }

    fn warn(error: &StoreError, warning: Warning) {
        tracing::warn!(%error, more = warning.more, "cannot read the accounts at payment gateways");
    }
}
