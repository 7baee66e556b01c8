//! SQL text with values. They stay separate until a driver binds or escapes the values.

use crate::value::Value;

/// Statement that is ready to run.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Query {
    sql: String,
    /// Values, each with its byte offset in `sql`.
    arguments: Vec<(usize, Value)>,
    rows_kept: Option<usize>,
}

impl Query {
    /// Starts a query with this SQL.
    pub fn new(text: &str) -> Self {
        Self {
            sql: text.to_owned(),
            ..Self::default()
        }
    }

    /// Appends SQL from the file or from Overdue. Data must go through [`Self::value`].
    pub fn text(&mut self, text: &str) -> &mut Self {
        self.sql.push_str(text);
        self
    }

    /// Inserts SQL at the start.
    pub fn prepend(&mut self, text: &str) -> &mut Self {
        self.sql.insert_str(0, text);
        for (offset, _) in &mut self.arguments {
            *offset += text.len();
        }

        self
    }

    /// Appends a value.
    pub fn value(&mut self, value: &Value) -> &mut Self {
        self.arguments.push((self.sql.len(), value.clone()));
        self
    }

    /// Appends values, separated by commas.
    pub fn values(&mut self, values: &[Value]) -> &mut Self {
        for (position, value) in values.iter().enumerate() {
            if position > 0 {
                self.text(", ");
            }

            self.value(value);
        }

        self
    }

    /// Appends a string value.
    pub fn string(&mut self, value: &str) -> &mut Self {
        self.values(&[Value::Text(value.to_owned())])
    }

    /// Makes the driver discard the rows of the result after the first `count`.
    pub fn keep_rows(&mut self, count: usize) -> &mut Self {
        self.rows_kept = Some(count);
        self
    }

    /// Returns the number of rows that a driver keeps at most.
    pub fn rows_kept(&self) -> usize {
        self.rows_kept.unwrap_or(usize::MAX)
    }

    /// Returns the values in the order of the text.
    pub fn arguments(&self) -> impl Iterator<Item = &Value> {
        self.arguments.iter().map(|(_, value)| value)
    }

    /// Returns the SQL with a placeholder or literal for each value.
    pub fn render(&self, mut sql_of: impl FnMut(&Value) -> String) -> String {
        let mut text = String::with_capacity(2 * self.sql.len());
        let mut position = 0;

        for (offset, value) in &self.arguments {
            text.push_str(&self.sql[position..*offset]);
            text.push_str(&sql_of(value));
            position = *offset;
        }

        text + &self.sql[position..]
    }
}
