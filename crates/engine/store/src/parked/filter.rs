//! Filters for parked messages, and their SQL condition.

use std::time::Duration;

use crate::sql::Columns;

/// Selection of parked messages. A message must match all fields that are set.
#[derive(Debug, Clone, Default)]
pub struct ParkedFilter {
    /// IDs of the messages. An empty list selects any.
    pub ids: Vec<i64>,
    /// Reason for parking.
    pub reason: Option<String>,
    /// Order or timer that the message names.
    pub order: Option<String>,
    /// Endpoint of the webhook for which the event was meant.
    pub endpoint: Option<String>,
    /// Type of the event.
    pub event: Option<String>,
    /// Maximum time since the message was last parked.
    pub newer_than: Option<Duration>,
    /// Minimum time since the message was first parked.
    pub older_than: Option<Duration>,
    /// Author of the last change.
    pub changed_by: Option<String>,
}

/// Range of message IDs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct IdRange {
    /// Lower bound, exclusive.
    pub after: i64,
    /// Upper bound, inclusive.
    pub until: i64,
}

impl IdRange {
    /// Range of all IDs.
    pub const ALL: Self = Self::after(0);

    /// Returns the range of all IDs above this one.
    #[must_use]
    pub const fn after(id: i64) -> Self {
        Self {
            after: id,
            until: i64::MAX,
        }
    }
}

/// State of a parked message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ParkedState {
    /// The message waits for an operator.
    OnHold,
    /// The message was published again.
    Requeued,
    /// The message was dropped.
    Dropped,
}

/// Condition for messages that match a filter and a state. `$1` to `$7` and `$9` are the fields of [`ParkedFilter`],
/// and `$8` is the state.
pub(crate) const MATCHES: &str = "state = $8
    and ($1::bigint[] = '{}' or id = any($1))
    and ($2::text is null or reason = $2)
    and ($3::text is null or orders @> array[$3])
    and ($4::float8 is null or first_at <= clock_timestamp() - $4 * interval '1 second')
    and ($5::text is null or headers->>'x-overdue-endpoint' = $5)
    and ($6::text is null or headers->>'x-overdue-event' = $6)
    and ($7::float8 is null or last_at > clock_timestamp() - $7 * interval '1 second')
    and ($9::text is null or changed_by = $9)";

/// Returns the condition for a page of [`MATCHES`]: at most `$12` messages by ascending ID, after `$10` and up to
/// `$11`.
pub(crate) fn matching_page() -> String {
    format!("{MATCHES} and id > $10 and id <= $11 order by id limit $12")
}

impl ParkedFilter {
    /// Returns the parameters of [`MATCHES`], followed by `extra` from `$10` on.
    pub(crate) fn parameters(&self, state: ParkedState, extra: &[i64]) -> Columns<'_> {
        let mut parameters: Columns<'_> = vec![
            Box::new(&self.ids),
            Box::new(&self.reason),
            Box::new(&self.order),
            Box::new(self.older_than.map(|age| age.as_secs_f64())),
            Box::new(&self.endpoint),
            Box::new(&self.event),
            Box::new(self.newer_than.map(|age| age.as_secs_f64())),
            Box::new(state.as_str()),
            Box::new(&self.changed_by),
        ];

        parameters.extend(extra.iter().map(|number| Box::new(*number) as _));
        parameters
    }
}

impl ParkedState {
    /// Returns the name of the state in the table.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::OnHold => "held",
            Self::Requeued => "requeued",
            Self::Dropped => "dropped",
        }
    }
}
