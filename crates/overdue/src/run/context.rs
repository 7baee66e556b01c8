use std::sync::Arc;

use broker::{Broker, BrokerRole, Topology};
use console::Access;
use database::{Client, SqlxPool};
use order::Lanes;
use store::{Mode, OrderStore};
use tokio_util::sync::CancellationToken;
use watch::{OrderReader, WatchingStore};
use webhook::Endpoint;
use worker::Gateways;

use super::port::Port;
use super::requirements::{BrokerRequirements, DatabaseRequirements, check_servers, settles};
use super::samples::Samples;
use super::server_wait::respond_during;
use crate::failure::Failure;
use crate::gateways::gateways_in;
use crate::order_location::{OrderLocation, check_late_payments};
use crate::servers;
use crate::settings::{HttpSettings, LaneSettings, Role, RoleSettings, WebhookSettings, topology};

/// Everything that the roles of a process are started with: settings that fit each other, and a database that answers.
pub(super) struct Context<'a> {
    /// The roles of this process, in the order in which they start.
    pub(super) roles: Vec<Role>,
    pub(super) settings: &'a RoleSettings,
    pub(super) http: &'a HttpSettings,
    pub(super) lane_settings: &'a LaneSettings,
    pub(super) lanes: Lanes,
    pub(super) gateways: Gateways,
    /// Location of the orders.
    pub(super) orders: OrderLocation,
    pub(super) endpoints: Vec<Endpoint>,
    pub(super) relay_pool: SqlxPool,
    /// `None` if no role needs RabbitMQ.
    pub(super) broker: Option<Broker>,
    /// Requirements for a broker that is unavailable. The roles that need it begin when they are met.
    pub(super) unchecked_broker: Option<BrokerRequirements>,
    /// Cancelled once the broker meets the requirements, or if there are none.
    pub(super) is_broker_checked: CancellationToken,
    /// Broker that the console shows. It need not answer. `None` if the console has none to show.
    pub(super) console_broker: Option<Broker>,
    /// The queues and exchanges that the roles use.
    pub(super) topology: Topology,
    pub(super) samples: Samples,
    pub(super) shutdown: CancellationToken,
}

/// HTTP port of a process, and the console on it.
pub(super) struct Served {
    pub(super) port: Port,
    /// The users of the console and the queues that it shows; `None` if the console is not served.
    pub(super) console: Option<(Access, Topology)>,
}

impl<'a> Context<'a> {
    /// Checks the settings, binds the HTTP port, and checks the servers. It waits for a database that is unavailable, but
    /// not for a broker, because some roles work without it. `only` names the roles; an empty list stands for all that the
    /// settings allow.
    pub(super) async fn prepare(
        only: &[Role],
        settings: &'a RoleSettings,
        http: &'a HttpSettings,
        lane_settings: &'a LaneSettings,
        shutdown: &CancellationToken,
    ) -> Result<(Self, Option<Served>), Failure> {
        let lanes = lane_settings.lanes();
        let mut roles: Vec<Role> =
            Role::ALL.into_iter().filter(|role| is_wanted(*role, only, settings, http)).collect();
        // Invalid settings are reported before anything is connected to.
        let gateways =
            if settles(&roles) { gateways_in(settings.mode.mode(), &settings.gateways)? } else { Gateways::none() };
        let orders = OrderLocation::of(&settings.shop)?;
        if settles(&roles) {
            check_late_payments(&orders.registered(), settings.late_payments.rule().treatment)?;
        }
        let endpoints = if roles.contains(&Role::Webhooks) { endpoints(&settings.webhooks)? } else { Vec::new() };
        let served = serve(&roles, http, only.contains(&Role::Console), &settings.webhooks, &lanes).await?;
        if served.as_ref().is_none_or(|served| served.console.is_none()) {
            roles.retain(|role| *role != Role::Console);
        }
        let broker_roles = broker_roles(&roles);
        let topology = topology(&lanes, &endpoints).used_by(&broker_roles);
        let for_database = DatabaseRequirements {
            roles: &roles,
            settings,
            gateways: &gateways,
            orders: &orders,
            endpoints: &endpoints,
        };
        let broker = match broker_roles.is_empty() {
            true => None,
            false => Some(servers::unprobed_broker(&settings.broker, "run")?),
        };
        let for_broker = broker.clone().map(|broker| BrokerRequirements {
            broker,
            topology: topology.clone(),
            database: settings.database.clone(),
            is_worker: roles.contains(&Role::Worker),
        });
        let listener = served.as_ref().map(|served| &served.port.listener);
        let check = async |reason: &_| check_servers(&for_database, for_broker, shutdown, reason).await;
        let (relay_pool, unchecked_broker) = respond_during(listener, check).await?;
        let is_broker_checked = CancellationToken::new();
        if unchecked_broker.is_none() {
            is_broker_checked.cancel();
        }
        let console_broker = match &broker {
            None if roles.contains(&Role::Console) && settings.broker.is_set() => {
                Some(servers::unprobed_broker(&settings.broker, "console")?)
            }
            broker => broker.clone(),
        };
        let context = Self {
            roles,
            settings,
            http,
            lane_settings,
            lanes,
            gateways,
            orders,
            endpoints,
            relay_pool,
            broker,
            unchecked_broker,
            is_broker_checked,
            console_broker,
            topology,
            samples: Samples::default(),
            shutdown: shutdown.clone(),
        };
        Ok((context, served))
    }

    pub(super) fn mode(&self) -> Mode {
        self.settings.mode.mode()
    }

    /// Returns the order store for the mode of this process. `watching` makes that of a watch.
    pub(super) fn store(&self, client: &Client, watching: fn(OrderReader) -> WatchingStore) -> Arc<dyn OrderStore> {
        match self.mode() {
            Mode::Closing => self.orders.store(client),
            Mode::Watching => Arc::new(watching(self.orders.reader(client))),
        }
    }

    pub(super) fn runs(&self, role: Role) -> bool {
        self.roles.contains(&role)
    }

    /// Returns true if this process settles orders.
    pub(super) fn settles(&self) -> bool {
        settles(&self.roles)
    }
}

fn is_wanted(role: Role, only: &[Role], settings: &RoleSettings, http: &HttpSettings) -> bool {
    match (only, role) {
        ([], Role::Api | Role::Console) => http.listen.is_some(),
        ([], Role::Webhooks) => settings.webhooks.webhooks.is_some(),
        ([], _) => true,
        (only, role) => only.contains(&role),
    }
}

async fn serve(
    roles: &[Role],
    http: &HttpSettings,
    needs_console: bool,
    webhooks: &WebhookSettings,
    lanes: &Lanes,
) -> Result<Option<Served>, Failure> {
    let Some(port) = Port::bind(http, roles).await? else { return Ok(None) };
    let access = match roles.contains(&Role::Console) {
        true => port.console_access(http, needs_console)?,
        false => None,
    };
    // The console shows the endpoints' queues even if another process delivers to them.
    let console = access.map(|access| Ok::<_, Failure>((access, webhooks.topology(lanes)?))).transpose()?;
    Ok(Some(Served { port, console }))
}

/// The rights on RabbitMQ that the roles need. Sweep, API and console work without a broker.
fn broker_roles(roles: &[Role]) -> Vec<BrokerRole> {
    let broker_role = |role: &Role| match role {
        Role::Relay => Some(BrokerRole::Relay),
        Role::Worker => Some(BrokerRole::Worker),
        Role::Webhooks => Some(BrokerRole::Webhooks),
        Role::Sweep | Role::Api | Role::Console => None,
    };
    roles.iter().filter_map(broker_role).collect()
}

/// The endpoints of a process with the role webhooks.
fn endpoints(settings: &WebhookSettings) -> Result<Vec<Endpoint>, Failure> {
    let endpoints = settings.endpoints()?;
    match endpoints.is_empty() {
        false => Ok(endpoints),
        true => Err(Failure::settings(
            "the role webhooks needs --webhooks FILE (OVERDUE_WEBHOOKS) with an endpoint in it; docs/webhooks.md describes it".to_owned(),
        )),
    }
}
