//! Parses a statement with `sqlparser`, and reads its outermost clauses into an [`Outline`].

use sqlparser::ast::{
    Assignment, AssignmentTarget, BinaryOperator, Delete, Expr, FromTable, GroupByExpr, Insert, ObjectName, OnConflict,
    OnConflictAction, OnInsert, Select, SelectItem, SetExpr, Statement as Tree, TableFactor, TableObject, Update,
};
use sqlparser::parser::Parser;
use sqlparser::tokenizer::{Token as Kind, TokenWithSpan};

use super::outline::{Action, Outline};
use super::references::{collect_references, column_of, filter_of, named_column, table_use};
use super::tokens::{Token, find_keyword, modifiers};
use crate::syntax::{COMPOUND_UNITS, MODIFIERS, Syntax};

/// Limits above which a statement is not parsed, because the parser and its tree are recursive.
const TOKENS_MAX: usize = 2000;
const NESTING_MAX: usize = 32;

/// Returns `None` if the parser does not understand all of the statement.
pub(super) fn outline(tokens: &[Token], syntax: Syntax) -> Option<Outline> {
    let has = |keywords: &[&str]| tokens.iter().any(|token| token.is_among(keywords));
    // The visitor does not report the table of a subquery `(table t)`.
    if tokens.len() > TOKENS_MAX || has(&["table"]) {
        return None;
    }

    let mut parser = Parser::new(syntax.grammar())
        .with_recursion_limit(NESTING_MAX)
        .with_tokens_with_locations(input(tokens));
    let mut tree = parser
        .parse_statement()
        .ok()
        .filter(|_| parser.peek_token().token == Kind::EOF)?;

    let mut outline = Outline::default();
    match &mut tree {
        Tree::Query(query) => query
            .body
            .as_select()
            .into_iter()
            .for_each(|select| outline.read_select(select)),
        Tree::Update(update) => outline.read_update(update)?,
        Tree::Delete(delete) => outline.read_delete(delete, syntax)?,
        Tree::Insert(insert) => outline.read_insert(insert)?,
        _ => return None,
    }
    collect_references(&tree, &mut outline, syntax)?;

    // PostgreSQL changes only the first table, and reads those after `from` and `using`.
    if syntax == Syntax::Postgres && outline.action != Action::Select {
        outline.targets = vec![outline.tables.first()?.alias.to_lowercase()];

        // `set a.b` assigns a field of the column `a`.
        for column in &mut outline.assigned {
            column.name = column.alias.take().unwrap_or_else(|| column.name.clone());
        }
    }

    outline.reads_all_columns |= has(&["natural"]);
    outline.reads_all_columns |= tokens
        .windows(2)
        .any(|pair| pair[0].kind == Kind::Period && pair[1].kind == Kind::Mul);
    outline.depends_on_row_set |= has(&["rollup"]);
    outline.is_plain_update &= !has(&MODIFIERS);
    if has_disjunction(tokens) {
        outline.filters.clear();
    }
    if has(&COMPOUND_UNITS) {
        // The inserted values were printed from the tree, which has another unit.
        outline.inserted.clear();
    }
    Some(outline)
}

/// Returns the tokens for the parser. Common syntax that it lacks is dropped, or replaced by syntax that uses the same
/// tables: modifiers, `lock in share mode`, `update a, b`, and compound time units.
fn input(tokens: &[Token]) -> Vec<TokenWithSpan> {
    let modifiers = modifiers(tokens);
    let set = find_keyword(tokens, &["set"])
        .filter(|_| tokens[0].is_among(&["update"]))
        .unwrap_or_default();
    let end = find_keyword(tokens, &["lock"])
        .filter(|lock| lock + 4 == tokens.len())
        .unwrap_or(tokens.len());

    let kept = tokens[..end]
        .iter()
        .enumerate()
        .filter(|(position, _)| !modifiers.contains(position));
    kept.map(|(position, token)| {
        let kind = match &token.kind {
            Kind::Comma if position < set && token.depth == 0 => Kind::make_keyword("JOIN"),
            _ if token.is_among(&COMPOUND_UNITS) => Kind::make_keyword("DAY"),
            kind => kind.clone(),
        };
        TokenWithSpan::new(kind, token.span)
    })
    .collect()
}

/// Returns true if the condition has an `or` outside of parentheses. The tree cannot show that, because the parser
/// gives `||` and `xor` a higher precedence than the server does.
fn has_disjunction(tokens: &[Token]) -> bool {
    let condition = &tokens[find_keyword(tokens, &["where"]).unwrap_or(tokens.len())..];
    let is_or = |token: &Token| token.kind == Kind::StringConcat || token.is_among(&["or", "xor"]);

    condition.iter().any(|token| token.depth == 0 && is_or(token))
}

impl Outline {
    fn read_select(&mut self, select: &Select) {
        self.read_filters(select.selection.as_ref());

        // The first column with a name wins, so the list ends at a column whose name is unknown.
        let outputs = select.projection.iter().map_while(|item| match item {
            SelectItem::UnnamedExpr(expr) => column_of(expr).map(|column| (column.name.clone(), Some(column))),
            SelectItem::ExprWithAlias { expr, alias } => Some((alias.value.to_lowercase(), column_of(expr))),
            _ => None,
        });
        self.outputs = outputs.collect();

        self.group_by = match &select.group_by {
            GroupByExpr::Expressions(keys, _) if keys.is_empty() => None,
            GroupByExpr::Expressions(keys, _) => Some(keys.iter().filter_map(column_of).collect()),
            GroupByExpr::All(_) => Some(Vec::new()),
        };
    }

    fn read_update(&mut self, update: &Update) -> Option<()> {
        self.action = Action::Update;
        self.assigned = update
            .assignments
            .iter()
            .flat_map(assigned_names)
            .map(named_column)
            .collect::<Option<_>>()?;
        self.read_filters(update.selection.as_ref());

        let is_bare_table = matches!(
            &update.table.relation,
            TableFactor::Table { index_directives, .. } if index_directives.is_empty()
        );
        self.is_plain_update = is_bare_table
            && update.from.is_none()
            && update.table.joins.is_empty()
            && update.order_by.is_empty()
            && update.limit.is_none();
        Some(())
    }

    fn read_delete(&mut self, delete: &mut Delete, syntax: Syntax) -> Option<()> {
        self.action = Action::Delete;
        self.read_filters(delete.selection.as_ref());

        // In MySQL's `delete from a using …`, the first list has aliases, which must not be visited as tables.
        let (FromTable::WithFromKeyword(from) | FromTable::WithoutKeyword(from)) = &mut delete.from;
        if syntax == Syntax::MySql && delete.using.is_some() {
            for target in from.drain(..) {
                let TableFactor::Table { name, .. } = target.relation else {
                    return None;
                };
                delete.tables.push(name);
            }
        }

        let alias = |name: &ObjectName| Some(table_use(name)?.alias.to_lowercase());
        self.targets = delete.tables.iter().map(alias).collect::<Option<_>>()?;
        Some(())
    }

    fn read_insert(&mut self, insert: &Insert) -> Option<()> {
        let TableObject::TableName(name) = &insert.table else {
            return None;
        };
        let mut table = table_use(name)?;
        table.alias = insert
            .table_alias
            .as_ref()
            .map_or(table.alias, |given| given.alias.value.clone());
        self.tables.push(table);

        self.action = match insert.on {
            _ if insert.replace_into => Action::Replace,
            Some(OnInsert::OnConflict(OnConflict {
                action: OnConflictAction::DoNothing,
                ..
            }))
            | None => Action::Insert,
            Some(_) => Action::Upsert,
        };

        match insert.source.as_ref().map(|source| &*source.body) {
            Some(SetExpr::Values(values)) => {
                for row in &values.rows {
                    let columns = insert.columns.iter().map_while(named_column).map(|column| column.name);
                    self.inserted
                        .push(columns.zip(row.content.iter().map(Expr::to_string)).collect());
                }
            }
            Some(_) => {}
            None => {
                let value =
                    |set: &Assignment| Some((named_column(assigned_names(set).first()?)?.name, set.value.to_string()));
                self.inserted
                    .push(insert.assignments.iter().filter_map(value).collect());
            }
        }
        Some(())
    }

    fn read_filters(&mut self, condition: Option<&Expr>) {
        match condition {
            Some(Expr::BinaryOp {
                left,
                op: BinaryOperator::And,
                right,
            }) => {
                self.read_filters(Some(left));
                self.read_filters(Some(right));
            }
            other => self.filters.extend(other.and_then(filter_of)),
        }
    }
}

fn assigned_names(assignment: &Assignment) -> &[ObjectName] {
    match &assignment.target {
        AssignmentTarget::ColumnName(name) => std::slice::from_ref(name),
        AssignmentTarget::Tuple(names) => names,
    }
}
