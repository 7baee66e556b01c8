//! Converts values from and to text, so that a parameter behaves like the column that it came from.

use std::sync::Arc;

use connector_sql::ColumnKind;
use shop_file::Value;

/// Type of a result column.
pub(crate) struct Type {
    /// Name as SQL, without a length.
    pub(crate) name: Arc<str>,
    /// True for string types, including those of extensions.
    pub(crate) is_string: bool,
}

impl Type {
    pub(crate) fn kind(&self) -> ColumnKind {
        match &*self.name {
            "smallint" | "integer" | "bigint" => ColumnKind::Integer,
            "timestamp without time zone" | "date" => ColumnKind::LocalTime,
            "timestamp with time zone" => ColumnKind::Instant,
            "uuid" => ColumnKind::Uuid,
            _ if self.is_string => ColumnKind::Text,
            _ => ColumnKind::Other,
        }
    }

    /// Interprets a value as the server has printed it.
    pub(crate) fn read(&self, text: &str) -> Value {
        let value = match &*self.name {
            "boolean" => Some(Value::Int((text == "t").into())),
            "smallint" | "integer" | "bigint" | "numeric" => match text.parse() {
                Ok(number) => Some(Value::Int(number)),
                Err(_) => Some(Value::Decimal(text.to_owned())),
            },
            "real" => text.parse().ok().map(Value::Single),
            "double precision" => text.parse().ok().map(Value::Float),
            "bpchar" => Some(Value::Text(text.trim_end_matches(' ').to_owned())),
            _ => None,
        };

        self.attach_to(value.unwrap_or_else(|| Value::Text(text.to_owned())))
    }

    /// Adds the type to a value. Strings get none, so that they also fit enum, UUID and JSON columns.
    pub(crate) fn attach_to(&self, value: Value) -> Value {
        if self.is_string {
            value
        } else {
            Value::Typed(Box::new(value), Arc::clone(&self.name))
        }
    }
}

/// Returns a value as SQL, between spaces.
pub(crate) fn literal(value: &Value) -> String {
    let sql = match value {
        Value::Null => "null".to_owned(),
        Value::Int(_) | Value::Unsigned(_) => value.to_string(),
        Value::Typed(value, type_name) if **value == Value::Null => format!("null::{type_name}"),
        Value::Typed(value, type_name) => format!("{}::{type_name}", string(&value.to_string())),
        _ => string(&value.to_string()),
    };

    format!(" ({sql}) ")
}

/// Returns a string literal whose meaning depends on no setting. The server rejects an escaped null character, whereas
/// a raw one would end the statement.
pub(crate) fn string(text: &str) -> String {
    let escaped = text.replace('\\', "\\\\").replace('\'', "''").replace('\0', "\\000");
    format!("E'{escaped}'")
}
