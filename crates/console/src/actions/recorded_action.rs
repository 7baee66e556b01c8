use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use axum::response::{IntoResponse, Redirect, Response};
use retry::Policy;
use store::{ActionEnd, ActionStart, NewAction, OperatorActions};
use tokio::time::{interval, timeout};
use worker::BulkProgress;

use super::action::Action;
use super::subject::subject_of;
use crate::console::Console;
use crate::page::failure;
use crate::page_request::PageRequest;
use crate::parameters::Parameters;

/// An action together with the details that `operator_actions` stores before it runs.
pub(super) struct RecordedAction {
    pub(super) action: Action,
    pub(super) subject: String,
    pub(super) before: Option<String>,
    pub(super) total: Option<i64>,
    pub(super) note: Option<String>,
    /// Page to which the browser is redirected afterwards.
    pub(super) back: String,
}

/// Result of an action, as a sentence about the new state or the error, and the number of items handled.
pub(super) type Outcome = (Result<String, String>, i64);

/// Maximum time for which a response waits for an action that runs in the background.
const RESPONSE_DELAY_MAX: Duration = Duration::from_secs(1);

/// Interval at which the progress of a background action is stored.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(500);

/// Attempts to store how an action ended. With the delays between them they last some seconds, which bridges a short
/// outage of the database.
const END_ATTEMPTS: u32 = 5;

impl RecordedAction {
    pub(super) fn new(action: Action, form: &Parameters, back: impl Into<String>) -> Self {
        let note = form.optional("note").map(|note| note.chars().take(1_000).collect());
        Self { action, subject: subject_of(Some(action), form), before: None, total: None, note, back: back.into() }
    }

    fn row(&self, request: &PageRequest) -> NewAction {
        NewAction {
            operator: request.visitor.name.clone(),
            role: request.visitor.role.as_str().to_owned(),
            address: request.visitor.address.clone(),
            action: self.action.name(),
            subject: self.subject.clone(),
            note: self.note.clone(),
            before: self.before.clone(),
            total: self.total,
        }
    }
}

/// Runs a short action within the request.
pub(super) async fn execute(
    console: &Console,
    request: PageRequest,
    recorded: RecordedAction,
    work: impl Future<Output = Result<String, String>>,
) -> Response {
    let actions = OperatorActions::new(console.context.client.clone());
    let id = match record_start(console, &actions, &request, &recorded).await {
        Ok(id) => id,
        Err(response) => return response,
    };
    let (end, after) = ended(work.await);
    let done = end == ActionEnd::Done;
    let operator = &request.visitor.name;
    tracing::info!(
        operator,
        action = recorded.action.name(),
        subject = recorded.subject,
        done,
        "operator action ended"
    );
    record_end(&actions, id, end, &after, i64::from(done)).await;
    redirect(console, &request, &recorded.back, id).await
}

/// Runs an action that can take long. The response waits for a moment and then shows the progress, while the action
/// continues. `work` receives the action's ID and reports its progress. The process waits for it before it exits.
pub(super) async fn execute_in_background<W, F>(
    console: Arc<Console>,
    request: PageRequest,
    recorded: RecordedAction,
    work: W,
) -> Response
where
    W: FnOnce(i64, Arc<BulkProgress>) -> F,
    F: Future<Output = Outcome> + Send + 'static,
{
    let actions = OperatorActions::new(console.context.client.clone());
    let id = match record_start(&console, &actions, &request, &recorded).await {
        Ok(id) => id,
        Err(response) => return response,
    };
    let progress = Arc::new(BulkProgress::new(console.context.shutdown.clone()));
    let work = work(id, Arc::clone(&progress));
    let (operator, name, subject) = (request.visitor.name.clone(), recorded.action.name(), recorded.subject.clone());
    let task = console.context.tasks.spawn(async move {
        tokio::pin!(work);
        let mut ticks = interval(PROGRESS_INTERVAL);
        let (result, count) = loop {
            tokio::select! {
                outcome = &mut work => break outcome,
                _ = ticks.tick() => {
                    let _ = actions.progress(id, signed(progress.handled())).await;
                }
            }
        };
        let (end, after) = ended(result);
        tracing::info!(operator, action = name, subject, count, done = end == ActionEnd::Done, "operator action ended");
        record_end(&actions, id, end, &after, count).await;
    });
    let _ = timeout(RESPONSE_DELAY_MAX, task).await;
    redirect(&console, &request, &recorded.back, id).await
}

/// Stores that an action starts, and returns its ID. `Err` is the response if it must not start: because it cannot be
/// recorded, or because the same action is already running, which is then shown.
async fn record_start(
    console: &Console,
    actions: &OperatorActions,
    request: &PageRequest,
    recorded: &RecordedAction,
) -> Result<i64, Response> {
    match actions.begin(&recorded.row(request)).await {
        Ok(ActionStart::Started(id)) => Ok(id),
        Ok(ActionStart::AlreadyRunning(id)) => Err(redirect(console, request, &recorded.back, id).await),
        Err(error) => Err(failure::failed(console, request.clone(), &error.to_string(), &recorded.back).await),
    }
}

fn ended(result: Result<String, String>) -> (ActionEnd, String) {
    match result {
        Ok(after) => (ActionEnd::Done, after),
        Err(why) => (ActionEnd::Failed, why),
    }
}

async fn record_end(actions: &OperatorActions, id: i64, end: ActionEnd, after: &str, handled: i64) {
    let mut delays = Policy::RECONNECT.delays();
    for attempts_left in (0..END_ATTEMPTS).rev() {
        match actions.end(id, end, after, handled).await {
            Ok(()) => return,
            Err(error) if attempts_left == 0 => {
                tracing::warn!(%error, id, after, "cannot record the result of an operator action");
            }
            Err(_) => tokio::time::sleep(delays.next_delay()).await,
        }
    }
}

/// Redirects to a page that shows the action's result. The snapshot is renewed first, so that the page shows the
/// effect.
async fn redirect(console: &Console, request: &PageRequest, back: &str, id: i64) -> Response {
    console.snapshots.renew().await;
    let separator = if back.contains('?') { '&' } else { '?' };
    Redirect::to(&request.link(&format!("{back}{separator}done={id}"))).into_response()
}

/// Converts a count for PostgreSQL, which has no unsigned integers.
pub(super) fn signed(count: u64) -> i64 {
    i64::try_from(count).unwrap_or(i64::MAX)
}

/// Converts an error to the text that is recorded with its action.
pub(super) fn error_text(error: impl Display) -> String {
    error.to_string()
}
