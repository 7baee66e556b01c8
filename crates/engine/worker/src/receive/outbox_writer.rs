use std::time::Duration;

use broker::TimeoutMessage;
use database::ServerTime;
use store::StoreError;
use store::orders::EarlyTimeout;
use time::OffsetDateTime;
use trace::Throttle;

use crate::call::retry_until::{Interrupted, RetryUntil};
use crate::metrics::WorkerMetrics;
use crate::resolve::shared_store::SharedStore;

/// Puts messages that left their lanes too early back into the outbox, from which the relay publishes them again later.
///
/// Messages arrive early if, for example, a RabbitMQ policy shortens the lane's TTL or limits its length, or if a
/// binding that Overdue did not create bypasses the lane. If the worker published them to the same lane again, they
/// would circulate as fast as the servers can. If it buffered them, they would use up the prefetch, and punctual
/// messages would wait behind them.
pub(crate) struct OutboxWriter {
    store: SharedStore,
    metrics: WorkerMetrics,
    warnings: Throttle,
}

/// Messages that are early by less than this count as punctual, because clocks differ.
const EARLY_MIN: Duration = Duration::from_millis(500);

/// Longest time that a message waits in the outbox before its lane is tried again.
const WAIT_MAX: Duration = Duration::from_secs(30);

/// Up to this remaining time, a message waits in the outbox until it is due. Above it, a message waits for half of the
/// remaining time. Halving to the end would make ever shorter rounds.
const WAIT_WHOLE_MAX: Duration = Duration::from_secs(2);

/// Limit of how far ahead a row can be due, because a forged time may be outside the range of the database's type.
const DUE_WITHIN_MAX: Duration = Duration::from_hours(366 * 24);

const PROBLEM: &str = "cannot put messages that left their lanes early back into the outbox";

/// Returns true if a message left its lane too early.
pub(crate) fn is_early(message: &TimeoutMessage, now: OffsetDateTime) -> bool {
    early_by(message, now).is_some()
}

impl OutboxWriter {
    pub(crate) fn new(store: SharedStore, metrics: WorkerMetrics) -> Self {
        Self {
            store,
            metrics,
            warnings: Throttle::default(),
        }
    }

    /// Writes the orders of early messages into the outbox and returns the order store's time. `None` means that
    /// nothing was written, and the messages have to be handled as if they were punctual. The outbox stores no
    /// attempts, so their count starts at zero again.
    pub(crate) async fn put_back(
        &self,
        messages: &[TimeoutMessage],
        now: OffsetDateTime,
        retry_until: &RetryUntil,
    ) -> Result<Option<ServerTime>, Interrupted> {
        let rows: Vec<EarlyTimeout> = messages
            .iter()
            .filter_map(|message| outbox_rows(message, now))
            .flatten()
            .collect();

        let is_final = |error: &StoreError| !matches!(error, StoreError::Unavailable(_));
        let written = retry_until
            .retry(PROBLEM, is_final, || self.store.inner.return_to_outbox(&rows))
            .await?;

        let time = written
            .inspect_err(|error| {
                if let Some(more) = self.warnings.lets_through("cannot") {
                    tracing::error!(%error, more, "{PROBLEM}");
                }
            })
            .ok();

        if time.is_some() {
            self.metrics.early.inc_by(messages.len() as u64);
            if let Some(more) = self.warnings.lets_through("early") {
                tracing::warn!(
                    messages = messages.len(),
                    more,
                    "messages left their lanes early and wait in the outbox: \
                     `overdue topology verify` names the policy or binding that causes it"
                );
            }
        }

        Ok(time)
    }
}

/// Returns how much too early a message left its lane, and the time at which it should have left.
fn early_by(message: &TimeoutMessage, now: OffsetDateTime) -> Option<(Duration, OffsetDateTime)> {
    // Messages with unreadable entries are handled immediately, because those entries must be parked.
    let content = message.content.as_ref().ok()?;
    if !content.bad_entries.is_empty() {
        return None;
    }

    let expected_at = message.leaves_lane_at()?;
    let early_by = Duration::try_from(expected_at - now).ok()?;
    (early_by > EARLY_MIN).then_some((early_by, expected_at))
}

/// Returns an outbox row for each order of a message, or `None` if the message is punctual.
fn outbox_rows(message: &TimeoutMessage, now: OffsetDateTime) -> Option<impl Iterator<Item = EarlyTimeout> + '_> {
    let content = message.content.as_ref().ok()?;
    let (early_by, expected_at) = early_by(message, now)?;

    let wait = if early_by <= WAIT_WHOLE_MAX {
        early_by
    } else {
        (early_by / 2).min(WAIT_MAX)
    };

    let due_max = now + DUE_WITHIN_MAX;
    let kind = message.kind();
    let trace = message.traceparent();
    let mut deadlines = message.deadlines().into_iter().flatten().map(|(_, due)| due.instant());

    Some(content.ids.iter().map(move |id| {
        // An order past its deadline is waiting for a retry, so it is due when the message should have left its lane.
        let due = deadlines
            .next()
            .filter(|due| *due > now)
            .unwrap_or(expected_at)
            .min(due_max);
        EarlyTimeout {
            id: id.clone(),
            kind,
            due,
            wait,
            trace: trace.clone(),
        }
    }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fakes::now;

    fn message(early_by: Duration) -> TimeoutMessage {
        TimeoutMessage::for_test("30m.payment", b"o-1").leaving_lane_at(now() + early_by)
    }

    #[test]
    fn early_messages_wait_for_half_of_the_remaining_time_and_at_the_end_for_all_of_it() {
        let wait_ms = |early_by_ms| {
            let message = message(Duration::from_millis(early_by_ms));
            let rows = outbox_rows(&message, now()).map(Iterator::collect::<Vec<_>>);
            rows.map(|rows| rows[0].wait.as_millis())
        };
        let cases = [
            (0, None),
            (500, None),
            (600, Some(600)),
            (2_000, Some(2_000)),
            (10_000, Some(5_000)),
        ];

        for (early_by_ms, expected) in cases {
            assert_eq!(wait_ms(early_by_ms), expected, "{early_by_ms}");
        }
        assert_eq!(wait_ms(30 * 60 * 1_000), Some(30_000));
    }

    #[test]
    fn a_foreign_message_is_never_early() {
        let foreign = TimeoutMessage::for_test("30m.payment", b"o-1");
        assert!(
            outbox_rows(&foreign, now()).is_none(),
            "a foreign message states no time"
        );
    }

    #[test]
    fn a_forged_time_is_limited_to_a_year() {
        let far = message(Duration::from_hours(24 * 365 * 1_000));
        let rows: Vec<EarlyTimeout> = outbox_rows(&far, now()).unwrap().collect();

        assert_eq!(rows[0].wait, WAIT_MAX);
        assert_eq!(rows[0].due, now() + Duration::from_hours(366 * 24));
    }
}
