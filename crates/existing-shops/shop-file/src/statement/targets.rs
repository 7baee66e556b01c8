//! Tables and rows that a statement reads or changes, for grants, locks, previews and index advice.

use std::collections::{BTreeSet, HashMap};
use std::ops::Range;

use sqlparser::tokenizer::Token as Kind;

use super::outline::{Action, TableUse};
use super::query::Query;
use super::tokens::{find_keyword, modifiers};
use super::{Parameters, Statement};
use crate::catalog::{Catalog, Column, Index, Table, TableName};
use crate::syntax::{FunctionKind, Syntax};

/// Token ranges of the clauses that select the rows of an `update` or `delete`.
struct RowSelection {
    /// Table lists. PostgreSQL has a second one in `update … from` and `delete … using`.
    table_lists: Vec<Range<usize>>,
    /// `where`, `order by` and `limit`.
    condition: Range<usize>,
}

impl Statement {
    /// Returns the tables that the statement names. There are none if the parser does not understand it.
    pub fn tables(&self) -> &[TableUse] {
        self.outline.as_ref().map_or(&[], |outline| &outline.tables)
    }

    /// Returns the tables that the statement may change. The catalog resolves the unqualified columns of a join.
    pub fn changed_tables(&self, catalog: &Catalog) -> Vec<&TableUse> {
        let Some(outline) = &self.outline else {
            return Vec::new();
        };

        outline
            .tables
            .iter()
            .filter(|table| outline.changes(table, catalog))
            .collect()
    }

    /// Returns the names of the changed tables. In SQL that the parser does not understand, any word may be one.
    pub fn possibly_changed_tables(&self, catalog: &Catalog) -> BTreeSet<TableName> {
        if self.outline.is_none() {
            return self.names().map(TableName::unqualified).collect();
        }

        self.changed_tables(catalog)
            .into_iter()
            .map(|table| table.name.clone())
            .collect()
    }

    /// Returns a query for these columns of the rows that an `update` or `delete` matches. Returns `None` for other
    /// statements, and if evaluating the condition once more could have side effects.
    pub fn select_matched(&self, columns: &str, parameters: Parameters<'_>) -> Option<Query> {
        let RowSelection { table_lists, condition } = self.row_selection()?;
        let mut query = Query::new(&format!("select {columns} from "));

        for (position, tables) in table_lists.into_iter().enumerate() {
            if position > 0 {
                query.text(", ");
            }

            self.copy_clause(tables, parameters, &mut query)?;
        }

        self.copy_clause(condition, parameters, &mut query)?;
        Some(query)
    }

    /// Appends a range of tokens to a query. Returns `None` if they may have side effects, or a parameter is missing.
    fn copy_clause(&self, clause: Range<usize>, parameters: Parameters<'_>, query: &mut Query) -> Option<()> {
        if self.may_have_side_effects(clause.clone()) {
            return None;
        }

        let bytes = self.byte_offset(clause.start)..self.byte_offset(clause.end);
        self.append(bytes, parameters, query).ok()
    }

    fn byte_offset(&self, position: usize) -> usize {
        self.tokens
            .get(position)
            .map_or(self.text.len(), |token| token.bytes.start)
    }

    /// Returns a query for these columns of the rows that share a unique key with the values of an `insert`. Returns
    /// `None` unless the statement lists the values of such a key.
    pub fn select_inserted(&self, columns: &str, table: &Table, parameters: Parameters<'_>) -> Option<Query> {
        let outline = self.outline.as_ref()?;
        let mut conditions = Vec::new();
        for row in &outline.inserted {
            for index in &table.indexes {
                if index.is_unique && !index.columns.is_empty() {
                    conditions.extend(self.key_condition(table, index, row));
                }
            }
        }

        // The values may contain parameters, so the query is parsed like a statement of the file.
        let target = outline.tables.first()?;
        let name = target.name.quoted(self.syntax);
        let alias = self.syntax.quoted(&target.alias);
        let select = format!("select 1 from {name} as {alias} where {}", conditions.join(" or "));
        let select = Self::parse(&select, self.line, self.syntax).ok()?;

        let is_repeatable = !select.mentions("default") && !select.may_have_side_effects(0..select.tokens.len());
        if conditions.is_empty() || !is_repeatable {
            return None;
        }

        let from_and_where = "select 1".len()..select.text.len();
        let mut query = Query::new(&format!("select {columns}"));
        select.append(from_and_where, parameters, &mut query).ok()?;

        Some(query)
    }

    /// Returns the condition that finds an inserted row by this index, if the row has all of its columns.
    fn key_condition(&self, table: &Table, index: &Index, row: &HashMap<String, String>) -> Option<String> {
        let mut comparisons = Vec::new();
        for column in &index.columns {
            comparisons.push(self.equals(table.column(column)?, row.get(column)?));
        }

        Some(comparisons.join(" and "))
    }

    /// Returns the condition that a column has an inserted value. PostgreSQL converts more types in an `insert` than in
    /// a comparison.
    fn equals(&self, column: &Column, value: &str) -> String {
        let name = self.syntax.quoted(&column.name);
        match self.syntax {
            Syntax::MySql => format!("{name} = ({value})"),
            Syntax::Postgres => format!("{name} = cast({value} as {})", column.type_name),
        }
    }

    /// Returns true if a `returning` clause may be appended, to read the rows that the statement adds.
    pub fn can_return_new_rows(&self) -> bool {
        self.syntax == Syntax::Postgres && self.action() == Some(Action::Insert) && !self.mentions("returning")
    }

    /// Locates the table lists and the condition of an `update` or `delete`. Returns `None` for other statements.
    fn row_selection(&self) -> Option<RowSelection> {
        let tokens = &self.tokens;
        let condition = find_keyword(tokens, &["where", "order", "limit", "returning"]).unwrap_or(tokens.len());
        let end = find_keyword(tokens, &["returning"]).unwrap_or(tokens.len());
        let from = find_keyword(tokens, &["from"]);

        // After a `join`, `using` introduces columns instead of a table list.
        let using = find_keyword(tokens, &["using", "join"]).filter(|at| tokens[*at].is_among(&["using"]));

        let mut table_lists = Vec::new();
        match (self.action()?, self.syntax) {
            // update TABLES set … [from TABLES]
            (Action::Update, _) => {
                let set = find_keyword(tokens, &["set"])?;
                table_lists.push(modifiers(tokens).end..set);
                table_lists.extend(from.map(|from| from + 1..condition));
            }
            // delete … from TABLES, or: delete from … using TABLES
            (Action::Delete, Syntax::MySql) => table_lists.push(using.or(from)? + 1..condition),
            // delete from TABLE [using TABLES]
            (Action::Delete, Syntax::Postgres) => {
                table_lists.push(from? + 1..using.unwrap_or(condition));
                table_lists.extend(using.map(|using| using + 1..condition));
            }
            _ => return None,
        }

        if table_lists.iter().any(|list| list.is_empty() || list.end > condition) {
            return None;
        }

        Some(RowSelection {
            table_lists,
            condition: condition..end,
        })
    }

    /// Returns true if these tokens assign a variable or call an unknown function.
    fn may_have_side_effects(&self, range: Range<usize>) -> bool {
        let Some(outline) = &self.outline else { return true };
        let is_unknown = |name: &str| {
            let mut unknown = outline.calls.iter().filter(|(_, kind)| *kind == FunctionKind::Unknown);
            unknown.any(|(call, _)| call.trim_end_matches(['`', '"']).ends_with(&name.to_lowercase()))
        };

        self.tokens[range].windows(2).any(|pair| match pair[1].kind {
            Kind::Assignment => true,
            Kind::LParen => pair[0].name().is_some_and(is_unknown),
            _ => false,
        })
    }
}
