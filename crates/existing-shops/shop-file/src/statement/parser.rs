//! Parses a statement with `sqlparser`, and reads its outermost clauses into an [`Outline`].

use sqlparser::ast::{
    Assignment, AssignmentTarget, BinaryOperator, Delete, Expr, FromTable, GroupByExpr, Insert, ObjectName, OnConflict,
    OnConflictAction, OnInsert, Select, SelectItem, SetExpr, Statement as Tree, TableFactor, TableObject, Update,
};
use sqlparser::parser::Parser;
use sqlparser::tokenizer::{Token as Kind, TokenWithSpan};

use super::constants::constants_of;
use super::outline::{Action, Outline};
use super::references::{collect_references, column_of, filter_of, named_column, table_use};
use super::tokens::{Token, find_keyword, modifiers};
use crate::syntax::{COMPOUND_UNITS, MODIFIERS, Syntax};

/// Limits above which a statement is not parsed, because the parser and its tree are recursive.
const TOKENS_MAX: usize = 2000;
const NESTING_MAX: usize = 32;

/// Number of tokens in `lock in share mode`.
const SHARE_LOCK_TOKENS: usize = 4;

/// Returns `None` if the parser does not understand all of the statement.
pub(super) fn outline(tokens: &[Token], syntax: Syntax) -> Option<Outline> {
    let has_keyword = |keywords: &[&str]| tokens.iter().any(|token| token.is_among(keywords));

    // The visitor does not report the table of a subquery `(table t)`.
    if tokens.len() > TOKENS_MAX || has_keyword(&["table"]) {
        return None;
    }

    let mut parser = parser(tokens, syntax);
    let mut tree = parser.parse_statement().ok()?;
    if parser.peek_token().token != Kind::EOF {
        return None;
    }

    let mut outline = Outline::default();
    match &mut tree {
        Tree::Query(query) => {
            if let Some(select) = query.body.as_select() {
                outline.read_select(select);
            }
        }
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
            if let Some(qualifier) = column.alias.take() {
                column.name = qualifier;
            }
        }
    }

    // The remaining facts come from the tokens, because the tree omits them or spreads them over many nodes.
    outline.reads_all_columns |= has_keyword(&["natural"]);
    outline.reads_all_columns |= tokens
        .windows(2)
        .any(|pair| pair[0].kind == Kind::Period && pair[1].kind == Kind::Mul);
    outline.depends_on_row_set |= has_keyword(&["rollup"]);
    outline.is_plain_update &= !has_keyword(&MODIFIERS);

    if has_disjunction(tokens) {
        outline.filters.clear();
    }
    if has_keyword(&COMPOUND_UNITS) {
        // The inserted values were printed from the tree, which has another unit.
        outline.inserted.clear();
    }

    Some(outline)
}

/// Parses an expression. Returns `None` unless the tree certainly has the same structure as on the server.
pub(super) fn expression(tokens: &[Token], syntax: Syntax) -> Option<Expr> {
    let has_other_precedence = |token: &Token| token.kind == Kind::StringConcat || token.is_among(&["xor"]);
    if tokens.len() > TOKENS_MAX || tokens.iter().any(has_other_precedence) {
        return None;
    }

    let mut parser = parser(tokens, syntax);
    let expr = parser.parse_expr().ok()?;
    (parser.peek_token().token == Kind::EOF).then_some(expr)
}

fn parser(tokens: &[Token], syntax: Syntax) -> Parser<'static> {
    Parser::new(syntax.grammar())
        .with_recursion_limit(NESTING_MAX)
        .with_tokens_with_locations(parser_input(tokens))
}

/// Returns the tokens for the parser. Common syntax that it lacks is dropped, or replaced by syntax that uses the same
/// tables: modifiers, `lock in share mode`, `update a, b`, and compound time units.
fn parser_input(tokens: &[Token]) -> Vec<TokenWithSpan> {
    let modifiers = modifiers(tokens);
    let update_tables_end = if tokens[0].is_among(&["update"]) {
        find_keyword(tokens, &["set"]).unwrap_or(0)
    } else {
        0
    };
    let end = match find_keyword(tokens, &["lock"]) {
        Some(lock) if lock + SHARE_LOCK_TOKENS == tokens.len() => lock,
        _ => tokens.len(),
    };

    let mut input = Vec::new();
    for (position, token) in tokens[..end].iter().enumerate() {
        if modifiers.contains(&position) {
            continue;
        }

        let kind = match &token.kind {
            Kind::Comma if position < update_tables_end && token.depth == 0 => Kind::make_keyword("JOIN"),
            _ if token.is_among(&COMPOUND_UNITS) => Kind::make_keyword("DAY"),
            kind => kind.clone(),
        };

        input.push(TokenWithSpan::new(kind, token.span));
    }

    input
}

/// Returns true if the condition has an `or` outside of parentheses. The tree cannot show that, because the parser
/// gives `||` and `xor` a higher precedence than the server does.
fn has_disjunction(tokens: &[Token]) -> bool {
    let condition = &tokens[find_keyword(tokens, &["where"]).unwrap_or(tokens.len())..];
    let is_or = |token: &Token| token.kind == Kind::StringConcat || token.is_among(&["or", "xor"]);

    condition.iter().any(|token| token.depth == 0 && is_or(token))
}

/// The methods that return an `Option` return `None` for syntax that an outline cannot describe.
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
        self.constants = update.assignments.iter().flat_map(constants_of).collect();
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
        if let Some(given) = &insert.table_alias {
            table.alias.clone_from(&given.alias.value);
        }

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
                    let values = row.content.iter().map(Expr::to_string);
                    self.inserted.push(columns.zip(values).collect());
                }
            }
            // The values of `insert … select` are unknown.
            Some(_) => {}
            // MySQL's `insert … set column = value`.
            None => {
                let row = insert.assignments.iter().filter_map(column_and_value).collect();
                self.inserted.push(row);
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

fn column_and_value(assignment: &Assignment) -> Option<(String, String)> {
    let column = named_column(assigned_names(assignment).first()?)?;
    Some((column.name, assignment.value.to_string()))
}

fn assigned_names(assignment: &Assignment) -> &[ObjectName] {
    match &assignment.target {
        AssignmentTarget::ColumnName(name) => std::slice::from_ref(name),
        AssignmentTarget::Tuple(names) => names,
    }
}
