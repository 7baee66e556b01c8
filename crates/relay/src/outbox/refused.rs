//! The parts of `Outbox` about refused events, which a subscriber's queue did not accept because it is full or does not
//! respond. They stay in the outbox, and `refused_types.rs` decides when they are sent again.

use std::time::Instant;

use broker::PublishError;
use sqlx::PgConnection;

use super::{Batch, BatchSize, Outbox};
use crate::events;
use crate::publication::PublicationResults;
use crate::refused_rows::{claim_refused_events, keep, refused_types};
use crate::row_kind::RowKind;
use crate::statement::StatementError;

impl Outbox {
    /// Loads the types of events that another relay, or an earlier process, has left because a queue refused them.
    pub(super) async fn load_refused_types(&self, connection: &mut PgConnection) -> Result<(), StatementError> {
        if self.refused.must_load_types(Instant::now()) {
            let loaded = self.run(refused_types(connection)).await?;
            self.refused.with_types(|types| types.load(loaded, Instant::now()));
        }
        Ok(())
    }

    /// Returns a batch for the forwarder of refused events. It begins with refused events whose next attempt is due,
    /// which are claimed here. The new events that the main forwarder of events has claimed and handed over follow.
    /// Every batch that is not empty counts as full, so that the next pass begins at once.
    pub(super) async fn claim_refused_events(&self, connection: &mut PgConnection) -> Result<Batch, StatementError> {
        let new = self.refused.next_new();
        let Some(mut attempt) = self.refused.with_types(|types| types.next_attempt(Instant::now())) else {
            return Ok(Batch::new(BatchSize::new(new.len(), true), None, new));
        };
        let lease = self.settings.lease;
        let mut claimed = self.run(claim_refused_events(connection, &attempt, lease)).await;
        if attempt.after > 0 && claimed.as_ref().is_ok_and(Vec::is_empty) {
            // No row follows those of the previous attempt, so the search begins again at the first row.
            attempt.after = 0;
            claimed = self.run(claim_refused_events(connection, &attempt, lease)).await;
        }
        let claimed = match claimed {
            Ok(claimed) => claimed,
            Err(error) if new.is_empty() => return Err(error),
            Err(error) => {
                return Ok(Batch {
                    failure: Some(error),
                    ..Batch::new(BatchSize::Partial, None, new)
                });
            }
        };
        let last_row = claimed.iter().map(|row| row.id).max();
        self.refused.with_types(|types| types.record_found(&attempt, last_row));
        let with_trail = self.trail.admits(claimed.iter().map(|row| row.events).sum());
        let (mut publications, unsendable) = events::publications(&claimed, &self.settings.event_source, with_trail);
        self.parking.add(unsendable);
        if let Some(number) = attempt.probe {
            publications = publications
                .into_iter()
                .map(|publication| publication.into_probe(number))
                .collect();
        }
        let repeated = publications.len();
        publications.extend(new);
        let batch = Batch::new(BatchSize::new(publications.len(), true), None, publications);
        Ok(Batch { repeated, ..batch })
    }

    /// Keeps events that a queue did not accept, for a later attempt.
    pub(super) async fn keep_refused_events(
        &self,
        connection: &mut PgConnection,
        results: &PublicationResults,
    ) -> Result<(), StatementError> {
        if results.refused_events.is_empty() {
            return Ok(());
        }
        self.run(keep(connection, &results.refused_events, self.settings.lease))
            .await
    }

    /// Logs which messages a queue did not accept: for timeouts at most every ten seconds per lane, and for events once
    /// per type. For events, it also records refusals and successes in `RefusedTypes`, which schedules the next
    /// attempts.
    pub(super) fn log_refusals(&self, results: &PublicationResults) {
        if self.kind == RowKind::Timeouts {
            for (key, error) in &results.refused_keys {
                if let Some(more) = self.warnings.lets_through(key) {
                    tracing::warn!(%error, key, more, "a message was not accepted; its rows stay in the outbox");
                }
            }
            return;
        }
        let now = Instant::now();
        for (event_type, error) in &results.refused_keys {
            let is_silent = self.kind == RowKind::RefusedEvents && matches!(error, PublishError::Unconfirmed(_));
            let must_log = self.refused.with_types(|types| {
                let must_log = types.add(event_type, now);
                if is_silent {
                    types.set_silent(event_type);
                }
                must_log
            });
            if must_log {
                tracing::warn!(%error, event_type, "a queue does not accept events, which wait in the outbox; `overdue doctor` names the queue");
            }
        }
        for (event_type, events) in &results.accepted_keys {
            let is_accepted = !results.refused_keys.contains_key(event_type);
            if is_accepted && self.refused.with_types(|types| types.accept(event_type, *events, now)) {
                tracing::info!(event_type, "all queues accept these events again");
            }
        }
    }
}
