//! Requirements that the servers must meet before the roles of a process can start.

use std::time::Duration;

use broker::{Broker, Topology};
use database::{Purpose, SqlxPool};
use doctor::copied_database::register_services;
use doctor::ownership;
use relay::Relay;
use settings::failure::Failure;
use settings::{DatabaseSettings, Role};
use store::mode::Mode;
use store::registered_services::ServiceKind;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::context::Context;
use super::mode::{self, ProcessMode};
use super::server_wait::retry_during_outage;
use super::{early_schedule, late_payments};
use crate::gateways::register_gateways;
use crate::servers;

/// Requirements for the broker: it has the queues and exchanges that the roles use, and belongs to this database.
pub(super) struct BrokerRequirements {
    broker: Broker,
    topology: Topology,
    database: DatabaseSettings,
    /// True if this process consumes the due queues.
    is_worker: bool,
}

/// Timeout for checking the broker, which may hang.
const CHECK_MAX: Duration = Duration::from_mins(1);

/// Maximum time for which the start of a process waits for the broker.
const FIRST_CHECK_MAX: Duration = Duration::from_secs(10);

/// Connects to the database, for which it waits if necessary, and checks the broker. Returns the relay's pool, and the
/// requirements for the broker if they could not be checked yet. `reason` receives what the process waits for.
pub(super) async fn check_servers(
    context: &mut Context<'_>,
    reason: &watch::Sender<String>,
) -> Result<(SqlxPool, Option<BrokerRequirements>), Failure> {
    let database = &context.settings.database;
    let shutdown = &context.shutdown.clone();
    let report_outage = |failure: &Failure| {
        reason.send_replace(failure.to_string());
    };

    // A dry run starts first, so that the database already rejects changes of orders during the registrations.
    let (relay_pool, mode) = retry_during_outage(shutdown, || connect(context), report_outage).await?;
    context.set_mode(mode)?;
    retry_during_outage(shutdown, || check_database(context), report_outage).await?;

    let mut unchecked = None;
    if let Some(broker) = context.broker.clone() {
        reason.send_replace("the process is starting, and the broker has not responded yet".to_owned());

        let requirements = BrokerRequirements {
            broker,
            topology: context.topology.clone(),
            database: database.clone(),
            is_worker: context.runs(Role::Worker),
        };
        if !requirements.are_met_soon(shutdown).await? {
            unchecked = Some(requirements);
        }
    }

    // Entering the mode `Closing` ends a dry run for the whole deployment. It comes last, so that a process that fails
    // one of the checks above leaves the dry run as it is.
    if context.mode() == Mode::Closing && context.settles() {
        let client = servers::single_client(database)?;
        retry_during_outage(shutdown, || mode::enter(&client, Mode::Closing), report_outage).await?;
    }

    Ok((relay_pool, unchecked))
}

/// Checks the schema, and chooses the mode. The schema is checked over the relay's pool, which is returned, so that a
/// relay starts with an open connection.
async fn connect(context: &Context<'_>) -> Result<(SqlxPool, ProcessMode), Failure> {
    let settings = context.settings;
    let relay_pool = servers::migrated_pool(&settings.database, Relay::CONNECTIONS, Purpose::Relay).await?;

    let client = servers::single_client(&settings.database)?;
    let mode = ProcessMode::choose(&client, settings.mode, context.settles()).await?;
    Ok((relay_pool, mode))
}

/// Checks that the database has the columns, and that this process agrees with the others on the location of orders,
/// the gateways, the rule for late payments and the endpoints.
async fn check_database(context: &Context<'_>) -> Result<(), Failure> {
    let settings = context.settings;
    let client = servers::single_client(&settings.database)?;

    if context.settles() {
        context.orders.register(&client).await?;

        let takes_any_order = context.runs(Role::Worker) || context.runs(Role::Sweep);
        register_gateways(&context.gateways, &settings.gateways, &client, takes_any_order).await?;
        servers::check_columns(&client).await?;
        late_payments::register(&client, settings.late_payments).await?;
        early_schedule::register(&client, &settings.early_queries, context.mode()).await?;
    } else if context.runs(Role::Console) {
        context.orders.check(&client).await?;
    }

    if context.runs(Role::Sweep) && !context.reconciles() {
        reconcile::StatementDays::new(client.clone()).turn_off().await?;
    }

    if !context.endpoints.is_empty() {
        let urls = context
            .endpoints
            .iter()
            .map(|endpoint| (endpoint.name.as_str(), endpoint.url.as_str()));
        register_services(&client, ServiceKind::Webhook, &urls.collect::<Vec<_>>()).await?;
    }

    Ok(())
}

impl BrokerRequirements {
    /// Returns true if the broker meets the requirements, and false if it is unavailable or the check takes longer than
    /// `FIRST_CHECK_MAX`. Fails if the broker responds and does not meet them.
    async fn are_met_soon(&self, shutdown: &CancellationToken) -> Result<bool, Failure> {
        tokio::select! {
            result = self.check() => match result {
                Err(failure) if failure.is_outage() => Ok(false),
                result => result.map(|()| true),
            },
            () = tokio::time::sleep(FIRST_CHECK_MAX) => Ok(false),
            () = shutdown.cancelled() => Err(Failure::stopped()),
        }
    }

    /// Checks the broker. A timeout counts as an outage.
    pub(super) async fn check(&self) -> Result<(), Failure> {
        let result = tokio::time::timeout(CHECK_MAX, self.check_all()).await;
        result.unwrap_or_else(|_| {
            Err(Failure::outage(format!(
                "the broker at {} hangs",
                self.broker.address()
            )))
        })
    }

    async fn check_all(&self) -> Result<(), Failure> {
        let Self {
            broker,
            topology,
            database,
            is_worker,
        } = self;
        broker.probe().await?;

        let client = servers::single_client(database)?;
        let owner = ownership::ensure_not_foreign(&client, broker).await?;
        broker::check_presence(topology, broker).await?;

        ownership::warn_if_unprotected(&owner, broker.vhost());
        if *is_worker && ownership::others_consume(&client, broker, topology).await {
            tracing::warn!(vhost = broker.vhost(), "{}", ownership::OTHERS_CONSUME);
        }

        Ok(())
    }
}
