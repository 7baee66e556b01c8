//! Serializes dates as `2026-11-01`.

use serde::{Serialize as _, Serializer};
use time::Date;

/// Serializes a date or an optional one.
pub(super) fn serialize<S: Serializer>(date: &(impl Into<Option<Date>> + Copy), output: S) -> Result<S::Ok, S::Error> {
    (*date).into().map(|date| date.to_string()).serialize(output)
}
