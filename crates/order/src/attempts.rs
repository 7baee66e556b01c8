use time::OffsetDateTime;

use crate::{Deadline, RetryReason};

/// Unsuccessful attempts to settle an order: their number, and the results of the last ones. They travel with the
/// order's timeout message.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Attempts {
    /// Number of attempts.
    pub made: u32,
    /// Results of the last [`Attempts::HISTORY_MAX`] attempts, oldest first, such as `2026-11-22T08:30:00Z
    /// user_paying`.
    pub history: Vec<String>,
}

impl Attempts {
    /// Number of results that are kept.
    pub const HISTORY_MAX: usize = 16;

    /// Number of characters that are kept of each result.
    const RESULT_CHARACTERS_MAX: usize = 200;

    /// Adds an attempt that was made at this time and settled nothing for this reason. Rounds the time down to the
    /// second, so that orders that fail together can still share a message.
    #[must_use]
    pub fn plus(self, at: OffsetDateTime, reason: &RetryReason) -> Self {
        self.plus_exactly(at.replace_nanosecond(0).unwrap_or(at), reason)
    }

    /// Adds an attempt with its exact time, for orders that do not share their message.
    #[must_use]
    pub fn plus_exactly(mut self, at: OffsetDateTime, reason: &RetryReason) -> Self {
        self.made = self.made.saturating_add(1);

        let at = Deadline::at(at);
        let reason: String = reason.to_string().chars().take(Self::RESULT_CHARACTERS_MAX).collect();
        self.history.push(format!("{at} {reason}"));

        let excess = self.history.len().saturating_sub(Self::HISTORY_MAX);
        self.history.drain(..excess);

        self
    }

    /// Returns the time of the oldest attempt in the history.
    #[must_use]
    pub fn first_at(&self) -> Option<OffsetDateTime> {
        Self::time_of(self.history.first()?)
    }

    /// Returns the time of the last attempt.
    #[must_use]
    pub fn last_at(&self) -> Option<OffsetDateTime> {
        Self::time_of(self.history.last()?)
    }

    fn time_of(result: &str) -> Option<OffsetDateTime> {
        let timestamp = result.split(' ').next()?;
        timestamp.parse().ok().map(Deadline::instant)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn all_attempts_are_counted_and_the_last_are_kept() {
        let now = "2026-11-22T08:30:00.75Z".parse::<Deadline>().unwrap().instant();
        let mut attempts = Attempts::default();

        for number in 1..=20 {
            attempts = attempts.plus(now, &RetryReason::Unclear(format!("{number} {}", "x".repeat(500))));
        }

        assert_eq!(attempts.made, 20);
        assert_eq!(attempts.history.len(), Attempts::HISTORY_MAX);
        assert!(
            attempts.history[0].starts_with("2026-11-22T08:30:00Z 5 xxx"),
            "{}",
            attempts.history[0]
        );
        for entry in &attempts.history {
            assert_eq!(entry.len(), "2026-11-22T08:30:00Z ".len() + 200);
        }

        let whole_second = now - Duration::from_millis(750);
        assert_eq!(attempts.first_at(), Some(whole_second));
        assert_eq!(attempts.last_at(), Some(whole_second));
    }
}
