//! Values that statements read from the shop's tables and pass on to other statements, with their types.

use std::cmp::Ordering;
use std::fmt::{self};

use data_encoding::HEXLOWER;
use order::OrderId;
use sqlx::mysql::{MySqlArguments, MySqlRow, MySqlValueRef};
use sqlx::{Arguments as _, Column as _, Decode, Error, MySql, Row as _, TypeInfo as _, ValueRef as _};
use time::{Date, OffsetDateTime, PrimitiveDateTime};

/// Value of a column.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Value {
    Null,
    Int(i64),
    /// Integer above the range of [`Value::Int`].
    Unsigned(u64),
    Float(f64),
    /// Decimal number with digits after the point. It stays a text, because floating-point numbers cannot hold it.
    Decimal(String),
    Text(String),
    Bytes(Vec<u8>),
    Date(Date),
    /// Date and time in the session's time zone.
    DateTime(PrimitiveDateTime),
}

/// Row of a result, with the names of its columns in lower case.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Row(pub(crate) Vec<(String, Value)>);

impl Row {
    pub(crate) fn read(row: &MySqlRow) -> Result<Self, Error> {
        let column = |column: &sqlx::mysql::MySqlColumn| {
            let value = Value::read(row.try_get_raw(column.ordinal())?).map_err(Error::Decode)?;
            Ok((column.name().to_lowercase(), value))
        };
        row.columns().iter().map(column).collect::<Result<_, Error>>().map(Self)
    }

    /// Returns the value of a column, whose name is given in lower case.
    pub(crate) fn get(&self, name: &str) -> Option<&Value> {
        self.0.iter().find(|(column, _)| column == name).map(|(_, value)| value)
    }

    /// Returns the value at this position.
    pub(crate) fn at(&self, position: usize) -> &Value {
        self.0.get(position).map_or(&Value::Null, |(_, value)| value)
    }

    /// Returns the ID of an order in the first column, if it is valid.
    pub(crate) fn order_id(&self) -> Option<OrderId> {
        OrderId::new(&self.at(0).to_string()).ok()
    }
}

impl Value {
    fn read(value: MySqlValueRef<'_>) -> Result<Self, sqlx::error::BoxDynError> {
        if value.is_null() {
            return Ok(Self::Null);
        }
        let kind = value.type_info().name().to_owned();
        Ok(match kind.as_str() {
            "BIT" | "BIGINT UNSIGNED" => {
                let number = <u64 as Decode<MySql>>::decode(value)?;
                i64::try_from(number).map_or(Self::Unsigned(number), Self::Int)
            }
            "INT UNSIGNED" | "MEDIUMINT UNSIGNED" | "SMALLINT UNSIGNED" | "TINYINT UNSIGNED" | "YEAR" => {
                Self::Int(<u32 as Decode<MySql>>::decode(value)?.into())
            }
            "BOOLEAN" | "TINYINT" | "SMALLINT" | "MEDIUMINT" | "INT" | "BIGINT" => {
                Self::Int(<i64 as Decode<MySql>>::decode(value)?)
            }
            "FLOAT" => Self::Float(<f32 as Decode<MySql>>::decode(value)?.into()),
            "DOUBLE" => Self::Float(<f64 as Decode<MySql>>::decode(value)?),
            "DECIMAL" => Self::decimal(<String as Decode<MySql>>::decode(value)?),
            "DATE" => Self::Date(<Date as Decode<MySql>>::decode(value)?),
            "DATETIME" | "TIMESTAMP" => Self::DateTime(<PrimitiveDateTime as Decode<MySql>>::decode(value)?),
            "TIME" => Self::Text(<sqlx::mysql::types::MySqlTime as Decode<MySql>>::decode(value)?.to_string()),
            _ => {
                let bytes = <Vec<u8> as Decode<MySql>>::decode(value)?;
                String::from_utf8(bytes).map_or_else(|error| Self::Bytes(error.into_bytes()), Self::Text)
            }
        })
    }

    /// Returns a decimal number: an integer if its fraction is zero or missing. `sum()` returns such numbers.
    fn decimal(text: String) -> Self {
        let (whole, fraction) = text.split_once('.').unwrap_or((&text, ""));
        match whole.parse() {
            Ok(number) if fraction.bytes().all(|digit| digit == b'0') => Self::Int(number),
            _ => Self::Decimal(text),
        }
    }

    /// Adds the value to the arguments of a statement.
    pub(crate) fn add_to(&self, arguments: &mut MySqlArguments) -> Result<(), sqlx::error::BoxDynError> {
        match self {
            Self::Null => arguments.add(None::<i64>),
            Self::Int(number) => arguments.add(number),
            Self::Unsigned(number) => arguments.add(number),
            Self::Float(number) => arguments.add(number),
            Self::Decimal(text) | Self::Text(text) => arguments.add(text),
            Self::Bytes(bytes) => arguments.add(bytes),
            Self::Date(date) => arguments.add(date),
            Self::DateTime(time) => arguments.add(time),
        }
    }

    /// Returns the placeholder for the value. Without the cast, the server would take a decimal number for a text, and
    /// `least(12, '2.50')` is 12.
    pub(crate) fn placeholder(&self) -> String {
        match self {
            Self::Decimal(text) => {
                let scale = text.split_once('.').map_or(0, |(_, fraction)| fraction.len().min(30));
                format!("cast(? as decimal(65,{scale}))")
            }
            _ => "?".to_owned(),
        }
    }

    /// Returns the value as a part of a statement. Texts are written as their bytes, so that no character of them can
    /// end the literal.
    pub(crate) fn literal(&self) -> String {
        let bytes = |charset: &str, bytes: &[u8]| format!("{charset} x'{}'", HEXLOWER.encode(bytes));
        match self {
            Self::Null => "null".to_owned(),
            // The parentheses keep `a -:n` from becoming `a --3`, which looks like the start of a comment.
            Self::Int(number) => format!("({number})"),
            Self::Unsigned(number) => number.to_string(),
            Self::Float(number) => format!("({number:e})"),
            Self::Decimal(text) => self.placeholder().replace('?', &bytes("_utf8mb4", text.as_bytes())),
            Self::Text(text) => bytes("_utf8mb4", text.as_bytes()),
            Self::Bytes(value) => bytes("_binary", value),
            Self::Date(date) => format!("date '{date}'"),
            Self::DateTime(time) => format!("timestamp '{} {}'", time.date(), time.time()),
        }
    }

    pub(crate) fn integer(&self) -> Option<i64> {
        match self {
            Self::Int(number) => Some(*number),
            Self::Text(text) => text.trim().parse().ok(),
            _ => None,
        }
    }

    /// Returns a number. Shops also store numbers as texts, as in tables of settings.
    pub(crate) fn number(&self) -> Option<f64> {
        match self {
            #[expect(clippy::cast_precision_loss, reason = "minutes and amounts are far below 2^53")]
            Self::Int(number) => Some(*number as f64),
            Self::Float(number) => Some(*number),
            Self::Decimal(text) | Self::Text(text) => text.trim().parse().ok(),
            _ => None,
        }
    }

    /// Returns the time that a column of the shop stands for: seconds or milliseconds since 1970, or a time in UTC.
    pub(crate) fn instant(&self) -> Option<OffsetDateTime> {
        // Numbers of up to eleven digits are seconds, and longer ones are milliseconds.
        const MILLISECONDS_FROM: i64 = 100_000_000_000;
        // Larger numbers are something else, such as 20261222100000.
        const MILLISECONDS_TO: i64 = 10_000_000_000_000;
        match self {
            Self::DateTime(time) => Some(time.assume_utc()),
            Self::Int(seconds @ 1..MILLISECONDS_FROM) => OffsetDateTime::from_unix_timestamp(*seconds).ok(),
            Self::Int(milliseconds @ MILLISECONDS_FROM..MILLISECONDS_TO) => {
                OffsetDateTime::from_unix_timestamp_nanos(i128::from(*milliseconds) * 1_000_000).ok()
            }
            _ => None,
        }
    }

    /// Compares values, so that all transactions change rows in the same order.
    pub(crate) fn order(&self, other: &Self) -> Ordering {
        match (self, other) {
            (Self::Int(one), Self::Int(other)) => one.cmp(other),
            (Self::Unsigned(one), Self::Unsigned(other)) => one.cmp(other),
            (Self::Int(_), Self::Unsigned(_)) => Ordering::Less,
            (Self::Unsigned(_), Self::Int(_)) => Ordering::Greater,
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
            Self::Decimal(text) | Self::Text(text) => f.write_str(text),
            Self::Bytes(bytes) => f.write_str(&HEXLOWER.encode(bytes)),
            Self::Date(date) => date.fmt(f),
            Self::DateTime(time) => {
                write!(f, "{} {}", time.date(), time.time().replace_nanosecond(0).unwrap_or(time.time()))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sum_is_an_integer_and_a_price_keeps_its_digits() {
        assert_eq!(Value::decimal("3".to_owned()), Value::Int(3));
        assert_eq!(Value::decimal("8850.00".to_owned()), Value::Int(8850));
        assert_eq!(Value::decimal("-1.50".to_owned()), Value::Decimal("-1.50".to_owned()));
        assert_eq!(Value::Decimal("-1.50".to_owned()).placeholder(), "cast(? as decimal(65,2))");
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
