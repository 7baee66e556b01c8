//! First phase of startup: chooses the roles of the process and validates their settings, without any connection.

use std::sync::Arc;

use api::Listener;
use broker::{Broker, BrokerRole, Topology};
use database::Client;
use dry_run::{OrderReader, WatchingStore};
use order::Lanes;
use periodic::Runner;
use settings::failure::Failure;
use settings::{HttpSettings, LaneSettings, Role, RoleSettings, topology};
use store::mode::Mode;
use store::orders::OrderStore;
use tokio_util::sync::CancellationToken;
use webhook::Endpoint;
use worker::Gateways;

use super::mode::ProcessMode;
use super::port::Port;
use super::samples::Samples;
use crate::gateways::gateways_in;
use crate::order_location::{OrderLocation, check_amounts, check_late_payments};
use crate::servers;

/// The validated settings and shared state with which the roles start.
pub(super) struct Context<'a> {
    /// The roles of this process, in the order in which they start.
    pub(super) roles: Vec<Role>,
    pub(super) settings: &'a RoleSettings,
    pub(super) http: &'a HttpSettings,
    pub(super) lane_settings: &'a LaneSettings,
    pub(super) lanes: Lanes,
    pub(super) process_mode: ProcessMode,
    pub(super) gateways: Gateways,
    /// Location of the orders.
    pub(super) orders: OrderLocation,
    pub(super) endpoints: Vec<Endpoint>,
    /// `None` if no role needs RabbitMQ.
    pub(super) broker: Option<Broker>,
    /// Signal that the broker has passed the checks of `requirements.rs`, or is not needed. Cancelling the token sends
    /// the signal, and stops nothing.
    pub(super) is_broker_checked: CancellationToken,
    /// The queues and exchanges that the roles use.
    pub(super) topology: Topology,
    pub(super) samples: Samples,
    pub(super) runner: Runner,
    pub(super) shutdown: CancellationToken,
}

impl<'a> Context<'a> {
    /// Checks the settings and binds the HTTP port, but connects to nothing. `only` names the roles; an empty list
    /// means all that the settings allow. `listener` is the port, if earlier roles of this process have bound it.
    pub(super) async fn prepare(
        only: &[Role],
        settings: &'a RoleSettings,
        http: &'a HttpSettings,
        lane_settings: &'a LaneSettings,
        listener: Option<Listener>,
        shutdown: &CancellationToken,
    ) -> Result<(Self, Option<Port>), Failure> {
        let lanes = lane_settings.lanes();
        let mut roles: Vec<Role> = Role::ALL
            .into_iter()
            .filter(|role| is_wanted(*role, only, settings, http))
            .collect();

        // The mode is unknown until the database is read, so the clients start in watch mode. See `set_mode`.
        let settles = settles(&roles);
        let gateways = if settles {
            gateways_in(Mode::Watching, &settings.gateways)?
        } else {
            Gateways::none()
        };

        let orders = if settles {
            OrderLocation::of(&settings.shop)?
        } else {
            OrderLocation::for_reading(&settings.shop)?
        };
        if settles {
            check_late_payments(&orders.registered(), settings.late_payments.rule().treatment)?;
            check_amounts(orders.tables(), &gateways)?;
        }

        let endpoints = if roles.contains(&Role::Webhooks) {
            endpoints(settings)?
        } else {
            Vec::new()
        };

        let mut port = Port::bind(http, &roles, listener).await?;
        if roles.contains(&Role::Console)
            && let Some(port) = &mut port
            && let Some(access) = port.console_access(http, only.contains(&Role::Console))?
        {
            // The console shows the endpoints' queues even if another process delivers to them.
            port.console = Some((access, settings.webhooks.topology(&lanes)?));
        } else {
            roles.retain(|role| *role != Role::Console);
        }

        let broker_roles: Vec<BrokerRole> = roles.iter().filter_map(broker_role).collect();
        let topology = topology(&lanes, &endpoints).used_by(&broker_roles);
        let broker = if broker_roles.is_empty() {
            None
        } else {
            Some(servers::unprobed_broker(&settings.broker, "run")?)
        };

        let context = Self {
            roles,
            settings,
            http,
            lane_settings,
            lanes,
            process_mode: ProcessMode::UNDECIDED,
            gateways,
            orders,
            endpoints,
            broker,
            is_broker_checked: CancellationToken::new(),
            topology,
            samples: Samples::default(),
            runner: Runner::new(shutdown.clone()),
            shutdown: shutdown.clone(),
        };
        Ok((context, port))
    }

    pub(super) fn mode(&self) -> Mode {
        self.process_mode.mode
    }

    /// Sets the mode once the database has been read. Until then, the gateway clients cannot close trades.
    pub(super) fn set_mode(&mut self, mode: ProcessMode) -> Result<(), Failure> {
        self.process_mode = mode;
        if self.settles() && mode.mode == Mode::Closing {
            self.gateways = gateways_in(Mode::Closing, &self.settings.gateways)?;
        }
        Ok(())
    }

    /// Returns the order store: the real one if this process closes orders, and during a dry run the one that the
    /// constructor `watching` creates, which only records decisions.
    pub(super) fn store(&self, client: &Client, watching: fn(OrderReader) -> WatchingStore) -> Arc<dyn OrderStore> {
        match self.mode() {
            Mode::Closing => self.orders.store(client),
            Mode::Watching => Arc::new(watching(self.orders.reader(client))),
        }
    }

    pub(super) fn runs(&self, role: Role) -> bool {
        self.roles.contains(&role)
    }

    /// Returns true if a sweep with these settings reconciles daily. A dry run does not, because it creates no entries.
    pub(super) fn reconciles(&self) -> bool {
        self.settings.reconciliation.is_daily && self.mode() == Mode::Closing
    }

    /// Returns true if this process settles orders.
    pub(super) fn settles(&self) -> bool {
        settles(&self.roles)
    }
}

/// Returns true if the process runs this role: because `--only` names it, or, without `--only`, because the settings
/// have what the role needs.
fn is_wanted(role: Role, only: &[Role], settings: &RoleSettings, http: &HttpSettings) -> bool {
    if !only.is_empty() {
        return only.contains(&role);
    }

    match role {
        Role::Api | Role::Console => http.listen.is_some(),
        Role::Webhooks => settings.webhooks.webhooks.is_some(),
        Role::Relay | Role::Worker | Role::Sweep => true,
    }
}

fn settles(roles: &[Role]) -> bool {
    Role::SETTLING.iter().any(|role| roles.contains(role))
}

/// Returns the RabbitMQ permissions that a role needs, or `None` if it works without a broker.
fn broker_role(role: &Role) -> Option<BrokerRole> {
    match role {
        Role::Relay => Some(BrokerRole::Relay),
        Role::Worker => Some(BrokerRole::Worker),
        Role::Webhooks => Some(BrokerRole::Webhooks),
        Role::Sweep | Role::Api | Role::Console => None,
    }
}

/// Returns the webhook endpoints. Fails if there are none.
fn endpoints(settings: &RoleSettings) -> Result<Vec<Endpoint>, Failure> {
    let endpoints = settings.webhooks.endpoints()?;
    if endpoints.is_empty() {
        return Err(Failure::settings(
            "the role webhooks needs --webhooks FILE (OVERDUE_WEBHOOKS) with an endpoint in it; \
             docs/reference/webhooks.md describes it",
        ));
    }

    Ok(endpoints)
}
