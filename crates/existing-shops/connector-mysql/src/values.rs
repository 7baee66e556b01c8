//! Converts values from and to the server's types, so that a parameter behaves like the column that it came from.

use std::sync::Arc;

use connector_sql::ColumnKind;
use data_encoding::HEXLOWER;
use shop_file::{Row, Value};
use sqlx::error::BoxDynError;
use sqlx::mysql::types::MySqlTime;
use sqlx::mysql::{MySqlArguments, MySqlRow, MySqlTypeInfo, MySqlValueRef};
use sqlx::{Arguments as _, Column as _, Decode, MySql, Row as _, Type, TypeInfo as _, ValueRef as _};

/// Converts the rows of one statement.
pub(crate) fn read_rows(rows: &[MySqlRow]) -> Result<Vec<Row>, sqlx::Error> {
    let columns = rows.first().map(MySqlRow::columns).unwrap_or_default();
    let names: Vec<Arc<str>> = columns
        .iter()
        .map(|column| column.name().to_lowercase().into())
        .collect();
    let mut decoded = Vec::with_capacity(rows.len());

    for row in rows {
        let mut values = Row(Vec::with_capacity(names.len()));
        for (position, name) in names.iter().enumerate() {
            let value = read_value(row.try_get_raw(position)?).map_err(sqlx::Error::Decode)?;
            values.push(Arc::clone(name), value);
        }

        decoded.push(values);
    }

    Ok(decoded)
}

fn read_value(value: MySqlValueRef<'_>) -> Result<Value, BoxDynError> {
    if value.is_null() {
        return Ok(Value::Null);
    }

    let info = value.type_info().into_owned();

    Ok(match info.name() {
        // The name does not show the sign: every `tinyint(1)` is called BOOLEAN.
        name if decodes_as::<u64>(&info) || matches!(name, "BIT" | "YEAR") => {
            let number = decode(value)?;
            i64::try_from(number).map_or(Value::Unsigned(number), Value::Int)
        }
        _ if decodes_as::<i64>(&info) => Value::Int(decode(value)?),
        "FLOAT" => Value::Single(decode(value)?),
        "DOUBLE" => Value::Float(decode(value)?),
        // The `sum()` of integers is a decimal without a fraction.
        "DECIMAL" => {
            let digits: String = decode(value)?;
            digits.parse().map_or(Value::Decimal(digits), Value::Int)
        }
        "DATE" => Value::Date(decode(value)?),
        "DATETIME" | "TIMESTAMP" => Value::DateTime(decode(value)?),
        "TIME" => Value::Time(decode::<MySqlTime>(value)?.to_string()),
        name if decodes_as::<str>(&info) || matches!(name, "JSON" | "SET") => match String::from_utf8(decode(value)?) {
            Ok(text) => Value::Text(text),
            Err(error) => Value::Bytes(error.into_bytes()),
        },
        _ => Value::Bytes(decode(value)?),
    })
}

pub(crate) fn column_kind(info: &MySqlTypeInfo) -> ColumnKind {
    match info.name() {
        "DATETIME" | "DATE" => ColumnKind::LocalTime,
        "TIMESTAMP" => ColumnKind::Instant,
        name if name.contains("INT") || name == "BOOLEAN" => ColumnKind::Integer,
        _ if decodes_as::<str>(info) => ColumnKind::Text,
        _ => ColumnKind::Other,
    }
}

fn decodes_as<T: Type<MySql> + ?Sized>(info: &MySqlTypeInfo) -> bool {
    T::compatible(info)
}

fn decode<'r, T: Decode<'r, MySql>>(value: MySqlValueRef<'r>) -> Result<T, BoxDynError> {
    T::decode(value)
}

/// Binds a value of a prepared statement, and returns its SQL. Types that the driver cannot bind become literals.
pub(crate) fn bind(value: &Value, arguments: &mut MySqlArguments) -> String {
    let bound = match value {
        Value::Int(number) => arguments.add(number),
        Value::Unsigned(number) => arguments.add(number),
        Value::Text(text) => arguments.add(text),
        Value::DateTime(time) => arguments.add(time),
        _ => return literal(value),
    };

    match bound {
        Ok(()) => "?".to_owned(),
        Err(_) => literal(value),
    }
}

/// Returns a value as SQL, between spaces. Strings are written in hexadecimal, so that nothing can end the literal.
pub(crate) fn literal(value: &Value) -> String {
    let sql = match value {
        Value::Typed(value, _) => literal(value),
        // `limit` accepts only bare digits.
        Value::Null | Value::Int(0..) | Value::Unsigned(_) => value.to_string(),
        Value::Int(_) | Value::Decimal(_) => format!("({value})"),
        Value::Float(number) => format!("({number:e})"),
        // Older servers have no such cast, and get the same number as a double.
        Value::Single(number) => {
            let open = "/*!80017 cast( */ /*M!100405 cast( */";
            let close = "/*!80017 as float) */ /*M!100405 as float) */";
            format!("{open} ({:e}) {close}", f64::from(*number))
        }
        Value::Text(text) => format!("_utf8mb4 x'{}'", HEXLOWER.encode(text.as_bytes())),
        Value::Bytes(bytes) => format!("_binary x'{}'", HEXLOWER.encode(bytes)),
        Value::Date(date) => format!("date '{date}'"),
        Value::Time(time) => format!("time '{time}'"),
        Value::DateTime(time) => {
            // The driver does not report a column's precision, so the shortest of the usual ones is used.
            let fraction = format!(".{:06}", time.microsecond());
            let fraction = fraction.trim_end_matches("000").trim_end_matches('.');
            let (hour, minute, second) = time.as_hms();
            format!(
                "timestamp '{} {hour:02}:{minute:02}:{second:02}{fraction}'",
                time.date()
            )
        }
    };

    format!(" {sql} ")
}
