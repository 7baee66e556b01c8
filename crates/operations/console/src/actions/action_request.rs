//! Runs the action of a submitted form, and records it in `operator_actions` before it starts and when it has ended.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Result;
use helpdesk::{Action, ActionResult};
use order::Operator;
use sha2::{Digest as _, Sha256};
use store::monitoring::{ActionEnd, ActionStart, NewAction, OperatorActions};
use support::retry::Policy;
use tokio::time::{interval, timeout};
use worker::BulkProgress;

use super::errors::reason_of;
use super::subject::new_record;
use crate::console::Console;
use crate::page_request::PageRequest;
use crate::parameters::Parameters;

/// Submitted form of an action.
pub(crate) struct ActionRequest {
    pub(crate) console: Arc<Console>,
    pub(crate) page: PageRequest,
    pub(crate) action: Action,
    pub(crate) form: Parameters,
}

/// ID of an action's row in `operator_actions`.
pub(super) type ActionId = i64;

/// Outcome of an action, as it is stored in `operator_actions`.
pub(super) struct ActionOutcome {
    /// New state, or the error.
    pub(super) result: Result<ActionResult>,
    /// Number of items that the action handled.
    pub(super) count: i64,
}

impl ActionOutcome {
    /// Returns the outcome of an action on a single item.
    pub(super) fn single(result: Result<ActionResult>) -> Self {
        let count = if result.is_ok() { 1 } else { 0 };
        Self { result, count }
    }
}

/// Length at which an operator's note is truncated.
const NOTE_CHARACTERS_MAX: usize = 1_000;

/// Maximum time for which a response waits for an action that runs in the background.
const RESPONSE_DELAY_MAX: Duration = Duration::from_secs(1);

/// Maximum time for which a repeated submission waits for the result of the first, and the pause between its queries.
const REPEAT_WAIT_MAX: Duration = Duration::from_secs(15);
const REPEAT_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Interval at which the progress of a background action is stored.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(500);

/// Attempts to store how an action ended. With the delays between them they last some seconds, which bridges a short
/// outage of the database.
const END_ATTEMPTS: u32 = 5;

impl ActionRequest {
    /// Returns the value of a form field, or an empty string. It is not trimmed, because a name may contain spaces.
    pub(super) fn field(&self, name: &str) -> &str {
        self.form.exact(name).unwrap_or_default()
    }

    /// Returns the user in the form in which the order log stores an operator.
    pub(super) fn operator(&self) -> Operator {
        Operator {
            kind: "operator".to_owned(),
            name: self.page.visitor.name.clone(),
        }
    }

    /// Returns the note of the operator. The actions on an order also accept it under the name `why`.
    pub(super) fn note(&self) -> Option<&str> {
        self.form.optional("note").or(self.form.optional("why"))
    }

    /// Builds the row for `operator_actions`, which `execute` or `execute_in_background` stores before the action runs.
    pub(super) fn record(&self) -> NewAction {
        let note = self.note().map(|note| note.chars().take(NOTE_CHARACTERS_MAX).collect());

        NewAction {
            note,
            ..new_record(&self.page.visitor, Some(self.action), &self.form)
        }
    }

    /// Runs a short action within the request: stores `record`, awaits `work`, and stores its result in the same row.
    /// Returns the ID of that row. If the form was submitted before, `work` is skipped and the first action's ID is
    /// returned.
    ///
    /// An error of `work` is stored as the result. This function itself fails only if `record` cannot be stored, and
    /// then the action has not started.
    pub(super) async fn execute(
        &self,
        record: NewAction,
        work: impl Future<Output = Result<ActionResult>>,
    ) -> Result<ActionId> {
        let actions = OperatorActions::new(self.console.client());
        let id = match self.begin(&record, REPEAT_WAIT_MAX).await? {
            ActionStart::Started(id) => id,
            ActionStart::Repeated(id) => return Ok(id),
        };

        let result = work.await;

        tracing::info!(
            operator = record.operator,
            action = record.action,
            subject = record.subject,
            done = result.is_ok(),
            "operator action ended"
        );
        record_end(&actions, id, ActionOutcome::single(result)).await;
        Ok(id)
    }

    /// As [`Self::execute`], for an action that can take long. The action runs in a separate task, and the response
    /// waits for it at most `RESPONSE_DELAY_MAX`; after that, the page shows its progress. The process waits for the
    /// task before it exits. `work` receives the action's ID and a counter for the items that it has handled.
    pub(super) async fn execute_in_background<F: Future<Output = ActionOutcome> + Send + 'static>(
        &self,
        record: NewAction,
        work: impl FnOnce(ActionId, Arc<BulkProgress>) -> F,
    ) -> Result<ActionId> {
        let actions = OperatorActions::new(self.console.client());
        let id = match self.begin(&record, RESPONSE_DELAY_MAX).await? {
            ActionStart::Started(id) => id,
            ActionStart::Repeated(id) => return Ok(id),
        };

        let progress = Arc::new(BulkProgress::new(self.console.context.shutdown.clone()));
        let work = work(id, Arc::clone(&progress));

        let task = self.console.context.tasks.spawn(async move {
            tokio::pin!(work);
            let mut ticks = interval(PROGRESS_INTERVAL);
            let outcome = loop {
                tokio::select! {
                    outcome = &mut work => break outcome,
                    _ = ticks.tick() => {
                        let _ = actions.progress(id, to_bigint(progress.handled())).await;
                    }
                }
            };

            tracing::info!(
                operator = record.operator,
                action = record.action,
                subject = record.subject,
                count = outcome.count,
                done = outcome.result.is_ok(),
                "operator action ended"
            );
            record_end(&actions, id, outcome).await;
        });

        let _ = timeout(RESPONSE_DELAY_MAX, task).await;
        Ok(id)
    }

    /// Stores the start of an action. For a repeated one, waits up to `wait` for the result of the first.
    async fn begin(&self, record: &NewAction, wait: Duration) -> Result<ActionStart> {
        // The fields are part of the key, so that a form with other values counts as a new submission.
        let submission = self.page.query.optional("once").map(|token| {
            let fields = self.form.encoded();
            Sha256::digest(format!("{token}\0{}\0{}\0{fields}", record.operator, record.action))
        });

        let actions = OperatorActions::new(self.console.client());
        let start = actions
            .begin(record, submission.as_deref(), &ActionResult::Unknown.to_json())
            .await?;

        if let ActionStart::Repeated(id) = start {
            let until = Instant::now() + wait;
            while Instant::now() < until && actions.get(id).await?.is_some_and(|row| row.is_under_way()) {
                tokio::time::sleep(REPEAT_POLL_INTERVAL).await;
            }
        }
        Ok(start)
    }
}

/// Stores the result of an action in its row. If all attempts fail, the row stays `begun`, and the console later shows
/// the action as abandoned.
async fn record_end(actions: &OperatorActions, id: ActionId, outcome: ActionOutcome) {
    let (end, after, result) = match outcome.result {
        Ok(result) => (ActionEnd::Done, result.stored_text(), result),
        Err(error) => (
            ActionEnd::Failed,
            error.to_string(),
            ActionResult::Failed(reason_of(&error)),
        ),
    };

    let mut delays = Policy::RECONNECT.delays();
    for attempts_left in (0..END_ATTEMPTS).rev() {
        match actions.end(id, end, &after, &result.to_json(), outcome.count).await {
            Ok(()) => return,
            Err(error) if attempts_left == 0 => {
                tracing::warn!(%error, id, after, "cannot record the result of an operator action");
            }
            Err(_) => tokio::time::sleep(delays.next_delay()).await,
        }
    }
}

/// Converts a count for PostgreSQL, which has no unsigned integers.
pub(super) fn to_bigint(count: u64) -> i64 {
    i64::try_from(count).unwrap_or(i64::MAX)
}
