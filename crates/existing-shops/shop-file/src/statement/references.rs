//! Finds the tables, columns and functions to which a syntax tree refers, at any depth.

use std::ops::ControlFlow;

use sqlparser::ast::{
    BinaryOperator, Distinct, Expr, FunctionArguments, Ident, InTarget, ObjectName, Query, Select, SelectItem,
    Statement as Tree, TableFactor, Value, Visit as _, Visitor,
};
use sqlparser::tokenizer::Location;

use super::outline::{Action, ColumnRef, Filter, Lookup, LookupValue, Outline, TableUse};
use crate::catalog::TableName;
use crate::syntax::Syntax;

/// Adds the references to the outline. Returns `None` for constructs that an outline cannot describe.
pub(super) fn collect_references(tree: &Tree, outline: &mut Outline, syntax: Syntax) -> Option<()> {
    let mut collector = Collector {
        outline,
        syntax,
        scopes: Vec::new(),
        bare_names: Vec::new(),
    };

    tree.visit(&mut collector).continue_value()?;

    // In PostgreSQL, the name of a table means its whole row, as in `to_jsonb(stock)`.
    let Collector { bare_names, .. } = collector;
    let names_table = outline.tables.iter().any(|table| bare_names.contains(&table.alias));
    outline.reads_all_columns |= syntax == Syntax::Postgres && names_table;
    Some(())
}

/// Visitor that fills in an outline. It breaks at syntax that an outline cannot describe.
struct Collector<'a> {
    outline: &'a mut Outline,
    syntax: Syntax,
    /// Unqualified names in expressions.
    bare_names: Vec<String>,
    /// Common table expressions of each enclosing query.
    scopes: Vec<Vec<CommonTable>>,
}

/// Name from a `with` clause, which hides a real table from the given position on.
struct CommonTable {
    name: String,
    visible_from: Location,
}

impl Visitor for Collector<'_> {
    type Break = ();

    /// Stops at `with … update`, which the tree shows as a query.
    fn pre_visit_statement(&mut self, _: &Tree) -> ControlFlow<()> {
        if self.scopes.is_empty() {
            ControlFlow::Continue(())
        } else {
            ControlFlow::Break(())
        }
    }

    fn pre_visit_query(&mut self, query: &Query) -> ControlFlow<()> {
        self.outline.depends_on_row_set |= query.limit_clause.is_some() || query.fetch.is_some();

        let mut scope = Vec::new();
        if let Some(with) = &query.with {
            for table in &with.cte_tables {
                // Only a recursive expression is visible within its own definition.
                let span = if with.recursive {
                    table.alias.name.span
                } else {
                    table.closing_paren_token.0.span
                };

                scope.push(CommonTable {
                    name: table.alias.name.value.clone(),
                    visible_from: span.start,
                });
            }
        }

        self.scopes.push(scope);
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, _: &Query) -> ControlFlow<()> {
        self.scopes.pop();
        ControlFlow::Continue(())
    }

    fn pre_visit_select(&mut self, select: &Select) -> ControlFlow<()> {
        let is_wildcard = |item| matches!(item, &SelectItem::Wildcard(_) | &SelectItem::QualifiedWildcard(..));
        self.outline.reads_all_columns |= select.projection.iter().any(is_wildcard);
        self.outline.depends_on_row_set |= matches!(select.distinct, Some(Distinct::On(_)));
        ControlFlow::Continue(())
    }

    fn pre_visit_table_factor(&mut self, factor: &TableFactor) -> ControlFlow<()> {
        match factor {
            TableFactor::Table { name, .. } if self.is_virtual(name) => {}
            TableFactor::Table {
                name,
                alias,
                args: None,
                ..
            } => {
                let Some(mut table) = table_use(name) else {
                    return ControlFlow::Break(());
                };
                if let Some(alias) = alias {
                    table.alias.clone_from(&alias.name.value);
                    // A column list after the alias renames the columns, so their names do not show which are read.
                    self.outline.reads_all_columns |= !alias.columns.is_empty();
                }

                table.is_outermost = self.is_outermost();
                self.outline.tables.push(table);
            }
            TableFactor::Table { name, .. } | TableFactor::Function { name, .. } => {
                let has_arguments = true;
                self.add_call(name, has_arguments);
            }
            TableFactor::Derived { .. }
            | TableFactor::UNNEST { .. }
            | TableFactor::NestedJoin { .. }
            | TableFactor::JsonTable { .. } => {}
            _ => return ControlFlow::Break(()),
        }

        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, expr: &Expr) -> ControlFlow<()> {
        if let Some(filter) = filter_of(expr) {
            self.add_lookup(filter.column, LookupValue::Parameter);
        }

        match expr {
            Expr::Identifier(name) => self.bare_names.push(name.value.clone()),
            Expr::Function(function) => {
                let is_empty = matches!(&function.args, FunctionArguments::List(list) if list.args.is_empty());
                self.add_call(&function.name, !is_empty);
                self.outline.depends_on_row_set |= function.over.is_some();
            }
            Expr::BinaryOp {
                left,
                op: BinaryOperator::Eq,
                right,
            } => {
                if let (Some(left), Some(right)) = (column_of(left), column_of(right)) {
                    self.add_lookup(left.clone(), LookupValue::Column(right.clone()));
                    self.add_lookup(right, LookupValue::Column(left));
                }
            }
            Expr::In {
                expr,
                target: InTarget::Subquery(_),
                negated: false,
                ..
            } => {
                if let Some(column) = column_of(expr) {
                    self.add_lookup(column, LookupValue::Subquery);
                }
            }
            _ => {}
        }

        ControlFlow::Continue(())
    }
}

impl Collector<'_> {
    /// Returns true outside of subqueries. A `select` is itself a query, so it has one scope.
    fn is_outermost(&self) -> bool {
        match self.outline.action {
            Action::Select => self.scopes.len() == 1,
            _ => self.scopes.is_empty(),
        }
    }

    fn add_lookup(&mut self, column: ColumnRef, by: LookupValue) {
        self.outline.lookups.push(Lookup { column, by });
    }

    fn add_call(&mut self, name: &ObjectName, has_arguments: bool) {
        let name = name.to_string().to_lowercase();
        let kind = self.syntax.function_kind(&name, has_arguments);
        self.outline.calls.push((name, kind));
    }

    /// Returns true for `dual` and common table expressions.
    fn is_virtual(&self, name: &ObjectName) -> bool {
        let [name] = identifiers(name)[..] else { return false };
        let is_dual = name.quote_style.is_none() && name.value.eq_ignore_ascii_case("dual");
        let mut common = self.scopes.iter().flatten();

        is_dual || common.any(|table| table.name == name.value && table.visible_from < name.span.start)
    }
}

/// Returns an outermost table without an alias.
pub(super) fn table_use(name: &ObjectName) -> Option<TableUse> {
    let mut parts = identifiers(name).into_iter().map(|part| part.value.clone());
    let table = parts.next_back()?;

    Some(TableUse {
        alias: table.clone(),
        name: TableName {
            database: parts.next_back(),
            table,
        },
        is_outermost: true,
    })
}

/// Recognizes `column = :parameter` and `column in (:parameter)`.
pub(super) fn filter_of(expr: &Expr) -> Option<Filter> {
    let (column, value) = match expr {
        Expr::BinaryOp {
            left,
            op: BinaryOperator::Eq,
            right,
        } => (left, &**right),
        Expr::In {
            expr,
            target: InTarget::List(list),
            negated: false,
            ..
        } if list.len() == 1 => (expr, &list[0]),
        _ => return None,
    };
    let Expr::Value(value) = value else { return None };
    let Value::Placeholder(parameter) = &value.value else {
        return None;
    };

    Some(Filter {
        column: column_of(column)?,
        parameter: parameter.strip_prefix(':')?.to_lowercase(),
    })
}

/// Recognizes `column` and `alias.column`.
pub(super) fn column_of(expr: &Expr) -> Option<ColumnRef> {
    match expr {
        Expr::Identifier(name) => column(vec![name]),
        Expr::CompoundIdentifier(parts) => column(parts.iter().collect()),
        _ => None,
    }
}

pub(super) fn named_column(name: &ObjectName) -> Option<ColumnRef> {
    column(identifiers(name))
}

fn column(mut parts: Vec<&Ident>) -> Option<ColumnRef> {
    let name = parts.pop()?.value.to_lowercase();

    Some(ColumnRef {
        alias: parts.pop().map(|alias| alias.value.to_lowercase()),
        name,
    })
}

fn identifiers(name: &ObjectName) -> Vec<&Ident> {
    name.0.iter().filter_map(|part| part.as_ident()).collect()
}
