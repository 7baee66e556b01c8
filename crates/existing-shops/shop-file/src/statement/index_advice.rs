//! Chooses the column whose index would keep a statement from reading a whole table.

use super::Statement;
use super::outline::{ColumnRef, Lookup, LookupValue, Outline, TableUse};
use crate::catalog::{Catalog, Column};

/// Ways in which a comparison leads to the rows of a table, the most selective first. The *start* is a table whose rows
/// a parameter selects.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Route {
    Parameter,
    JoinWithParameter,
    Subquery,
    JoinWithKeyOfStart,
    JoinWithStart,
    OtherJoin,
}

impl Statement {
    /// Returns the column by which the statement searches this table, unless an index starts with it or the choice is
    /// unclear. Further conditions, such as on a version or tenant, may match every row, so they get no index.
    pub fn unindexed_column<'a>(&self, table: &TableUse, catalog: &'a Catalog) -> Option<&'a Column> {
        let outline = self.outline.as_ref()?;
        let lookups = outline
            .lookups
            .iter()
            .filter(|lookup| table.may_have(&lookup.column, catalog));
        let best = lookups.clone().map(|lookup| outline.route(lookup, catalog)).min()?;

        let mut candidates: Vec<&ColumnRef> = lookups
            .filter(|lookup| outline.route(lookup, catalog) == best)
            .map(|lookup| &lookup.column)
            .collect();
        candidates.dedup_by_key(|column| &column.name);

        let is_ambiguous = candidates.len() > 1 && best != Route::Parameter;
        if is_ambiguous || candidates.iter().any(|column| is_indexed(table, column, catalog)) {
            return None;
        }

        catalog.get(&table.name)?.column(&candidates.first()?.name)
    }
}

impl Outline {
    fn route(&self, lookup: &Lookup, catalog: &Catalog) -> Route {
        let other = match &lookup.by {
            LookupValue::Parameter => return Route::Parameter,
            LookupValue::Subquery => return Route::Subquery,
            LookupValue::Column(other) => other,
        };

        let parameters = self
            .lookups
            .iter()
            .filter(|lookup| matches!(lookup.by, LookupValue::Parameter));
        let routes = parameters.filter_map(|Lookup { column, .. }| {
            let has_both = |table: &&TableUse| table.may_have(column, catalog) && table.may_have(other, catalog);
            let start = self.tables.iter().find(has_both)?;

            Some(if column.name == other.name {
                Route::JoinWithParameter
            } else if is_indexed(start, other, catalog) {
                Route::JoinWithKeyOfStart
            } else {
                Route::JoinWithStart
            })
        });

        routes.min().unwrap_or(Route::OtherJoin)
    }
}

fn is_indexed(table: &TableUse, column: &ColumnRef, catalog: &Catalog) -> bool {
    let mut indexes = catalog.get(&table.name).into_iter().flat_map(|table| &table.indexes);
    indexes.any(|index| index.columns.first() == Some(&column.name))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Index, Syntax, Table, TableName};

    fn advice(condition: &str, indexed: &str) -> Option<String> {
        let column = |name: &str| Column {
            name: name.to_owned(),
            ..Column::default()
        };
        let table = |indexed: &str| Table {
            columns: ["id", "order_id", "number", "version", "tenant"].map(column).into(),
            indexes: vec![Index {
                columns: vec![indexed.to_owned()],
                ..Index::default()
            }],
            ..Table::default()
        };
        let catalog = Catalog::from([
            (TableName::unqualified("items"), table(indexed)),
            (TableName::unqualified("orders"), table("number")),
        ]);

        let sql = format!("select 1 from items l join orders o on o.version = l.version and {condition}");
        let statement = Statement::parse(&sql, 1, Syntax::Postgres).unwrap();
        let column = statement.unindexed_column(&statement.tables()[0], &catalog);
        column.map(|column| column.name.clone())
    }

    #[test]
    fn only_the_column_that_leads_to_the_order_is_proposed() {
        for (condition, column) in [
            ("o.id = l.order_id where l.order_id in (:orders)", "order_id"),
            ("o.id = l.order_id where o.id in (:orders)", "order_id"),
            ("o.number = l.number where o.id in (:orders)", "number"),
        ] {
            assert_eq!(advice(condition, "id").as_deref(), Some(column), "{condition}");
            assert_eq!(advice(condition, column), None, "{condition}");
        }

        assert_eq!(advice("o.tenant = l.tenant where o.id in (:orders)", "id"), None);
    }
}
