//! Updates of one row that can be sent for many rows: `where id = :sku` becomes `where id in (…)`.

use std::ops::Range;

use sqlparser::tokenizer::Token as Kind;

use super::query::Query;
use super::tokens::find_keyword;
use super::{Parameters, Statement};
use crate::catalog::Catalog;
use crate::value::Value;

/// Plain `update` that selects its row by an integer primary key, and reads no other row. A key matches one row at
/// most, so the number of matched rows shows whether one is missing.
#[derive(Debug, Clone)]
pub struct KeyedUpdate {
    statement: Statement,
    /// Parameter with the key, in lower case. The statement uses it nowhere else.
    pub key: String,
    /// Byte offset of `set`.
    set: usize,
    /// Bytes of `= :key`.
    comparison: Range<usize>,
}

impl KeyedUpdate {
    /// Returns `None` unless the statement certainly has this form.
    pub(crate) fn of(statement: &Statement, catalog: &Catalog) -> Option<Self> {
        let outline = statement.outline.as_ref().filter(|outline| outline.is_plain_update)?;
        let [table] = &outline.tables[..] else { return None };
        let table = catalog.get(&table.name)?;

        let key = &outline
            .filters
            .iter()
            .find(|filter| table.is_integer_key(&filter.column.name))?
            .parameter;

        // The key must occur exactly once, as `= :key`.
        let is_key = |name: &str| name.to_lowercase() == *key;
        let uses: Vec<_> = statement
            .tokens
            .windows(2)
            .filter(|pair| pair[1].parameter().is_some_and(is_key))
            .collect();
        let [[equals, parameter]] = uses[..] else { return None };
        if equals.kind != Kind::Eq {
            return None;
        }

        let set = find_keyword(&statement.tokens, &["set"])?;

        Some(Self {
            statement: statement.clone(),
            key: key.clone(),
            set: statement.tokens[set].bytes.start,
            comparison: equals.bytes.start..parameter.bytes.end,
        })
    }

    /// Returns the names of the parameters other than the key.
    pub fn other_parameters(&self) -> impl Iterator<Item = &str> {
        self.statement
            .parameters()
            .filter(|name| name.to_lowercase() != self.key)
    }

    /// Returns the statement for these keys, with `hint` after the table, or `None` if a parameter has no value.
    pub fn query(&self, keys: &[Value], hint: &str, parameters: Parameters<'_>) -> Option<Query> {
        let statement = &self.statement;
        let verb_and_table = &statement.text[..self.set];
        let before_comparison = self.set..self.comparison.start;
        let after_comparison = self.comparison.end..statement.text.len();

        let mut query = Query::new(&format!("{verb_and_table} {hint} "));
        statement.append(before_comparison, parameters, &mut query).ok()?;
        query.text("in (").values(keys).text(")");
        statement.append(after_comparison, parameters, &mut query).ok()?;

        Some(query)
    }
}
