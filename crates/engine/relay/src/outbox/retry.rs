//! The methods of `Outbox` that retry events which a subscriber's queue has rejected, because it is full or does not
//! respond. They claim the rows that are due, and feed the results back into the retry schedule, whose states and
//! transitions are in `rejected/schedule.rs`.

use std::time::Instant;

use broker::PublishError;
use sqlx::PgConnection;

use super::{Batch, BatchSize, Outbox};
use crate::publication::{Publication, PublicationResults};
use crate::rejected::{Attempt, Rejection, Report, claim_rejected_events, mark_rejected, rejected_types};
use crate::row_kind::RowKind;
use crate::statement::StatementError;

impl Outbox {
    /// Periodically schedules the rejected events that another relay, or an earlier process, has left in the outbox.
    pub(super) async fn load_rejected_types(&self, connection: &mut PgConnection) -> Result<(), StatementError> {
        if !self.rejected.must_load_types(Instant::now()) {
            return Ok(());
        }

        let event_types = self.run(rejected_types(connection)).await?;
        self.rejected
            .with_schedule(|schedule| schedule.load(event_types, Instant::now()));

        Ok(())
    }

    /// Returns a batch for the retry forwarder: first the retries that are due, then the new events that the main
    /// forwarder has claimed and handed over.
    pub(super) async fn claim_retry_batch(&self, connection: &mut PgConnection) -> Result<Batch, StatementError> {
        let new_events = self.rejected.take_pending();
        let attempt = self
            .rejected
            .with_schedule(|schedule| schedule.start_attempt(Instant::now()));
        let Some(attempt) = attempt else {
            return Ok(retry_batch(Vec::new(), new_events));
        };

        match self.claim_retries(connection, attempt).await {
            Ok(retries) => Ok(retry_batch(retries, new_events)),
            Err(error) if new_events.is_empty() => Err(error),
            Err(error) => Ok(Batch::interrupted(new_events, error)),
        }
    }

    /// Claims the rows of an attempt and returns their messages.
    async fn claim_retries(
        &self,
        connection: &mut PgConnection,
        mut attempt: Attempt,
    ) -> Result<Vec<Publication>, StatementError> {
        let lease = self.settings.lease;
        let mut claimed = self.run(claim_rejected_events(connection, &attempt, lease)).await?;
        if claimed.is_empty() && attempt.after_row > 0 {
            // The previous attempt reached the last row, so wrap around to the first.
            attempt.after_row = 0;
            claimed = self.run(claim_rejected_events(connection, &attempt, lease)).await?;
        }

        let last_row = claimed.iter().map(|row| row.id).max();
        self.rejected
            .with_schedule(|schedule| schedule.record_claim(&attempt, last_row));

        let publications = self.event_publications(&claimed);
        match attempt.probe {
            Some(number) => Ok(publications.into_iter().map(|row| row.into_probe(number)).collect()),
            None => Ok(publications),
        }
    }

    /// Marks the rows with rejected events in the outbox, where they wait for a retry.
    pub(super) async fn mark_rejected_events(
        &self,
        connection: &mut PgConnection,
        results: &PublicationResults,
    ) -> Result<(), StatementError> {
        if results.rejected_events.is_empty() {
            return Ok(());
        }

        self.run(mark_rejected(connection, &results.rejected_events, self.settings.lease))
            .await
    }

    /// Logs the lanes that rejected a timeout, at most every ten seconds per lane.
    pub(super) fn log_rejected_timeouts(&self, results: &PublicationResults) {
        for (key, error) in &results.rejected_keys {
            if let Some(more) = self.warnings.lets_through(key) {
                tracing::warn!(%error, key, more, "a message was not accepted; its rows stay in the outbox");
            }
        }
    }

    /// Records the result of each event type in the schedule. A type succeeds only if none of its events was rejected.
    pub(super) fn update_retry_schedule(&self, results: &PublicationResults) {
        let now = Instant::now();

        for (event_type, error) in &results.rejected_keys {
            self.record_rejection(event_type, error, now);
        }

        for (event_type, events) in &results.accepted_keys {
            if !results.rejected_keys.contains_key(event_type) {
                self.record_success(event_type, *events, now);
            }
        }
    }

    fn record_rejection(&self, event_type: &str, error: &PublishError, now: Instant) {
        // Only the retry forwarder has a channel per type. On the shared channel, a missing confirm may be caused by a
        // queue of another type.
        let rejection = match error {
            PublishError::Unconfirmed(_) if self.kind == RowKind::RejectedEvents => Rejection::Unresponsive,
            _ => Rejection::Other,
        };

        let report = self
            .rejected
            .with_schedule(|schedule| schedule.record_rejection(event_type, rejection, now));

        if report == Report::Outage {
            tracing::warn!(
                %error,
                event_type,
                "a queue does not accept events, which wait in the outbox; `overdue doctor` names the queue"
            );
        }
    }

    fn record_success(&self, event_type: &str, events: usize, now: Instant) {
        let report = self
            .rejected
            .with_schedule(|schedule| schedule.record_success(event_type, events, now));

        if report == Report::Recovery {
            tracing::info!(event_type, "all queues accept these events again");
        }
    }
}

fn retry_batch(retries: Vec<Publication>, new_events: Vec<Publication>) -> Batch {
    let retried = retries.len();
    let mut publications = retries;
    publications.extend(new_events);

    // Any batch with rows counts as full, so that the next pass starts immediately.
    let size = if publications.is_empty() {
        BatchSize::Empty
    } else {
        BatchSize::Full
    };

    Batch {
        retried,
        ..Batch::new(size, None, publications)
    }
}
