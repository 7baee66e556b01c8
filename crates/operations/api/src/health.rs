//! `/healthz` and `/readyz`, which supervisors and load balancers query, and the checks that `/readyz` runs.

use std::fmt::Display;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use broker::BrokerProbe;
use database::Client;
use futures_util::future::BoxFuture;
use tokio::sync::Mutex;
use tokio::time::timeout;

use crate::{Problem, ProblemKind};

/// The checks of `/readyz`. A process is ready if the database responds and agrees with its clock, the broker and the
/// shop's server respond if it uses them, and none of its parts reports a problem.
pub struct Readiness {
    database: Client,
    /// Name and check of a server that the process needs besidess database and broker, such as the shop's database.
    server: Option<(&'static str, ServerCheck)>,
    checks: Vec<ReadinessCheck>,
    state: Mutex<ReadinessState>,
}

/// State that is kept between two checks.
struct ReadinessState {
    broker: Option<BrokerProbe>,
    /// Time and result of the last check. It is reused for a while, so that frequent probes do not become a load.
    last: Option<(Instant, Result<(), String>)>,
}

/// Function that returns the problem that keeps a part of the process from its work, if there is one.
pub type ReadinessCheck = Box<dyn Fn() -> Option<String> + Send + Sync>;

/// Function that returns the problem of a server, if there is one.
pub type ServerCheck = Box<dyn Fn() -> BoxFuture<'static, Option<String>> + Send + Sync>;

/// Time for which a result is reused.
const RESULT_VALID_FOR: Duration = Duration::from_secs(3);

/// Maximum time that a server may take to respond.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(3);

impl Readiness {
    /// Creates the check for a process that needs this database, and this broker, if any. `checks` report further
    /// problems.
    #[must_use]
    pub fn new(database: Client, broker: Option<BrokerProbe>, checks: Vec<ReadinessCheck>) -> Self {
        Self {
            database,
            server: None,
            checks,
            state: Mutex::new(ReadinessState { broker, last: None }),
        }
    }

    /// Adds the check of a further server, such as the database with the shop's orders. `name` appears in the reason
    /// why the process is not ready.
    #[must_use]
    pub fn with_server(self, name: &'static str, check: ServerCheck) -> Self {
        Self {
            server: Some((name, check)),
            ..self
        }
    }

    async fn check(&self) -> Result<(), String> {
        let ReadinessState { broker, last } = &mut *self.state.lock().await;
        if let Some((checked_at, result)) = last
            && checked_at.elapsed() < RESULT_VALID_FOR
        {
            return result.clone();
        }

        let result = self.check_servers(broker.as_mut()).await;
        *last = Some((Instant::now(), result.clone()));

        result
    }

    async fn check_servers(&self, broker: Option<&mut BrokerProbe>) -> Result<(), String> {
        probe("database", self.database.probe()).await?;
        if let Some(difference) = probe("database", store::check::clock_difference(&self.database)).await? {
            return Err(difference.to_string());
        }

        if let Some(broker) = broker {
            probe("broker", broker.check()).await?;
        }
        if let Some((name, check)) = &self.server {
            probe(name, async { check().await.map_or(Ok(()), Err) }).await?;
        }

        match self.checks.iter().find_map(|check| check()) {
            Some(problem) => Err(problem),
            None => Ok(()),
        }
    }
}

/// Runs a query with a time limit. The error names the server.
async fn probe<T>(server: &str, query: impl Future<Output = Result<T, impl Display>>) -> Result<T, String> {
    let response = timeout(RESPONSE_TIMEOUT, query)
        .await
        .map_err(|_| format!("the {server} does not respond"))?;
    response.map_err(|error| format!("{server}: {error}"))
}

/// Returns 200 if the process is running.
#[cfg_attr(test, utoipa::path(get, path = "/healthz", tag = "health",
    responses((status = 200, description = "The process is running", body = String))))]
pub(crate) async fn healthz() -> &'static str {
    "ok\n"
}

/// Returns 200 if the process and the servers that it needs are working.
#[cfg_attr(test, utoipa::path(get, path = "/readyz", tag = "health",
    responses((status = 200, description = "The process is ready, and its servers are available", body = String),
              (status = 503, description = "The process is not ready",
               body = Problem, content_type = "application/problem+json"))))]
pub(crate) async fn readyz(State(readiness): State<Arc<Readiness>>) -> Response {
    match readiness.check().await {
        Ok(()) => "ready\n".into_response(),
        Err(reason) => Problem::new(ProblemKind::NotReady, reason).into_response(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::failing_database::{self, POOL};

    #[tokio::test]
    async fn readiness_is_cached_until_it_expires() {
        let database = Client::new(&failing_database::start().await, &POOL).unwrap();
        let readiness = Readiness::new(database, None, Vec::new());
        // A time in the future stays recent however slow the machine is.
        let recent = Instant::now() + Duration::from_hours(1);
        let old = Instant::now() - RESULT_VALID_FOR;

        for (checked_at, is_ready) in [(recent, true), (old, false)] {
            readiness.state.lock().await.last = Some((checked_at, Ok(())));
            assert_eq!(readiness.check().await.is_ok(), is_ready);
        }
    }
}
