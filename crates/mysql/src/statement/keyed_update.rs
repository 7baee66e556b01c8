//! Updates of one row that can be written for many rows: `where id = :sku` becomes `where id in (…)`.

use std::ops::Range;

use super::tokens::TokenKind;
use super::{Query, Statement, TableUse, Token};
use crate::value::Value;

/// Statement of the form `update table set … where column = :parameter [and …]` whose effect on a row depends on no
/// other row.
#[derive(Debug, Clone)]
pub(crate) struct KeyedUpdate {
    statement: Statement,
    pub(crate) table: TableUse,
    /// Column that chooses the row.
    pub(crate) column: String,
    /// Parameter with the value of that column. The statement uses it nowhere else.
    pub(crate) parameter: String,
    /// Position of `set`, in bytes.
    set: usize,
    /// Bytes of `= :parameter`.
    comparison: Range<usize>,
}

impl KeyedUpdate {
    /// Returns `None` unless the statement certainly has this form.
    pub(crate) fn of(statement: &Statement) -> Option<Self> {
        let (set, condition) = (statement.keyword("set")?, statement.keyword("where")?);
        let [table] = <[TableUse; 1]>::try_from(statement.tables()).ok()?;
        let (column, equals, value, rest) = match &statement.tokens[condition + 1..] {
            [_, dot, column, equals, value, rest @ ..] if dot.is_symbol('.') => (column, equals, value, rest),
            [column, equals, value, rest @ ..] => (column, equals, value, rest),
            _ => return None,
        };
        let (column, TokenKind::Parameter(parameter)) = (column.name()?, &value.kind) else { return None };
        let is_keyed = statement.verb() == "update"
            && set < condition
            && equals.is_symbol('=')
            && only_narrows(rest)
            && statement.is_per_row()
            && statement.parameters().filter(|name| name.to_lowercase() == parameter.to_lowercase()).count() == 1
            && !statement.assigned_columns().any(|name| name.to_lowercase() == column.to_lowercase());
        is_keyed.then(|| Self {
            statement: statement.clone(),
            table,
            column: column.to_owned(),
            parameter: parameter.clone(),
            set: statement.tokens[set].start,
            comparison: equals.start..value.end,
        })
    }

    /// Returns the names of the parameters beside the key.
    pub(crate) fn other_parameters(&self) -> impl Iterator<Item = &str> {
        self.statement.parameters().filter(|name| *name != self.parameter)
    }

    /// Returns the statement for the rows with these primary keys, or `None` if another parameter has no value.
    pub(crate) fn query<'v>(&self, keys: &[Value], values: impl Fn(&str) -> Option<&'v [Value]>) -> Option<Query> {
        let Self { statement, set, comparison, .. } = self;
        let mut query = Query::new(&statement.text[..*set]);
        // The index is forced because, for many keys, the server might read the whole table and lock other rows.
        query.text(" force index (primary) ");
        statement.add_part(*set..comparison.start, &mut query, &values).ok()?;
        query.text(" in (").values(keys).text(")");
        statement.add_part(comparison.end..statement.text.len(), &mut query, &values).ok()?;
        Some(query)
    }
}

/// Returns true if `rest`, the tokens after `column = :parameter`, can only exclude rows: it is empty, or begins with
/// `and` and has no `or` outside of parentheses.
fn only_narrows(rest: &[Token]) -> bool {
    let widens = |token: &Token| token.depth == 0 && (token.is_among(&["or", "xor"]) || token.is_symbol('|'));
    rest.first().is_none_or(|token| token.is_word("and")) && !rest.iter().any(widens)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn for_two_rows(text: &str) -> Option<String> {
        let update = KeyedUpdate::of(&Statement::parse(text, 1).unwrap())?;
        let query = update.query(&[Value::Int(1), Value::Int(2)], |_| Some(&[Value::Int(3)])).unwrap();
        Some(query.sql.split_whitespace().collect::<Vec<_>>().join(" "))
    }

    #[test]
    fn a_list_of_keys_replaces_the_key() {
        assert_eq!(
            for_two_rows("update s set n = n - :q, at = now() where id = :sku and (n >= :q or n < 0)").unwrap(),
            "update s force index (primary) set n = n - ?, at = now() where id in (?, ?) and (n >= ? or n < 0)"
        );
        assert_eq!(
            for_two_rows("UPDATE shop.`order` AS o SET o.n=0 WHERE o.`id`=:Sku").unwrap(),
            "UPDATE shop.`order` AS o force index (primary) SET o.n=0 WHERE o.`id` in (?, ?)"
        );
    }

    #[test]
    fn statements_that_could_mean_something_else_for_several_rows_stay_as_they_are() {
        for text in [
            "update s set n = 1 where id = :sku limit 1",
            "update s set n = 1 where id = :sku and n = 0 limit 1",
            "update s set n = 1 where id = :sku /*! limit 1 */",
            "update s set n = 1 where id = :sku + 1",
            "update s set n = 1 where id > :sku",
            "update s set n = 1 where id = :sku and n = 0 or id = 1",
            "update s set n = 1 where id = :sku and n = 0 || id = 1",
            "update s set n = 1 where not id = :sku",
            "update s set n = :SKU where id = :sku",
            "update s set ID = id + 1 where id = :sku",
            "update s set id := id + 1 where id = :sku",
            "update s set n = next_number() where id = :sku",
            "update s set n = @n where id = :sku",
            "update s set n = (select max(n) from s) where id = :sku",
            "update s join p on p.id = s.p set p.n = p.n + 1 where s.id = :sku",
            "update s use index (other) set n = 1 where id = :sku",
            "update ignore s set n = 1 where id = :sku",
            "update s where id = :sku and n set n = 1",
            "update s set n = 1",
            "delete from s where id = :sku",
        ] {
            assert_eq!(for_two_rows(text), None, "{text}");
        }
    }
}
