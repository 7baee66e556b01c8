//! Starts and stops the roles of a process. `Roles::start` spawns their tasks, and `Roles::finish` waits for them. Each
//! role has one module; `accounts.rs`, `hook_pings.rs` and `own_tables.rs` are side tasks of every process that settles
//! orders.

mod accounts;
mod api;
mod console;
mod hook_pings;
mod own_tables;
mod relay;
mod sweep;
mod webhooks;
mod worker;

use std::net::SocketAddr;
use std::time::Duration;

use ::api::Listener;
use ::webhook::EndpointStates;
use ::worker::reminders::send_reminders;
use ::worker::reminders::table::Reminders;
use database::{Client, Purpose};
use futures_util::FutureExt as _;
use settings::failure::{Failure, Kind};
use settings::{HttpSettings, LaneSettings, Role, RoleSettings};
use store::mode::Mode;
use store::monitoring::Startup;
use support::boxed;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use self::accounts::Accounts;
use self::hook_pings::log_pings;
use self::own_tables::warn_of_findings;
use super::background_task::BackgroundTask;
use super::context::Context;
use super::heartbeat::{HeartbeatSource, HeartbeatWriter, MinuteTotals};
use super::http::{self, Pages};
use super::late_payments;
use super::metrics::RoleMetrics;
use super::port::Port;
use super::requirements::{BrokerRequirements, check_servers};
use super::server_wait::{respond_during, retry_during_outage};
use super::stores::Stores;
use super::tasks::Tasks;
use crate::{servers, supervisor};

/// The roles that run in this process.
pub struct Roles {
    pub(crate) names: Vec<&'static str>,
    /// The payment gateways that have settings.
    pub(crate) gateways: Vec<String>,
    /// Address at which the process serves HTTP.
    pub address: Option<SocketAddr>,
    /// Whether the roles close orders, or only watch.
    pub mode: Mode,
    /// The HTTP port, for the roles that follow a change of mode.
    pub(super) listener: Option<Listener>,
    /// Cancelled on shutdown, or when the deployment's mode changes.
    stop: CancellationToken,
    tasks: Tasks,
    metrics: RoleMetrics,
    heartbeat: BackgroundTask,
    step_log: Option<BackgroundTask>,
}

/// Connections for the step log (the history of each order that the console shows), for reminders, and for deleting old
/// rows.
const STEP_LOG_CONNECTIONS: usize = 1;

/// Connections for heartbeats, health checks, queried metrics, and for following the settings that all processes share.
const MONITORING_CONNECTIONS: usize = 2;

impl Roles {
    /// Checks the settings and the servers, then starts the roles. It waits for a database that is unavailable, but
    /// only briefly for a broker, because some roles work without it. `only` names the roles; an empty list means
    /// all that the settings allow. `listener` is the port of earlier roles in this process.
    #[boxed(?Send)]
    pub async fn start(
        only: &[Role],
        settings: &RoleSettings,
        http: &HttpSettings,
        lanes: &LaneSettings,
        listener: Option<Listener>,
        shutdown: &CancellationToken,
    ) -> Result<Self, Failure> {
        let shutdown = &shutdown.child_token();
        let (mut context, port) = Context::prepare(only, settings, http, lanes, listener, shutdown).await?;
        let listener = port.as_ref().map(|port| port.listener.clone());

        let check = async |reason: &_| check_servers(&mut context, reason).await;
        let (relay_pool, unchecked_broker) = respond_during(listener.as_ref(), check).await?;

        let stores = Stores::of_worker(&mut context)?;
        let step_log_client = servers::client(&settings.database, STEP_LOG_CONNECTIONS, Purpose::Settle)?;
        let monitoring = servers::client(&settings.database, MONITORING_CONNECTIONS, Purpose::Shop)?;

        let mut tasks = Tasks::new(&context);
        spawn_side_tasks(&context, stores.as_ref(), &monitoring, &step_log_client, &mut tasks)?;

        // Cancelling `is_broker_checked` is the signal that starts the tasks which need the broker.
        let is_broker_checked = context.is_broker_checked.clone();
        match unchecked_broker {
            Some(requirements) => tasks.spawn(wait_for_broker(requirements, is_broker_checked, shutdown.clone())),
            None => is_broker_checked.cancel(),
        }

        let mut metrics = RoleMetrics {
            worker: context.settles().then(|| context.gateways.metrics()),
            is_watching: context.mode() == Mode::Watching,
            ..RoleMetrics::default()
        };
        let mut endpoints = EndpointStates::default();
        if let Some(broker) = context.broker.clone() {
            if context.runs(Role::Relay) {
                metrics.relay = Some(relay::start(&context, relay_pool, broker.clone(), &mut tasks));
            }
            if context.runs(Role::Webhooks) {
                let (counters, states) = webhooks::start(&mut context, broker.clone(), &mut tasks)?;
                metrics.webhooks = Some(counters);
                endpoints = states;
            }
            if context.runs(Role::Worker)
                && let Some(stores) = &stores
            {
                worker::start(&context, &broker, stores, &mut tasks)?;
            }
        }

        if context.runs(Role::Sweep)
            && let Some(stores) = &stores
        {
            sweep::start(&context, stores, &step_log_client, &mut tasks);
        }

        let address = port.as_ref().map(|port| port.address);
        if let Some(port) = port {
            serve(&mut context, port, stores, &metrics, monitoring.clone(), &mut tasks)?;
        }

        let startup = Startup {
            shop_file: context
                .orders
                .tables()
                .map(|tables| tables.profile().file_fingerprint.clone()),
            supervisor: supervisor::detect(),
        };
        let Context {
            roles,
            gateways,
            process_mode,
            runner,
            ..
        } = context;
        let names: Vec<&'static str> = roles.into_iter().map(Role::name).collect();
        let step_log = gateways
            .step_log()
            .writer(step_log_client)
            .map(|writer| BackgroundTask::spawn(|stop| writer.run(stop)));

        let source = HeartbeatSource {
            roles: names.iter().map(|&name| name.to_owned()).collect(),
            follows_mode: process_mode.is_following(),
            startup,
            metrics: metrics.clone(),
            gateways: gateways.clone(),
            endpoints,
        };
        let heartbeat =
            BackgroundTask::spawn(|stop| HeartbeatWriter::new(monitoring, source, runner.until(stop)).run());

        Ok(Self {
            names,
            gateways: gateways.names(),
            address,
            mode: process_mode.mode,
            listener,
            stop: shutdown.clone(),
            tasks,
            metrics,
            heartbeat,
            step_log,
        })
    }

    /// Waits until all roles have stopped, and fails if that takes longer than `shutdown_timeout` from the request to
    /// stop. Until then, logs a summary of the work every `report_every`, if the summary has changed.
    #[boxed(?Send)]
    pub async fn finish(mut self, shutdown_timeout: Duration, report_every: Duration) -> Result<(), Failure> {
        let mut report = tokio::time::interval(report_every);
        let mut last = self.metrics.summary();
        let timed_out = async {
            self.stop.cancelled().await;
            tokio::time::sleep(shutdown_timeout).await;
        };
        tokio::pin!(timed_out);

        let result = loop {
            tokio::select! {
                result = self.tasks.join() => break result,
                _ = report.tick() => {
                    let summary = self.metrics.summary();
                    if summary != last {
                        tracing::info!("since the start: {summary}");
                        last = summary;
                    }
                }
                () = &mut timed_out => {
                    let waited = humantime::format_duration(shutdown_timeout);
                    let message = format!("not finished within {waited}; unfinished messages are delivered again");
                    return Err(Failure::new(Kind::Unfinished, message));
                }
            }
        };

        if let Some(step_log) = self.step_log {
            step_log.stop().await;
        }
        self.heartbeat.stop().await;

        result?;
        tracing::info!("stopped; since the start: {}", self.metrics.summary());
        Ok(())
    }
}

/// Spawns the tasks that belong to no single role: following shared settings, recording totals, and sending reminders.
fn spawn_side_tasks(
    context: &Context<'_>,
    stores: Option<&Stores>,
    monitoring: &Client,
    reminder_client: &Client,
    tasks: &mut Tasks,
) -> Result<(), Failure> {
    let Context {
        settings,
        gateways,
        runner,
        ..
    } = context;
    tasks.spawn(context.process_mode.follow(monitoring.clone(), runner.clone()));
    tasks.repeat(MinuteTotals(monitoring.clone()));

    if context.settles() {
        tasks.spawn(warn_of_findings(servers::client(&settings.database, 1, Purpose::Settle)?).map(Ok));
        tasks.repeat(Accounts::new(monitoring.clone(), gateways.clone()));
        tasks.spawn(late_payments::follow(
            monitoring.clone(),
            settings.late_payments,
            runner.clone(),
        ));
    }

    if context.settles() && context.mode() == Mode::Watching {
        tasks.spawn(log_pings(context.orders.hooks(), context.shutdown.clone()).map(Ok));
    }

    if context.mode() == Mode::Closing
        && let Some(stores) = stores
    {
        let times = settings.reminders.times()?;
        let reminders = Reminders::new(reminder_client.clone());
        let orders = stores.orders.clone();
        tasks.spawn(send_reminders(reminders, times, orders, gateways.clone(), runner.clone()).map(Ok));
    }
    Ok(())
}

/// Waits until the broker meets the requirements, and then starts the tasks that need it.
async fn wait_for_broker(
    requirements: BrokerRequirements,
    is_checked: CancellationToken,
    shutdown: CancellationToken,
) -> Result<(), Failure> {
    match retry_during_outage(&shutdown, || requirements.check(), |_| {}).await {
        Err(failure) if failure.is_stop() => return Ok(()),
        result => result?,
    }

    tracing::info!("the broker is available: all roles are running");
    is_checked.cancel();
    Ok(())
}

/// Prepares the roles `api` and `console`, and serves them with health and metrics.
fn serve(
    context: &mut Context<'_>,
    mut port: Port,
    mut stores: Option<Stores>,
    metrics: &RoleMetrics,
    monitoring: Client,
    tasks: &mut Tasks,
) -> Result<(), Failure> {
    let mut orders = None;
    if context.runs(Role::Api) {
        let api_stores = Stores::of_api(context, stores.as_ref())?;
        orders = Some(api::service(context, &api_stores, &port)?);
        stores.get_or_insert(api_stores);
    }

    let actions = TaskTracker::new();
    let console = match port.console.take() {
        Some(setup) => Some(console::pages(context, setup, orders.as_ref(), actions.clone())?),
        None => None,
    };

    let pages = Pages {
        orders,
        console,
        actions,
    };
    http::serve(context, port, pages, stores, metrics, monitoring, tasks)
}
