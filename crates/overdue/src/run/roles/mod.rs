//! The roles of a process, each in a file of its own.

mod accounts;
mod api;
mod console;
mod own_tables;
mod relay;
mod sweep;
mod webhooks;
mod worker;

use std::net::SocketAddr;
use std::time::Duration;

use ::webhook::EndpointStates;
use ::worker::send_reminders;
use anyhow::anyhow;
use database::{Client, Purpose};
use store::{Mode, Reminders};
use tokio_util::sync::CancellationToken;
use tokio_util::task::{AbortOnDropHandle, TaskTracker};

use self::own_tables::warn_of_findings;
use super::background_task::BackgroundTask;
use super::context::{Context, Served};
use super::heartbeat::{HeartbeatSource, HeartbeatWriter};
use super::http::{self, Pages};
use super::metrics::RoleMetrics;
use super::requirements::BrokerRequirements;
use super::server_wait::retry_during_outage;
use super::stores::Stores;
use super::tasks::{BrokerTasks, Tasks};
use super::{late_payments, mode};
use crate::failure::{Failure, Kind};
use crate::servers;
use crate::settings::{HttpSettings, LaneSettings, Role, RoleSettings};

/// The roles that run in this process.
pub(crate) struct Roles {
    pub(crate) names: Vec<&'static str>,
    /// The payment gateways that have settings.
    pub(crate) gateways: Vec<String>,
    /// Address at which the process serves HTTP.
    pub(crate) address: Option<SocketAddr>,
    tasks: Tasks,
    metrics: RoleMetrics,
    heartbeat: BackgroundTask,
    step_log: Option<BackgroundTask>,
    /// Deletes old rows until it is dropped.
    _tidying: Option<AbortOnDropHandle<()>>,
}

/// Connections for storing the way of orders, for reminders, and for deleting old rows.
const STEP_LOG_CONNECTIONS: usize = 1;

/// Connections for heartbeats, health and samples.
const VITAL_CONNECTIONS: usize = 2;

impl Roles {
    /// Checks the settings and the servers, then starts the roles. `only` names them; an empty list stands for all that
    /// the settings allow.
    pub(crate) async fn start(
        only: &[Role],
        settings: &RoleSettings,
        http: &HttpSettings,
        lanes: &LaneSettings,
        shutdown: &CancellationToken,
    ) -> Result<Self, Failure> {
        let (mut context, served) = Context::prepare(only, settings, http, lanes, shutdown).await?;
        let stores = Stores::of_worker(&mut context)?;
        let (mut tasks, mut endpoints, mut tidying) = (Tasks::default(), EndpointStates::default(), None);
        let worker = context.settles().then(|| context.gateways.metrics());
        let mut metrics = RoleMetrics { worker, is_watching: settings.mode.watch, ..RoleMetrics::default() };
        let steps = servers::client(&settings.database, STEP_LOG_CONNECTIONS, Purpose::Settle)?;
        let vitals = servers::client(&settings.database, VITAL_CONNECTIONS, Purpose::Shop)?;
        tasks.spawn_fallible(mode::follow(vitals.clone(), context.mode(), shutdown.clone()));
        if context.settles() {
            tasks.spawn(warn_of_findings(servers::client(&settings.database, 1, Purpose::Settle)?));
            tasks.spawn(accounts::follow(vitals.clone(), context.gateways.clone(), shutdown.clone()));
            tasks.spawn_fallible(late_payments::follow(vitals.clone(), settings.late_payments, shutdown.clone()));
        }
        if let (Mode::Closing, Some(Stores { orders, .. })) = (context.mode(), stores.clone()) {
            let (times, gateways) = (settings.reminders.times()?, context.gateways.clone());
            tasks.spawn(send_reminders(Reminders::new(steps.clone()), times, orders, gateways, shutdown.clone()));
        }
        let is_checked = context.is_broker_checked.clone();
        if let Some(requirements) = context.unchecked_broker.take() {
            tasks.spawn_fallible(admit_later(requirements, is_checked.clone(), shutdown.clone()));
        }
        if let Some(broker) = context.broker.clone() {
            let mut tasks = BrokerTasks { tasks: &mut tasks, is_checked, shutdown: shutdown.clone() };
            if context.runs(Role::Relay) {
                metrics.relay = Some(relay::start(&context, broker.clone(), &mut tasks));
            }
            if context.runs(Role::Webhooks) {
                let (counters, states) = webhooks::start(&mut context, broker.clone(), &mut tasks)?;
                (metrics.webhooks, endpoints) = (Some(counters), states);
            }
            if let (true, Some(stores)) = (context.runs(Role::Worker), &stores) {
                worker::start(&context, &broker, stores, &mut tasks);
            }
        }
        if let (true, Some(stores)) = (context.runs(Role::Sweep), &stores) {
            tidying = Some(sweep::start(&context, stores, steps.clone(), &mut tasks));
        }
        let address = served.as_ref().map(|served| served.port.address);
        if let Some(served) = served {
            tasks.spawn(serve(&mut context, served, stores, &metrics, vitals.clone())?);
        }
        let Context { roles, gateways, .. } = context;
        let names: Vec<&'static str> = roles.into_iter().map(Role::name).collect();
        let step_log = gateways.step_log().writer(steps).map(|writer| BackgroundTask::spawn(|stop| writer.run(stop)));
        let (roles, gateway_names) = (names.iter().map(|name| (*name).to_owned()).collect(), gateways.names());
        let source = HeartbeatSource { roles, metrics: metrics.clone(), gateways, endpoints };
        let heartbeat = BackgroundTask::spawn(|stop| HeartbeatWriter::new(vitals, source).run(stop));
        Ok(Self { names, gateways: gateway_names, address, tasks, metrics, heartbeat, step_log, _tidying: tidying })
    }

    /// Logs what was done every `report_every` if anything was, and returns when all roles have ended.
    pub(crate) async fn finish(
        mut self,
        shutdown: &CancellationToken,
        shutdown_timeout: Duration,
        report_every: Duration,
    ) -> Result<(), Failure> {
        let mut report = tokio::time::interval(report_every);
        let mut last = self.metrics.summary();
        let timed_out = async {
            shutdown.cancelled().await;
            tokio::time::sleep(shutdown_timeout).await;
        };
        tokio::pin!(timed_out);
        let failure = loop {
            tokio::select! {
                ended = self.tasks.join_next() => match ended {
                    None => break None,
                    Some(Ok(Ok(()))) => {}
                    // A role that fails ends the process, so that its supervisor starts it again.
                    Some(Ok(Err(failure))) => break Some(failure),
                    Some(Err(error)) => break Some(anyhow!("a role crashed: {error}").into()),
                },
                _ = report.tick() => {
                    let summary = self.metrics.summary();
                    if summary != last {
                        tracing::info!("since the start: {summary}");
                        last = summary;
                    }
                }
                () = &mut timed_out => {
                    let waited = humantime::format_duration(shutdown_timeout);
                    return Err(Failure::new(Kind::Unfinished, anyhow!("not finished within {waited}; unfinished messages are delivered again")));
                }
            }
        };
        if let Some(step_log) = self.step_log {
            step_log.stop().await;
        }
        self.heartbeat.stop().await;
        if let Some(failure) = failure {
            return Err(failure);
        }
        tracing::info!("stopped; since the start: {}", self.metrics.summary());
        Ok(())
    }
}

/// Lets the tasks that need the broker begin as soon as it meets the requirements.
async fn admit_later(
    requirements: BrokerRequirements,
    is_checked: CancellationToken,
    shutdown: CancellationToken,
) -> Result<(), Failure> {
    match retry_during_outage(&shutdown, || requirements.check(), |_| {}).await {
        Err(failure) if failure.is_stop() => Ok(()),
        checked => {
            checked?;
            tracing::info!("the broker is available: all roles are running");
            is_checked.cancel();
            Ok(())
        }
    }
}

/// Prepares the roles `api` and `console`, and returns a future that serves them with health and metrics.
fn serve(
    context: &mut Context<'_>,
    Served { port, console }: Served,
    mut stores: Option<Stores>,
    metrics: &RoleMetrics,
    vitals: Client,
) -> Result<impl Future<Output = ()> + Send + 'static, Failure> {
    let mut orders = None;
    if context.runs(Role::Api) {
        let own = Stores::of_api(context, stores.as_ref())?;
        orders = Some(api::service(context, &own, &port)?);
        stores.get_or_insert(own);
    }
    let (actions, passive) = (TaskTracker::new(), orders.as_ref().map(|orders| orders.passive.clone()));
    let console = console.map(|shown| console::pages(context, shown, passive, actions.clone())).transpose()?;
    http::serve(context, port, Pages { orders, console, actions }, stores, metrics, vitals)
}
