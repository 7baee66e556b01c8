//! Values that statements read from the shop's tables and pass on to other statements, with their types.

use std::cmp::Ordering;
use std::fmt;
use std::sync::Arc;

use data_encoding::HEXLOWER;
use order::OrderId;
use time::{Date, OffsetDateTime, PrimitiveDateTime};

/// Value of a column.
#[derive(Debug, Clone, PartialEq)]
pub enum Value {
    /// SQL null.
    Null,
    /// Integer.
    Int(i64),
    /// Integer above the range of [`Value::Int`].
    Unsigned(u64),
    /// Floating-point number with double precision.
    Float(f64),
    /// Floating-point number with single precision.
    Single(f32),
    /// Decimal number with digits after the point. It stays a string, because a float would lose precision.
    Decimal(String),
    /// Character string.
    Text(String),
    /// Binary string.
    Bytes(Vec<u8>),
    /// Date without a time.
    Date(Date),
    /// Time of day or duration, such as `-30:15:00`.
    Time(String),
    /// Date and time in the session's time zone.
    DateTime(PrimitiveDateTime),
    /// Value with the SQL name of its type, for a server that cannot infer the type from a literal.
    Typed(Box<Value>, Arc<str>),
}

/// Row of a result, with the names of its columns in lower case. The rows of a result share these names.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Row(pub Vec<(Arc<str>, Value)>);

impl Row {
    /// Returns the value of a column, whose name is given in lower case.
    pub fn get(&self, name: &str) -> Option<&Value> {
        self.0
            .iter()
            .find(|(column, _)| **column == *name)
            .map(|(_, value)| value)
    }

    /// Returns a column as a string, or `None` if it is null or missing.
    pub fn text(&self, name: &str) -> Option<String> {
        self.get(name)?.to_text()
    }

    /// Returns a column as an integer, or 0 if it is not one.
    pub fn integer_or_zero(&self, name: &str) -> i64 {
        self.get(name).and_then(Value::integer).unwrap_or_default()
    }

    /// Returns true if a boolean column is true.
    pub fn is_true(&self, name: &str) -> bool {
        self.get(name).is_some_and(Value::is_true)
    }

    /// Returns the first `N` values, for destructuring. Missing ones are null.
    pub fn columns<const N: usize>(&self) -> [&Value; N] {
        std::array::from_fn(|position| self.at(position))
    }

    /// Returns all values, in the order of the columns.
    pub fn values(&self) -> impl Iterator<Item = &Value> {
        self.0.iter().map(|(_, value)| value)
    }

    /// Appends a column.
    pub fn push(&mut self, name: Arc<str>, value: Value) {
        self.0.push((name, value));
    }

    /// Appends the columns of another row. If a name occurs twice, [`Self::get`] returns the first.
    pub fn extend(&mut self, other: &Self) {
        self.0.extend_from_slice(&other.0);
    }

    /// Returns the value at this position, or null if there is none.
    pub fn at(&self, position: usize) -> &Value {
        self.0.get(position).map_or(&Value::Null, |(_, value)| value)
    }

    /// Returns the ID of an order in the first column, if it is valid.
    pub fn order_id(&self) -> Option<OrderId> {
        OrderId::new(&self.at(0).to_string()).ok()
    }
}

impl Value {
    /// Returns the value without the name of its type.
    pub fn untyped(&self) -> &Self {
        match self {
            Self::Typed(value, _) => value,
            value => value,
        }
    }

    /// Returns true for SQL's `true`, which drivers read as 1.
    pub fn is_true(&self) -> bool {
        self.integer() == Some(1)
    }

    /// Returns the value as a string, or `None` for null.
    pub fn to_text(&self) -> Option<String> {
        match self {
            Self::Null => None,
            value => Some(value.to_string()),
        }
    }

    /// Returns the value if it is a whole number, such as `3`, `3.00` or `'3'`.
    pub fn integer(&self) -> Option<i64> {
        match self.untyped() {
            Self::Int(number) => Some(*number),
            Self::Decimal(text) if text.contains('.') => text.trim_end_matches('0').strip_suffix('.')?.parse().ok(),
            Self::Text(_) | Self::Bytes(_) => self.to_string().trim().parse().ok(),
            _ => None,
        }
    }

    /// Returns the value as an order ID or trade number, in which `101.00` is `101`.
    pub fn to_key(&self) -> String {
        match (self.untyped(), self.integer()) {
            (Self::Decimal(_), Some(number)) => number.to_string(),
            _ => self.to_string(),
        }
    }

    /// Returns [`Self::to_key`], or `None` if the value is null or empty.
    pub fn non_empty_key(&self) -> Option<String> {
        match self {
            Self::Null => None,
            value => Some(value.to_key()).filter(|key| !key.is_empty()),
        }
    }

    /// Returns a number. Shops also store numbers as strings, as in tables of settings.
    pub fn number(&self) -> Option<f64> {
        match self.untyped() {
            #[expect(clippy::cast_precision_loss, reason = "minutes and amounts are far below 2^53")]
            Self::Int(number) => Some(*number as f64),
            Self::Float(number) => Some(*number),
            Self::Single(number) => Some((*number).into()),
            Self::Decimal(_) | Self::Text(_) | Self::Bytes(_) => self.to_string().trim().parse().ok(),
            _ => None,
        }
    }

    /// Interprets the value as a time: seconds or milliseconds since 1970, or a date and time in UTC.
    pub fn instant(&self) -> Option<OffsetDateTime> {
        // Numbers of up to eleven digits are seconds, and longer ones are milliseconds.
        const MILLISECONDS_FROM: i64 = 100_000_000_000;
        // Larger numbers are something else, such as 20261222100000.
        const MILLISECONDS_TO: i64 = 10_000_000_000_000;

        match self.untyped() {
            Self::DateTime(time) => Some(time.assume_utc()),
            Self::Decimal(_) => Self::Int(self.integer()?).instant(),
            Self::Int(seconds @ 1..MILLISECONDS_FROM) => OffsetDateTime::from_unix_timestamp(*seconds).ok(),
            Self::Int(milliseconds @ MILLISECONDS_FROM..MILLISECONDS_TO) => {
                OffsetDateTime::from_unix_timestamp_nanos(i128::from(*milliseconds) * 1_000_000).ok()
            }
            _ => None,
        }
    }

    /// Compares values, so that all transactions change rows in the same order.
    pub fn compare(&self, other: &Self) -> Ordering {
        match (self.untyped(), other.untyped()) {
            (Self::Int(one), Self::Int(other)) => one.cmp(other),
            (Self::Unsigned(one), Self::Unsigned(other)) => one.cmp(other),
            (Self::Int(_), Self::Unsigned(_)) => Ordering::Less,
            (Self::Unsigned(_), Self::Int(_)) => Ordering::Greater,
            (Self::Decimal(_) | Self::Int(_), Self::Decimal(_) | Self::Int(_)) => {
                self.number().partial_cmp(&other.number()).unwrap_or(Ordering::Equal)
            }
            _ => self.to_string().cmp(&other.to_string()),
        }
    }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Null => f.write_str("null"),
            Self::Int(number) => number.fmt(f),
            Self::Unsigned(number) => number.fmt(f),
            Self::Float(number) => number.fmt(f),
            Self::Single(number) => number.fmt(f),
            Self::Decimal(text) | Self::Text(text) | Self::Time(text) => f.write_str(text),
            Self::Bytes(bytes) => match str::from_utf8(bytes) {
                Ok(text) => f.write_str(text),
                Err(_) => f.write_str(&HEXLOWER.encode(bytes)),
            },
            Self::Typed(value, _) => value.fmt(f),
            Self::Date(date) => date.fmt(f),
            Self::DateTime(time) => {
                let whole_seconds = time.time().replace_nanosecond(0).unwrap_or(time.time());
                write!(f, "{} {whole_seconds}", time.date())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_decimals_without_a_fraction_are_integers() {
        let integers = ["8850.00", "-10.0", "1.50"].map(|text| Value::Decimal(text.to_owned()).integer());
        assert_eq!(integers, [Some(8850), Some(-10), None]);
    }

    #[test]
    fn times_may_be_seconds_or_milliseconds() {
        let seconds = Value::Int(1_767_607_200).instant().unwrap();
        assert_eq!(Value::Int(1_767_607_200_000).instant().unwrap(), seconds);
        assert_eq!(seconds.year(), 2026);
        assert_eq!(Value::Int(0).instant(), None, "shops write 0 for no time");
        assert_eq!(Value::Int(20_261_222_100_000).instant(), None);
    }
}
