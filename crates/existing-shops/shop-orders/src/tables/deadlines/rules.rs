//! Decides when an order's time to pay starts: at the time that its row claims, or when Overdue first saw it. The
//! result is never earlier than the claim.
//!
//! A [`Sighting`] brackets the real creation time: the row was not yet there at `absent_at`, and was there at
//! `seen_at`. A claim before that window is *backdated*, which usually means a wrong time zone. An *inherited* sighting
//! belongs to an order that Overdue had copied without recording one.

use order::Deadline;
use shop_types::OrderTimes;
use store::orders::remote::{Sighting, SightingContext};
use time::{Duration, OffsetDateTime};

use crate::zone_shift::{ZONE_SPAN, ZONE_STEP, is_zone_shift};

/// Time by which a row may be older than its appearance: it is stamped before the commit, by another clock.
const TOLERANCE: Duration = Duration::seconds(30);

/// Longest gap between two queries at which a new row's appearance is precise enough to measure the shop's clock.
pub(super) const PRECISION: Duration = Duration::minutes(5);

/// Greatest error that is assumed for a zone which no order has confirmed or contradicted.
const UNCONFIRMED_ERROR_MAX: Duration = Duration::DAY;

/// Query that has returned a row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Source {
    /// Poll by ID, which returns only new rows. The value is the time of the previous poll, if there was one.
    NewIds(Option<OffsetDateTime>),
    /// First reading of the table after a start. It also finds old rows that a changed `waiting` has added.
    FirstReading,
    /// Any other query.
    Other,
}

/// A row's claim together with Overdue's own observation.
#[derive(Debug, Clone, Copy)]
pub(super) struct Evidence {
    times: OrderTimes,
    pub(super) sighting: Sighting,
    /// True if this query has established when the row appeared.
    pub(super) is_new: bool,
}

/// Result of comparing a new row's claim with its appearance.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Sample {
    /// The row appeared at a known time, and is too old by this much.
    Lag(Duration),
    /// The row appeared during an interruption, and claims a time before it.
    TooOld,
}

impl Evidence {
    /// Combines a row that was read at `now` with its stored sighting.
    pub(super) fn of(
        times: OrderTimes,
        stored: Option<Sighting>,
        source: Source,
        context: &SightingContext,
        now: OffsetDateTime,
    ) -> Self {
        let created_at = times.created_at;

        // The row was absent at the last query that would have returned it. For a long overdue row in the first reading
        // no such query is known, because an earlier shop file may have excluded the row.
        let is_long_overdue = context
            .old_before
            .is_some_and(|at| times.deadline.is_past(at.min(now - ZONE_SPAN)));
        let absent_at = match source {
            Source::NewIds(previous) => previous.or(context.seen_until),
            Source::FirstReading if is_long_overdue => None,
            Source::FirstReading | Source::Other => context.seen_until,
        };

        let fresh = Sighting {
            created_at,
            absent_at,
            seen_at: now,
            is_inherited: false,
        };

        // The row is seen for the first time.
        let Some(stored) = stored.filter(|stored| !stored.is_inherited || stored.created_at == created_at) else {
            return Self {
                times,
                sighting: fresh,
                is_new: true,
            };
        };

        // The row's time is unchanged.
        if stored.created_at == created_at {
            // Another query may have seen the row just before the poll, without knowing that it is new.
            let is_new = matches!(source, Source::NewIds(_))
                && !stored.is_inherited
                && !is_precise(&stored)
                && absent_at > stored.absent_at
                && absent_at <= Some(stored.seen_at);
            let sighting = if is_new {
                Sighting { absent_at, ..stored }
            } else {
                stored
            };
            return Self {
                times,
                sighting,
                is_new,
            };
        }

        // The row has an unrelated time, so the earlier sighting does not apply.
        if !is_zone_shift(stored.created_at, created_at) {
            return Self {
                times,
                sighting: fresh,
                is_new: false,
            };
        }

        // The time has moved by a zone offset, so the sighting still applies. But a later time may also belong to a
        // renewed order, unless it matches the first sighting.
        let may_be_renewed = created_at > stored.created_at && (created_at - stored.seen_at).abs() > PRECISION;
        let seen_at = if may_be_renewed { now } else { stored.seen_at };
        Self {
            times,
            sighting: Sighting {
                created_at,
                seen_at,
                ..stored
            },
            is_new: false,
        }
    }

    /// Returns the deadline that the row claims.
    pub(super) fn claimed_deadline(&self) -> Deadline {
        self.deadline_from(self.claimed_start())
    }

    /// Returns the deadline before which the order must not close.
    pub(super) fn deadline(&self, context: &SightingContext) -> Deadline {
        self.deadline_from(self.start(context))
    }

    /// Like [`Self::deadline`], for a deadline from a column. It moves as far as the start of the time to pay, unless
    /// it is still ahead and no time zone explains the row's age, as with an old order that staff have reopened.
    pub(super) fn column_deadline(&self, context: &SightingContext) -> Deadline {
        let stated = self.times.deadline;
        let is_credible = !stated.is_past(self.sighting.seen_at) && !self.may_have_wrong_zone();
        if is_credible || stated.is_never() || self.times.is_due_at_creation() {
            return stated;
        }

        let shift = self.start(context) - self.claimed_start();
        Deadline::at(stated.instant().saturating_add(shift))
    }

    /// Returns true if the claimed time, read in another zone, can be the time at which the row appeared.
    fn may_have_wrong_zone(&self) -> bool {
        let Some(absent_at) = self.sighting.absent_at else {
            return true;
        };
        let lag_min = absent_at - TOLERANCE - self.claimed_start();
        let lag_max = self.sighting.seen_at + TOLERANCE - self.claimed_start();

        ZONE_STEP * (lag_min / ZONE_STEP).ceil().max(1.0) <= lag_max.min(ZONE_SPAN)
    }

    /// Returns the start of the time to pay.
    fn start(&self, context: &SightingContext) -> OffsetDateTime {
        let claimed = self.claimed_start();
        let seen_at = self.sighting.seen_at;
        let age = seen_at - claimed;
        // An order on hold cannot close, and a later deadline would release it.
        let is_on_hold = context.held_before.is_some_and(|at| self.times.deadline.instant() < at);

        // A wrong zone cannot explain a row that is this young, and makes no difference to one this long overdue.
        let is_zone_irrelevant =
            age < ZONE_STEP - PRECISION || self.times.deadline.is_past(seen_at - UNCONFIRMED_ERROR_MAX);

        let start = if self.is_backdated() {
            // The claim is disproved.
            seen_at
        } else if age <= TOLERANCE || is_on_hold {
            // The claim matches the sighting, or must not move.
            claimed
        } else if context.clock.is_behind() {
            // The latest new rows were all dated too early, so this one probably is, too.
            seen_at
        } else if context.clock.is_confirmed() || is_zone_irrelevant || self.sighting.is_inherited {
            // There is no reason to doubt the claim.
            claimed
        } else {
            // The zone is unconfirmed, so the latest plausible start applies.
            seen_at.min(claimed + UNCONFIRMED_ERROR_MAX)
        };

        start.max(claimed)
    }

    /// Returns true if the row claims a time at which it was not there.
    pub(super) fn is_backdated(&self) -> bool {
        self.sighting
            .absent_at
            .is_some_and(|absent_at| self.claimed_start() < absent_at - TOLERANCE)
    }

    /// Returns what the row shows about the shop's clock, if anything.
    pub(super) fn sample(&self) -> Option<Sample> {
        let age = self.sighting.seen_at - self.claimed_start();

        if !is_precise(&self.sighting) && age.abs() > TOLERANCE {
            return self.is_backdated().then_some(Sample::TooOld);
        }

        let fits = !self.is_backdated() && age >= -PRECISION;
        Some(Sample::Lag(if fits { Duration::ZERO } else { age }))
    }

    /// Returns the claimed time of creation. An ambiguous local time means its last occurrence before the sighting.
    fn claimed_start(&self) -> OffsetDateTime {
        let repeated_at = self
            .times
            .repeated_at
            .filter(|at| *at <= self.sighting.seen_at + PRECISION);
        repeated_at.unwrap_or(self.times.created_at)
    }

    /// Returns the deadline that gives the order its full time to pay from `start`.
    fn deadline_from(&self, start: OffsetDateTime) -> Deadline {
        let shift = start - self.times.created_at;
        Deadline::at(self.times.deadline.instant().saturating_add(shift))
    }
}

/// Returns true if the time at which the row appeared is known to within `PRECISION`.
fn is_precise(sighting: &Sighting) -> bool {
    sighting
        .absent_at
        .is_some_and(|absent_at| sighting.seen_at - absent_at <= PRECISION)
}

#[cfg(test)]
mod tests;
