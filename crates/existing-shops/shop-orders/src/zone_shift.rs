//! Recognizes two times that differ only because they were read in different time zones.

use time::{Duration, OffsetDateTime};

/// Smallest difference between two time zones.
pub(crate) const ZONE_STEP: Duration = Duration::minutes(15);

/// Greatest difference between two time zones.
pub(crate) const ZONE_SPAN: Duration = Duration::hours(26);

/// Returns true if two times differ by a zone offset or not at all. Fractions of a second are ignored, because a
/// column may have lost them.
pub(crate) fn is_zone_shift(one: OffsetDateTime, other: OffsetDateTime) -> bool {
    let difference = (one - other).abs();
    let steps = (difference / ZONE_STEP).round();

    difference <= ZONE_SPAN && (difference - ZONE_STEP * steps).abs() < Duration::SECOND
}
