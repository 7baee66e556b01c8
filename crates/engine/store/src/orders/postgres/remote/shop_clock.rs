//! Evidence on whether the shop file's `time_zone` matches the times that the shop writes.
//!
//! An order that has just appeared should have a creation time close to now. If the last few new orders are all off by
//! the same amount, such as eight hours, the zone is wrong.

use postgres_from_row::FromRow;
use support::finding::{Code, Finding};
use time::Duration;

/// Number of new orders that must agree on an offset, or that must match the zone after one has not.
const SAMPLES: usize = 3;

/// Seconds by which clocks may differ, as everywhere in Overdue.
const DRIFT_MAX_S: i64 = 300;

/// Lags of the last new orders. A lag is the time by which an order claimed to be older than it was; it is negative
/// for an order from the future.
#[derive(Debug, Clone, Default, PartialEq, Eq, FromRow)]
pub struct ShopClock {
    /// Lags in seconds, the newest last. `None` means too old by an unknown time.
    pub(super) lags_s: Vec<Option<i64>>,
    /// Value of `time_zone` that would remove [`ShopClock::offset`], if there is one.
    pub fitting_zone: Option<String>,
}

impl ShopClock {
    /// Returns a clock whose offset is established.
    #[must_use]
    pub fn off_by(lag: Duration, fitting_zone: Option<String>) -> Self {
        Self {
            lags_s: vec![Some(lag.whole_seconds()); SAMPLES],
            fitting_zone,
        }
    }

    /// Adds the lag of a new order. `None` means that the order is too old by an unknown time.
    pub fn add(&mut self, lag: Option<Duration>) {
        // Such an order agrees with an established offset, which must stay visible.
        if lag.is_none() && self.offset().is_some_and(Duration::is_positive) {
            return;
        }

        self.lags_s.push(lag.map(Duration::whole_seconds));
        if self.lags_s.len() > SAMPLES {
            self.lags_s.remove(0);
        }
    }

    /// Returns true if there were new orders, and the last ones fit the zone.
    #[must_use]
    pub fn is_confirmed(&self) -> bool {
        !self.lags_s.is_empty() && !self.is_contradicted()
    }

    /// Returns true if one of the last orders does not fit the zone.
    #[must_use]
    pub fn is_contradicted(&self) -> bool {
        self.lags_s
            .iter()
            .any(|lag| lag.is_none_or(|lag| lag.abs() > DRIFT_MAX_S))
    }

    /// Returns true if all of the last orders were too old, by any amount.
    #[must_use]
    pub fn is_behind(&self) -> bool {
        self.lags_s.len() == SAMPLES && self.lags_s.iter().all(|lag| lag.is_none_or(i64::is_positive))
    }

    /// Returns the lag on which the last orders agree, unless they fit the zone.
    #[must_use]
    pub fn offset(&self) -> Option<Duration> {
        let lags: Vec<i64> = self.lags_s.iter().flatten().copied().collect();
        let least = *lags.iter().min()?;
        let greatest = *lags.iter().max()?;

        let all_agree = lags.len() == SAMPLES && greatest - least <= DRIFT_MAX_S;
        if !all_agree || least.abs() <= DRIFT_MAX_S {
            return None;
        }

        Some(Duration::seconds(least))
    }

    /// Describes the offset and its fix, if there is an offset.
    #[must_use]
    pub fn finding(&self) -> Option<Finding> {
        let offset = self.offset()?;
        let minutes = (offset.abs() + Duration::seconds(30)).whole_minutes();
        let (direction, sign) = if offset.is_positive() {
            ("past", '+')
        } else {
            ("future", '-')
        };
        let problem = format!("are dated {minutes} minutes in the {direction}, so `time_zone` is missing or wrong");

        let mut advice = match &self.fitting_zone {
            Some(zone) => format!("set time_zone = \"{zone}\" in the shop file, and restart Overdue"),
            None => format!(
                "no value of `time_zone` corrects this column: fix the shop's clock, or shift `created` and any \
                 `deadline` in the shop file by {sign}{minutes} minutes"
            ),
        };
        if offset.is_positive() {
            advice.push_str("; if the shop backdates orders on purpose, set `backdated = true` under [orders]");
        }

        Some(Finding::new(
            Code::TimeZoneWrong,
            "new orders of the shop",
            problem,
            advice,
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn clock_with_lags(lags_minutes: &[i64]) -> ShopClock {
        let mut clock = ShopClock::default();
        for lag in lags_minutes {
            clock.add(Some(Duration::minutes(*lag)));
        }
        clock
    }

    #[test]
    fn only_three_orders_that_agree_establish_an_offset() {
        assert_eq!(clock_with_lags(&[0, 481, 480, 482]).offset(), Some(Duration::hours(8)));
        assert_eq!(clock_with_lags(&[-60, -60, -60]).offset(), Some(-Duration::HOUR));

        for lags in [&[480, 480][..], &[480, 60, 480], &[2, 2, 2], &[480, 480, 480, 0]] {
            assert_eq!(clock_with_lags(lags).finding(), None, "{lags:?}");
        }
    }

    #[test]
    fn the_zone_is_confirmed_if_the_last_three_orders_match() {
        assert!(clock_with_lags(&[0]).is_confirmed());
        assert!(clock_with_lags(&[480, 0, 0, 0]).is_confirmed());

        assert!(!clock_with_lags(&[]).is_confirmed());
        assert!(!clock_with_lags(&[0, -60]).is_confirmed());
        assert!(!clock_with_lags(&[480, 0, 0]).is_confirmed());
    }

    #[test]
    fn an_unknown_lag_ends_a_confirmation_but_keeps_an_offset() {
        let mut right = clock_with_lags(&[0; 3]);
        let mut wrong = clock_with_lags(&[60; 3]);
        right.add(None);
        wrong.add(None);

        assert!(!right.is_confirmed());
        assert_eq!(wrong.offset(), Some(Duration::HOUR));
    }
}
