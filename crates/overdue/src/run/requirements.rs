//! Requirements that the servers must meet before the roles of a process can start.

use std::time::Duration;

use broker::{Broker, Topology};
use database::{Purpose, SqlxPool};
use relay::Relay;
use store::{Mode, ServiceKind};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use webhook::Endpoint;
use worker::Gateways;

use super::server_wait::retry_during_outage;
use super::{late_payments, mode};
use crate::copied_database::register_services;
use crate::failure::Failure;
use crate::gateways::agree;
use crate::order_location::OrderLocation;
use crate::settings::{DatabaseSettings, Role, RoleSettings};
use crate::{ownership, servers};

/// Requirements for the database: it has the schema and the columns, and the other processes have registered no other
/// services than this one uses.
pub(super) struct DatabaseRequirements<'a> {
    pub(super) roles: &'a [Role],
    pub(super) settings: &'a RoleSettings,
    pub(super) gateways: &'a Gateways,
    pub(super) orders: &'a OrderLocation,
    pub(super) endpoints: &'a [Endpoint],
}

/// Requirements for the broker: it has the queues and exchanges that the roles use, and belongs to this database.
pub(super) struct BrokerRequirements {
    pub(super) broker: Broker,
    pub(super) topology: Topology,
    pub(super) database: DatabaseSettings,
    /// True if this process consumes the due queues.
    pub(super) is_worker: bool,
}

/// Maximum time for checking the broker. Without it, a broker that hangs would hold up the check as long as it hangs.
const CHECK_MAX: Duration = Duration::from_mins(1);

/// Maximum time for which the start of a process waits for the broker.
const FIRST_CHECK_MAX: Duration = Duration::from_secs(10);

/// Returns true if one of the roles settles orders.
pub(super) fn settles(roles: &[Role]) -> bool {
    Role::SETTLING.iter().any(|role| roles.contains(role))
}

/// Connects to the database, for which it waits if necessary, and checks the broker. Returns the relay's pool, and the
/// requirements for the broker if they could not be checked yet. `reason` receives what the process waits for.
pub(super) async fn check_servers(
    database: &DatabaseRequirements<'_>,
    broker: Option<BrokerRequirements>,
    shutdown: &CancellationToken,
    reason: &watch::Sender<String>,
) -> Result<(SqlxPool, Option<BrokerRequirements>), Failure> {
    let show = |failure: &Failure| drop(reason.send_replace(failure.to_string()));
    let relay_pool = retry_during_outage(shutdown, || database.connect(), show).await?;
    let mut unchecked = None;
    if let Some(broker) = broker {
        reason.send_replace("the process is starting, and the broker has not responded yet".to_owned());
        unchecked = (!broker.are_met_soon(shutdown).await?).then_some(broker);
    }
    // A watch ends only for a process that meets all requirements.
    if database.settings.mode.mode() == Mode::Closing {
        let client = servers::client(&database.settings.database, 1, Purpose::Shop)?;
        retry_during_outage(shutdown, || mode::enter(&client, Mode::Closing), show).await?;
    }
    Ok((relay_pool, unchecked))
}

impl DatabaseRequirements<'_> {
    /// Connects to the database. Every process checks the schema over the relay's pool, which is returned, so that the
    /// relay finds a connection there.
    pub(super) async fn connect(&self) -> Result<SqlxPool, Failure> {
        let database = &self.settings.database;
        let relay_pool = servers::migrated_pool(database, Relay::CONNECTIONS, Purpose::Relay).await?;
        let client = servers::client(database, 1, Purpose::Shop)?;
        match self.settings.mode.mode() {
            // A watch begins first, so that the following registrations change no order either.
            Mode::Watching => mode::enter(&client, Mode::Watching).await?,
            Mode::Closing => mode::refuse_other_mode(&client, Mode::Closing, std::time::Duration::ZERO).await?,
        }
        let settles = settles(self.roles);
        if settles || self.roles.contains(&Role::Console) {
            self.orders.agree(&client, settles).await?;
        }
        if settles {
            let takes_any_order = self.roles.contains(&Role::Worker) || self.roles.contains(&Role::Sweep);
            agree(self.gateways, &self.settings.gateways, &client, takes_any_order).await?;
            servers::check_columns(&client).await?;
            late_payments::agree(&client, self.settings.late_payments).await?;
        }
        if !self.endpoints.is_empty() {
            let urls = self.endpoints.iter().map(|endpoint| (endpoint.name.as_str(), endpoint.url.as_str()));
            register_services(&client, ServiceKind::Webhook, &urls.collect::<Vec<_>>()).await?;
        }
        Ok(relay_pool)
    }
}

impl BrokerRequirements {
    /// Returns true if the broker meets the requirements, and false if it is unavailable, or slower than a start may be.
    pub(super) async fn are_met_soon(&self, shutdown: &CancellationToken) -> Result<bool, Failure> {
        tokio::select! {
            checked = self.check() => match checked {
                Err(failure) if failure.is_outage() => Ok(false),
                checked => checked.map(|()| true),
            },
            () = tokio::time::sleep(FIRST_CHECK_MAX) => Ok(false),
            () = shutdown.cancelled() => Err(Failure::stopped()),
        }
    }

    /// Checks the broker.
    pub(super) async fn check(&self) -> Result<(), Failure> {
        let checked = tokio::time::timeout(CHECK_MAX, self.check_all()).await;
        checked.unwrap_or_else(|_| Err(Failure::outage(format!("the broker at {} hangs", self.broker.address()))))
    }

    async fn check_all(&self) -> Result<(), Failure> {
        let Self { broker, topology, database, is_worker } = self;
        broker.probe().await?;
        let client = servers::client(database, 1, Purpose::Shop)?;
        let owner = ownership::not_foreign(&client, broker).await?;
        broker::check_presence(topology, broker).await?;
        ownership::warn(&owner, broker.vhost());
        if *is_worker && ownership::others_consume(&client, broker, topology).await {
            tracing::warn!(vhost = broker.vhost(), "{}", ownership::OTHERS_CONSUME);
        }
        Ok(())
    }
}
