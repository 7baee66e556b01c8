//! The system under test: two processes per role, which reach the servers through proxies that can inject faults.

use std::sync::Arc;
use std::time::Duration;

use tests::{Process, Proxy, World};
use url::Url;

use crate::shop::{Report, Shop};
use crate::webhooks::Listener;

/// The result of a fault scenario.
pub(crate) struct ScenarioResult {
    /// How many faults the scenario injected.
    pub(crate) injections: u32,
    pub(crate) report: Report,
}

impl ScenarioResult {
    pub(crate) fn new(injections: u32, report: Report) -> Self {
        Self { injections, report }
    }
}

pub(crate) struct Stage {
    pub(crate) world: Arc<World>,
    pub(crate) shop: Shop,
    /// One entry per entry of `ROLES`; `None` while that process is down.
    processes: [Option<Process>; ROLES.len()],
    /// Between the roles and the broker.
    pub(crate) to_broker: Proxy,
    /// Between the roles and the database.
    pub(crate) to_database: Proxy,
    environment: Vec<(String, String)>,
    listener: Listener,
}

pub(crate) const ROLES: [&str; 8] = [
    "relay", "relay", "worker", "worker", "sweep", "sweep", "webhooks", "webhooks",
];

// Indexes into `ROLES`.
pub(crate) const RELAYS: [usize; 2] = [0, 1];
pub(crate) const WORKERS: [usize; 2] = [2, 3];
const SWEEPS: [usize; 2] = [4, 5];
pub(crate) const WEBHOOKS: [usize; 2] = [6, 7];

impl Stage {
    pub(crate) async fn new() -> Self {
        Self::with_environment(&[]).await
    }

    /// Starts the system with additional variables for the roles.
    pub(crate) async fn with_environment(environment: &[(&str, &str)]) -> Self {
        Self::with_broker("", environment).await
    }

    /// Starts the system with the roles connected to the port of `amqp_url`, or to the default broker if it is empty.
    pub(crate) async fn with_broker(amqp_url: &str, environment: &[(&str, &str)]) -> Self {
        let world = Arc::new(World::with_timeouts(&["2s", "3s"]).await);
        let mut target: Url = world.amqp_url.parse().expect("a URL");
        if let Ok(url) = amqp_url.parse::<Url>() {
            target.set_port(url.port()).expect("a port");
        }
        let (to_broker, amqp_url) = start_proxy(target.as_str()).await;
        let (to_database, database_url) = start_proxy(&world.database_url).await;

        let listener = Listener::open(&world).await;
        let mut variables = vec![
            ("OVERDUE_AMQP_URL".to_owned(), amqp_url),
            ("OVERDUE_DATABASE_URL".to_owned(), database_url),
            ("OVERDUE_WEBHOOKS".to_owned(), listener.file().to_owned()),
        ];
        variables.extend(
            environment
                .iter()
                .map(|(name, value)| ((*name).to_owned(), (*value).to_owned())),
        );

        let shop = Shop::open(&world).await;
        let mut stage = Self {
            world,
            shop,
            processes: Default::default(),
            to_broker,
            to_database,
            environment: variables,
            listener,
        };

        for index in 0..ROLES.len() {
            stage.start(index).await;
        }
        stage.shop.wait_for_orders(20).await;
        stage
    }

    /// Starts the process with this index in `ROLES`.
    pub(crate) async fn start(&mut self, index: usize) {
        let role = ROLES[index];
        let arguments = [
            "run",
            "--only",
            role,
            "--sweep-every",
            "1s",
            "--sweep-grace",
            "4s",
            "--claim-lease",
            "4s",
            "--confirm-timeout",
            "3s",
        ];
        let mut command = self.world.command(&arguments);
        command.envs(self.environment.iter().map(|(name, value)| (name, value)));

        let started = self.world.start_command(command);
        started.wait_for_log("running").await;
        self.processes[index] = Some(started);
    }

    /// Sends SIGKILL to the process with this index, if it is running.
    pub(crate) async fn kill(&mut self, index: usize) {
        if let Some(process) = self.processes[index].take() {
            process.kill().await;
        }
    }

    /// Returns the index of the sweep leader.
    pub(crate) fn leader(&self) -> Option<usize> {
        SWEEPS.into_iter().find(|index| {
            self.processes[*index]
                .as_ref()
                .is_some_and(|process| process.log_text().contains("sweeping as the leader"))
        })
    }

    /// Restarts killed processes, lets all orders settle, and shuts down. An unexpected exit or a panic is a problem.
    pub(crate) async fn finish(mut self) -> Report {
        for index in 0..ROLES.len() {
            if self.processes[index].is_none() {
                self.start(index).await;
            }
        }

        let mut report = self.shop.close(&self.world).await;
        let delivered = self.listener.wait_for_events(report.expected_events()).await;
        report.record_deliveries(delivered);

        for (role, process) in ROLES.into_iter().zip(self.processes) {
            let Some(mut process) = process else { continue };
            if process.has_exited() {
                report
                    .problems
                    .push(format!("a {role} ended by itself: {}", process.log_text()));
            }
            if process.log_text().contains("panicked") {
                report
                    .problems
                    .push(format!("a {role} panicked: {}", process.log_text()));
            }
            process.kill().await;
        }

        if let Ok(world) = Arc::try_unwrap(self.world) {
            world.close().await;
        }
        report
    }
}

/// Returns a proxy for the server at `url`, and the URL that leads through it.
async fn start_proxy(url: &str) -> (Proxy, String) {
    let mut url = url.to_owned();
    (Proxy::intercept(&mut url).await, url)
}

/// Sleeps for the duration of a fault.
pub(crate) async fn sleep_secs(seconds: f64) {
    tokio::time::sleep(Duration::from_secs_f64(seconds)).await;
}
