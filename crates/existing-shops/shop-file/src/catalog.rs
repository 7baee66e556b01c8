//! Definitions of the shop's tables, as a driver reports them.

use std::collections::HashMap;
use std::fmt;

use crate::syntax::Syntax;

/// Tables by the name that the file uses. A table whose definition cannot be read is missing.
pub type Catalog = HashMap<TableName, Table>;

/// Name of a table or view.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TableName {
    /// Qualifier of the name: a database in MySQL, a schema in PostgreSQL.
    pub database: Option<String>,
    /// Name without quotes.
    pub table: String,
}

/// Definition of a table or view.
#[derive(Debug, Clone, Default)]
pub struct Table {
    /// True for a view, and if the user cannot read the whole definition.
    pub may_be_view: bool,
    /// Presence of triggers.
    pub triggers: Triggers,
    /// Columns in their declared order.
    pub columns: Vec<Column>,
    /// Indexes, including the primary key.
    pub indexes: Vec<Index>,
    /// True if a foreign key changes this table when a parent row is deleted.
    pub cascades_deletes: bool,
    /// True if a foreign key changes this table when a parent key is updated.
    pub cascades_updates: bool,
}

/// Presence of triggers on a table.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Triggers {
    /// The user may list the triggers, and there are none.
    Absent,
    /// The table has a trigger.
    Present,
    /// The table has a trigger that runs at the commit.
    Deferred,
    /// The user lacks the privilege to list them.
    #[default]
    Hidden,
}

/// Definition of a column.
#[derive(Debug, Clone, Default)]
pub struct Column {
    /// Name as declared.
    pub name: String,
    /// Type without length or attributes, such as `varchar`.
    pub type_name: String,
    /// Rules of equality, for integers, strings and UUIDs.
    pub key_type: Option<KeyType>,
    /// True if the server fills this column of new rows with an ascending number or a UUID.
    pub is_generated_id: bool,
    /// True if any update of the row may change it: a generated column, or an automatic timestamp.
    pub is_derived: bool,
}

/// Rules by which a column compares values.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum KeyType {
    /// Exact comparison of integers.
    Integer,
    /// Comparison of strings in this collation.
    Text(String),
    /// Comparison of UUIDs.
    Uuid,
}

/// Definition of an index.
#[derive(Debug, Clone, Default)]
pub struct Index {
    /// True for the primary key.
    pub is_primary: bool,
    /// True for the primary key and other unique indexes.
    pub is_unique: bool,
    /// Names of the columns in lower case. Empty if the index contains an expression.
    pub columns: Vec<String>,
}

impl TableName {
    /// Returns a name without a database or schema.
    pub fn unqualified(table: &str) -> Self {
        Self {
            database: None,
            table: table.to_owned(),
        }
    }

    /// Returns the name as SQL.
    pub fn quoted(&self, syntax: Syntax) -> String {
        let table = syntax.quoted(&self.table);

        match &self.database {
            Some(database) => format!("{}.{table}", syntax.quoted(database)),
            None => table,
        }
    }

    /// Returns the name with this database, unless it has one.
    #[must_use]
    pub fn within(&self, database: &str) -> Self {
        Self {
            database: Some(self.database.as_deref().unwrap_or(database).to_owned()),
            table: self.table.clone(),
        }
    }
}

impl fmt::Display for TableName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.database {
            Some(database) => write!(f, "{database}.{}", self.table),
            None => f.write_str(&self.table),
        }
    }
}

impl Table {
    /// Returns a column by its name in lower case.
    pub fn column(&self, name: &str) -> Option<&Column> {
        self.columns.iter().find(|column| column.name.to_lowercase() == name)
    }

    /// Returns the declared spelling of a column, whose name is given in lower case.
    pub fn spelling<'a>(&'a self, name: &'a str) -> &'a str {
        self.column(name).map_or(name, |column| &column.name)
    }

    /// Returns the columns of the primary key, or none if there is no such key.
    pub fn primary_key(&self) -> &[String] {
        self.indexes
            .iter()
            .find(|index| index.is_primary)
            .map_or(&[], |index| &index.columns)
    }

    /// Returns true if this column is an integer and the whole primary key.
    pub(crate) fn is_integer_key(&self, name: &str) -> bool {
        self.primary_key() == [name] && self.key_type(name) == Some(&KeyType::Integer)
    }

    pub(crate) fn key_type(&self, name: &str) -> Option<&KeyType> {
        self.column(name)?.key_type.as_ref()
    }
}
