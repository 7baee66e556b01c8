//! `Snapshots` keeps the state of the servers for all open pages: a process queries them once for all tabs, and not at
//! all while no page is open.

use std::sync::Arc;
use std::time::{Duration, Instant};

use broker::{Broker, Management, QueueState, Topology};
use helpdesk::{AttentionCount, Helpdesk, HelpdeskError};
use parking_lot::Mutex;
use store::mode::Mode;
use store::money::gateways::RegisteredGateway;
use store::monitoring::{ActionRow, CircuitState, OperatorActions, ProcessRow, Processes, Totals};
use store::orders::remote::{ShopOutage, ShopSearch};
use store::parked::{ParkedGroup, ParkedTable};
use store::stopped_endpoints::{StoppedEndpoint, StoppedEndpoints};
use time::OffsetDateTime;
use tokio::time::timeout;

use crate::queries::Overview;

/// `Snapshots` caches the state of PostgreSQL and RabbitMQ. Pages call `latest`, and actions call `renew`; both start
/// `refresh`, which runs the queries.
pub(crate) struct Snapshots {
    helpdesk: Helpdesk,
    queues: Queues,
    state: Mutex<State>,
    /// Held during a refresh, so that there is one at a time.
    refreshing: tokio::sync::Mutex<()>,
}

/// `Queues` is the source of the queues' figures.
pub(crate) enum Queues {
    /// The management API, with the virtual host.
    Management(Management, String),
    Amqp {
        broker: Box<Broker>,
        topology: Box<Topology>,
    },
    /// The process has no access to RabbitMQ.
    NotConfigured,
}

#[derive(Default)]
struct State {
    snapshot: Snapshot,
    refreshed_at: Option<Instant>,
    queues_refreshed_at: Option<Instant>,
}

/// `Snapshot` is the state of PostgreSQL and RabbitMQ at about the same time.
#[derive(Clone, Default)]
pub(crate) struct Snapshot {
    pub(crate) database: LastResponse<DatabaseState>,
    pub(crate) queues: LastResponse<Vec<QueueState>>,
}

/// `LastResponse` keeps the last response of a server while the server does not respond.
pub(crate) struct LastResponse<T> {
    /// Response and its time, by this machine's clock.
    pub(crate) last: Option<(Arc<T>, OffsetDateTime)>,
    /// Time of the first failed query, and the newest error; `None` means that the server responds.
    pub(crate) outage: Option<(OffsetDateTime, String)>,
}

/// `DatabaseState` is everything that the pages share from the database.
pub(crate) struct DatabaseState {
    /// Number of items that need attention.
    pub(crate) attention: AttentionCount,
    pub(crate) mode: Mode,
    /// Start of the pause, if closing is paused.
    pub(crate) paused_since: Option<OffsetDateTime>,
    pub(crate) overview: Overview,
    pub(crate) processes: Vec<ProcessRow>,
    /// Work of all processes per minute of the last hour.
    pub(crate) minutes: Arc<Vec<Totals>>,
    /// Parked messages by reason.
    pub(crate) groups: Vec<ParkedGroup>,
    pub(crate) gateways: Vec<RegisteredGateway>,
    /// Webhook endpoints whose deliveries are stopped.
    pub(crate) stopped: Vec<StoppedEndpoint>,
    /// Operator actions that are still running.
    pub(crate) under_way: Vec<ActionRow>,
    /// Failure of the database with the shop's orders.
    pub(crate) shop_outage: Option<ShopOutage>,
}

/// Maximum age of a snapshot. It is just below the shortest refresh interval of a page.
const FRESH_FOR: Duration = Duration::from_millis(1_900);

/// Age up to which a snapshot is shown during its refresh. It is above the longest refresh interval of a page.
const USABLE_FOR: Duration = Duration::from_secs(90);

/// Maximum age of the queues' figures, which RabbitMQ itself updates every five seconds.
const QUEUES_FRESH_FOR: Duration = Duration::from_secs(5);

/// Maximum time that a server may take to respond.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(3);

/// Time for which a page waits for a refresh if it has an older snapshot to show.
const REFRESH_WAIT: Duration = Duration::from_millis(50);

/// Number of completed minutes whose totals are loaded.
pub(crate) const MINUTES: u32 = 60;

/// Cap on the count of parked messages per reason, which keeps the query cheap.
pub(crate) const GROUP_MAX: i64 = 1_000;

/// Maximum number of unfinished actions that are loaded.
const UNDER_WAY_MAX: i64 = 50;

impl<T> Clone for LastResponse<T> {
    fn clone(&self) -> Self {
        Self {
            last: self.last.clone(),
            outage: self.outage.clone(),
        }
    }
}

impl<T> Default for LastResponse<T> {
    fn default() -> Self {
        Self {
            last: None,
            outage: None,
        }
    }
}

impl<T> LastResponse<T> {
    pub(crate) fn value(&self) -> Option<&T> {
        self.last.as_ref().map(|(value, _)| value.as_ref())
    }

    /// Returns true if the last query has succeeded.
    pub(crate) fn is_current(&self) -> bool {
        self.last.is_some() && self.outage.is_none()
    }

    /// Returns the error of the last query, if that has failed.
    pub(crate) fn error(&self) -> Option<&str> {
        self.outage.as_ref().map(|(_, error)| error.as_str())
    }

    pub(crate) fn update(&mut self, response: Result<T, String>) {
        match response {
            Ok(value) => {
                self.last = Some((Arc::new(value), OffsetDateTime::now_utc()));
                self.outage = None;
            }
            Err(error) => {
                let since = self
                    .outage
                    .as_ref()
                    .map_or_else(OffsetDateTime::now_utc, |(since, _)| *since);
                self.outage = Some((since, error));
            }
        }
    }
}

impl DatabaseState {
    /// Returns the processes that send heartbeats.
    pub(crate) fn running_processes(&self) -> impl Iterator<Item = &ProcessRow> {
        self.processes.iter().filter(|process| !process.is_silent())
    }

    /// Returns the circuit breakers of all running processes.
    pub(crate) fn circuits(&self) -> impl Iterator<Item = &CircuitState> {
        self.running_processes().flat_map(|process| &process.heartbeat.circuits)
    }
}

impl Snapshots {
    pub(crate) fn new(helpdesk: Helpdesk, queues: Queues) -> Self {
        Self {
            helpdesk,
            queues,
            state: Mutex::default(),
            refreshing: tokio::sync::Mutex::default(),
        }
    }

    /// Returns true if the process has access to RabbitMQ.
    pub(crate) fn has_broker(&self) -> bool {
        !matches!(self.queues, Queues::NotConfigured)
    }

    /// Returns true if the queues' figures come from the management API, which reports more than AMQP.
    pub(crate) fn by_management(&self) -> bool {
        matches!(self.queues, Queues::Management(..))
    }

    /// Returns the latest snapshot, and starts a refresh if it is stale. After `REFRESH_WAIT` the caller gets the stale
    /// snapshot, unless there is none yet, it is older than `USABLE_FOR`, or `renew` has invalidated it.
    pub(crate) async fn latest(self: &Arc<Self>) -> Snapshot {
        let refreshed_at = self.state.lock().refreshed_at;
        if is_stale(refreshed_at, FRESH_FOR) {
            let refresh = tokio::spawn(Arc::clone(self).refresh());
            let wait = if is_stale(refreshed_at, USABLE_FOR) {
                2 * RESPONSE_TIMEOUT
            } else {
                REFRESH_WAIT
            };
            // A refresh that takes longer goes on in its task.
            let _ = timeout(wait, refresh).await;
        }

        self.state.lock().snapshot.clone()
    }

    /// Refreshes the snapshot immediately, because an action has changed something.
    pub(crate) async fn renew(self: &Arc<Self>) {
        self.state.lock().refreshed_at = None;

        let snapshots = Arc::clone(self);
        let refresh = async move {
            // Wait for a running refresh and invalidate its result, because it may have been read before the action.
            drop(snapshots.refreshing.lock().await);
            snapshots.state.lock().refreshed_at = None;
            snapshots.refresh().await;
        };
        let _ = timeout(RESPONSE_TIMEOUT, tokio::spawn(refresh)).await;
    }

    /// Queries the servers, unless another caller has just done so.
    async fn refresh(self: Arc<Self>) {
        let _refreshing = self.refreshing.lock().await;
        if !is_stale(self.state.lock().refreshed_at, FRESH_FOR) {
            return;
        }

        let queues_are_stale = is_stale(self.state.lock().queues_refreshed_at, QUEUES_FRESH_FOR);
        let queues = async {
            if queues_are_stale {
                self.queues.query().await
            } else {
                None
            }
        };
        let (database, queues) = tokio::join!(within_timeout(load_database_state(&self.helpdesk)), queues);

        let mut state = self.state.lock();
        state.snapshot.database.update(database);
        state.refreshed_at = Some(Instant::now());
        if let Some(queues) = queues {
            state.snapshot.queues.update(queues);
            state.queues_refreshed_at = Some(Instant::now());
        }
    }
}

fn is_stale(refreshed_at: Option<Instant>, fresh_for: Duration) -> bool {
    refreshed_at.is_none_or(|at| at.elapsed() >= fresh_for)
}

impl Queues {
    /// Returns `None` if the process has no access to RabbitMQ.
    async fn query(&self) -> Option<Result<Vec<QueueState>, String>> {
        let mut queues = match self {
            Self::Management(management, vhost) => within_timeout(management.queues(vhost)).await,
            Self::Amqp { broker, topology } => within_timeout(broker::queue_depths(topology, broker)).await,
            Self::NotConfigured => return None,
        };

        if let Ok(queues) = &mut queues {
            queues.retain(|queue| queue.name.starts_with("overdue."));
            queues.sort_by(|one, other| one.name.cmp(&other.name));
        }
        Some(queues)
    }
}

/// Runs a query with the time limit for a response.
pub(crate) async fn within_timeout<T, E: std::fmt::Display>(
    query: impl Future<Output = Result<T, E>>,
) -> Result<T, String> {
    match timeout(RESPONSE_TIMEOUT, query).await {
        Ok(response) => response.map_err(|error| error.to_string()),
        Err(_) => Err(format!("no response within {} s", RESPONSE_TIMEOUT.as_secs())),
    }
}

async fn load_database_state(helpdesk: &Helpdesk) -> Result<DatabaseState, HelpdeskError> {
    let client = &helpdesk.client;

    Ok(DatabaseState {
        attention: helpdesk.attention_count().await?,
        mode: Mode::of(client).await?,
        paused_since: store::pause::current_pause(client).await?,
        overview: crate::queries::overview(client).await?,
        processes: Processes::new(client.clone()).all().await?,
        minutes: Arc::new(store::monitoring::totals(client, Duration::from_mins(1), MINUTES).await?),
        groups: ParkedTable::new(client.clone()).groups_up_to(GROUP_MAX).await?,
        gateways: store::money::gateways::registered_gateways(client).await?,
        stopped: StoppedEndpoints::new(client.clone()).all().await?,
        under_way: OperatorActions::new(client.clone()).under_way(UNDER_WAY_MAX).await?,
        shop_outage: ShopSearch::new(client.clone()).outage().await?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn outage_keeps_the_last_response_and_its_start_time() {
        let mut response = LastResponse::default();
        response.update(Ok(1));

        response.update(Err("refused".to_owned()));
        let since = response.outage.clone().unwrap().0;
        response.update(Err("silent".to_owned()));
        assert_eq!(response.value(), Some(&1));
        assert_eq!(response.outage, Some((since, "silent".to_owned())));

        response.update(Ok(2));
        assert_eq!(response.value(), Some(&2));
        assert_eq!(response.outage, None);
    }
}
