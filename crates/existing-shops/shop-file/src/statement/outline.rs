//! Facts about a statement that `parser.rs` extracts from its syntax tree. Names of columns, parameters and functions
//! are in lower case.

use std::collections::HashMap;

use crate::catalog::{Catalog, TableName};
use crate::syntax::FunctionKind;

/// Summary of a parsed statement.
#[derive(Debug, Clone, Default)]
pub(crate) struct Outline {
    pub(crate) action: Action,
    /// Tables, including those of subqueries.
    pub(crate) tables: Vec<TableUse>,
    /// Columns that an `update` sets.
    pub(crate) assigned: Vec<ColumnRef>,
    /// Constants among the values of those columns.
    pub(crate) constants: Vec<Constant>,
    /// Aliases of the changed tables, if the statement lists them apart from the tables that it joins.
    pub(crate) targets: Vec<String>,
    /// SQL of the values of an `insert`, by row and column.
    pub(crate) inserted: Vec<HashMap<String, String>>,
    /// Comparisons with a parameter that every row of the outermost `where` must meet.
    pub(crate) filters: Vec<Filter>,
    /// Columns by which rows are looked up or joined.
    pub(crate) lookups: Vec<Lookup>,
    /// Leading result columns by name, with the table column that each returns unchanged.
    pub(crate) outputs: Vec<(String, Option<ColumnRef>)>,
    /// Plain columns of the outermost `group by`, if there is one.
    pub(crate) group_by: Option<Vec<ColumnRef>>,
    /// Called functions, by name.
    pub(crate) calls: Vec<(String, FunctionKind)>,
    /// True if columns are read without being named, by `*`, a whole row or a natural join.
    pub(crate) reads_all_columns: bool,
    /// True if a limit, window, rollup or `distinct on` makes a result row depend on other rows.
    pub(crate) depends_on_row_set: bool,
    /// True for an `update` of one table, without modifiers, hints, `order by` or `limit`.
    pub(crate) is_plain_update: bool,
}

/// Effect of a statement.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Action {
    /// `select`.
    #[default]
    Select,
    /// `update`.
    Update,
    /// `delete`.
    Delete,
    /// `insert` that only adds rows.
    Insert,
    /// `insert … on duplicate key update`, or `on conflict do update`.
    Upsert,
    /// `replace`.
    Replace,
}

/// Occurrence of a table in a statement.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TableUse {
    /// Name of the table.
    pub name: TableName,
    /// Name by which the rest of the statement refers to it.
    pub alias: String,
    /// False within a subquery, and for the source of an `insert`.
    pub is_outermost: bool,
}

/// Constant that an `update` assigns to a column.
#[derive(Debug, Clone)]
pub(crate) struct Constant {
    /// Name of the column in lower case.
    pub(crate) column: String,
    /// Value without quotes. `None` means null.
    pub(crate) text: Option<String>,
    /// SQL that is true if the column has this value.
    pub(crate) condition: String,
}

/// Column as a statement names it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ColumnRef {
    pub(crate) alias: Option<String>,
    pub(crate) name: String,
}

/// Condition `column = :parameter` or `column in (:parameter)`.
#[derive(Debug, Clone)]
pub(crate) struct Filter {
    pub(crate) column: ColumnRef,
    pub(crate) parameter: String,
}

/// Comparison by which rows may be found.
#[derive(Debug, Clone)]
pub(crate) struct Lookup {
    pub(crate) column: ColumnRef,
    pub(crate) by: LookupValue,
}

/// Value with which a column is compared.
#[derive(Debug, Clone)]
pub(crate) enum LookupValue {
    Parameter,
    Subquery,
    Column(ColumnRef),
}

impl TableUse {
    /// Returns false if the column certainly belongs to another table.
    pub(crate) fn may_have(&self, column: &ColumnRef, catalog: &Catalog) -> bool {
        if let Some(alias) = &column.alias
            && *alias != self.alias.to_lowercase()
        {
            return false;
        }

        catalog
            .get(&self.name)
            .is_none_or(|table| table.column(&column.name).is_some())
    }
}

impl Outline {
    /// Returns the table of a column in the outermost clauses, if there is exactly one candidate.
    pub(crate) fn table_of(&self, column: &ColumnRef, catalog: &Catalog) -> Option<&TableUse> {
        let mut candidates = self
            .tables
            .iter()
            .filter(|table| table.is_outermost && table.may_have(column, catalog));

        match (candidates.next(), candidates.next()) {
            (Some(only), None) => Some(only),
            _ => None,
        }
    }

    /// Returns the table column that the result has under this name.
    pub(crate) fn output(&self, name: &str) -> Option<&ColumnRef> {
        let (_, column) = self.outputs.iter().find(|(output, _)| output == name)?;
        column.as_ref()
    }

    /// Returns true if the statement may change rows of this table.
    pub(crate) fn changes(&self, table: &TableUse, catalog: &Catalog) -> bool {
        let is_joined = self.tables.iter().filter(|table| table.is_outermost).count() > 1;
        let is_target = match self.action {
            Action::Select => false,
            _ if is_joined && !self.targets.is_empty() => self.targets.contains(&table.alias.to_lowercase()),
            Action::Update if is_joined => self.assigned.iter().any(|column| table.may_have(column, catalog)),
            _ => true,
        };

        table.is_outermost && is_target
    }
}
