//! SQL statements of a shop file. The server runs their original text; the syntax tree only supplies facts about them.

mod condition;
mod constants;
mod index_advice;
mod keyed_update;
mod outline;
mod parser;
mod query;
mod references;
mod row_limit;
mod targets;
mod tokens;

use std::ops::Range;

use sqlparser::tokenizer::Token as Kind;

pub(crate) use self::condition::{Condition, ValueTest};
pub use self::keyed_update::KeyedUpdate;
pub use self::outline::{Action, TableUse};
pub(crate) use self::outline::{ColumnRef, Constant, Filter, Outline};
pub use self::query::Query;
use self::tokens::{Token, find_keyword, tokenize};
use crate::syntax::{EXECUTABLE_COMMENTS, ROW_COUNT, Syntax};
use crate::value::{Row, Value};

/// Parameter for the IDs of all orders that are read together.
pub(crate) const ORDERS: &str = "orders";

/// Column and parameter with the ID of an order.
pub const ORDER_ID: &str = "order_id";

/// Statement or expression of a shop file.
#[derive(Debug, Clone)]
pub struct Statement {
    /// SQL as written. It may end with a `--` comment, so a line break must precede anything that is appended.
    pub text: String,
    /// Line of the file on which it starts.
    pub line: usize,
    pub(crate) syntax: Syntax,
    tokens: Vec<Token>,
    /// `None` for an expression, and for SQL that the parser does not understand.
    pub(crate) outline: Option<Outline>,
}

/// Values for the parameters of a statement.
#[derive(Debug, Clone, Copy, Default)]
pub struct Parameters<'a> {
    /// Values of `:orders`.
    pub orders: &'a [Value],
    /// Row whose columns are the other parameters.
    pub row: Option<&'a Row>,
}

impl<'a> Parameters<'a> {
    /// Returns the columns of a row as parameters.
    pub fn of(row: &'a Row) -> Self {
        Self {
            orders: &[],
            row: Some(row),
        }
    }

    /// Returns the values of a parameter.
    pub fn get(self, name: &str) -> Option<&'a [Value]> {
        match name {
            ORDERS => Some(self.orders),
            name => self.row?.get(&name.to_lowercase()).map(std::slice::from_ref),
        }
    }
}

impl Statement {
    /// Reads a statement. One semicolon at its end is removed.
    pub fn parse(text: &str, line: usize, syntax: Syntax) -> Result<Self, String> {
        let mut text = text.trim();
        let mut tokens = tokenize(text, syntax)?;
        if let Some(last) = tokens.pop_if(|last| last.kind == Kind::SemiColon) {
            text = text[..last.bytes.start].trim_end();
        }

        if tokens.is_empty() {
            return Err("it is empty".to_owned());
        }
        if tokens.iter().any(|token| token.kind == Kind::SemiColon) {
            return Err("it has several statements: write each as a separate string".to_owned());
        }
        if let Some(parameter) = tokens.iter().find_map(Token::positional_parameter) {
            return Err(format!(
                "it has a parameter `{parameter}`: parameters have names, such as `:sku`"
            ));
        }

        // The parser cannot see SQL that MySQL executes inside comments, so an outline would be incomplete.
        let outline = if has_hidden_sql(text) {
            None
        } else {
            parser::outline(&tokens, syntax)
        };

        Ok(Self {
            text: text.to_owned(),
            line,
            syntax,
            tokens,
            outline,
        })
    }

    /// Returns the effect of the statement, or `None` if the parser does not understand it.
    pub fn action(&self) -> Option<Action> {
        self.outline.as_ref().map(|outline| outline.action)
    }

    /// Returns the tokens without comments and layout, or the whole text if a comment affects the server.
    pub(crate) fn significant_parts(&self) -> Vec<&str> {
        if has_hidden_sql(&self.text) || self.text.contains("/*+") {
            return vec![self.text.as_str()];
        }

        self.tokens
            .iter()
            .map(|token| &self.text[token.bytes.clone()])
            .collect()
    }

    /// Returns the greatest number of parentheses that are open at once.
    pub(crate) fn nesting(&self) -> usize {
        self.tokens.iter().map(|token| token.depth).max().unwrap_or(0)
    }

    /// Returns the first word in lower case, such as `update`.
    pub(crate) fn verb(&self) -> String {
        self.tokens[0].name().unwrap_or_default().to_lowercase()
    }

    /// Returns the names of the parameters, in the order of the text.
    pub fn parameters(&self) -> impl Iterator<Item = &str> {
        self.tokens.iter().filter_map(Token::parameter)
    }

    /// Returns the names of the parameters in the condition, which decide which rows the statement locks.
    pub fn condition_parameters(&self) -> impl Iterator<Item = &str> {
        let start = find_keyword(&self.tokens, &["where"]).unwrap_or(self.tokens.len());
        self.tokens[start..].iter().filter_map(Token::parameter)
    }

    /// Returns the identifiers and keywords.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.tokens.iter().filter_map(Token::name)
    }

    /// Returns true if this name, given in lower case, occurs outside of strings and comments.
    pub fn mentions(&self, name: &str) -> bool {
        self.names().any(|word| word.to_lowercase() == name)
    }

    /// Returns true if `part` is one of the conditions that this one joins by `and`.
    pub(crate) fn requires(&self, part: &str) -> bool {
        let spelling = |tokens: &[Token]| -> Vec<String> {
            tokens
                .iter()
                .map(|token| token.kind.to_string().to_lowercase())
                .collect()
        };
        let wanted = spelling(&tokenize(part, self.syntax).unwrap_or_default());

        self.tokens
            .split(|token| token.depth == 0 && token.is_among(&["and"]))
            .any(|tokens| spelling(tokens) == wanted)
    }

    /// Returns true if this name occurs other than after the alias of a different table.
    pub(crate) fn may_name_column(&self, table: &TableUse, name: &str) -> bool {
        self.tokens.iter().enumerate().any(|(position, token)| {
            let has_name = token.name().is_some_and(|word| word.to_lowercase() == name);
            has_name && !self.is_qualified_by_other_table(position, table)
        })
    }

    /// Returns true if `alias.` precedes the token at `position`, and the alias belongs to a table other than `table`.
    fn is_qualified_by_other_table(&self, position: usize, table: &TableUse) -> bool {
        let [.., qualifier, period] = &self.tokens[..position] else {
            return false;
        };
        let Some(alias) = qualifier.name() else {
            return false;
        };

        period.kind == Kind::Period
            && alias.to_lowercase() != table.alias.to_lowercase()
            && self.tables().iter().any(|other| other.alias == alias)
    }

    /// Returns true if the statement uses a MySQL variable such as `@total`.
    pub(crate) fn uses_variables(&self) -> bool {
        self.syntax == Syntax::MySql
            && self
                .tokens
                .iter()
                .any(|token| self.text[token.bytes.clone()].starts_with('@'))
    }

    /// Returns true if a `with` clause contains or precedes a change, which PostgreSQL allows in a query.
    pub(crate) fn has_nested_change(&self) -> bool {
        let starts_change = |pair: &[Token]| {
            matches!(pair[0].kind, Kind::LParen | Kind::RParen)
                && pair[1].is_among(&["insert", "update", "delete", "merge"])
        };

        self.syntax == Syntax::Postgres && self.tokens.windows(2).any(starts_change)
    }

    /// Returns true if no query may run between this statement and the previous one.
    pub fn depends_on_previous(&self) -> bool {
        self.mentions(ROW_COUNT)
    }

    /// Returns true if the statement has `for update`, with or without options such as `skip locked`.
    pub fn locks_rows(&self) -> bool {
        self.tokens
            .windows(2)
            .any(|pair| pair[0].depth == 0 && pair[0].is_among(&["for"]) && pair[1].is_among(&["update"]))
    }

    /// Returns true if the statement ends with `for update`.
    pub fn is_for_update(&self) -> bool {
        matches!(&self.tokens[..], [.., before, last] if before.is_among(&["for"]) && last.is_among(&["update"]))
    }

    /// Returns the statement with values. The error is the name of a parameter without one.
    pub fn query(&self, parameters: Parameters<'_>) -> Result<Query, String> {
        let mut query = Query::default();
        self.append(0..self.text.len(), parameters, &mut query)?;
        Ok(query)
    }

    /// Returns the statement with these IDs as `:orders`. The error is the name of any other parameter.
    pub fn for_orders(&self, orders: &[Value]) -> Result<Query, String> {
        self.query(Parameters { orders, row: None })
    }

    /// Returns the SQL with a subquery in the place of `:orders`.
    pub fn for_orders_of(&self, subquery: &str) -> String {
        let mut sql = self.text.clone();
        for token in self
            .tokens
            .iter()
            .rev()
            .filter(|token| token.parameter() == Some(ORDERS))
        {
            sql.replace_range(token.bytes.clone(), subquery);
        }

        sql
    }

    /// Returns the name in lower case if the expression is a plain column, with or without its table.
    pub fn column_name(&self) -> Option<String> {
        let column = match &self.tokens[..] {
            [column] => column,
            [_, period, column] if period.kind == Kind::Period => column,
            _ => return None,
        };

        column.name().map(str::to_lowercase)
    }

    /// Appends these bytes of the statement to a query, and a line break that ends any comment.
    fn append(&self, bytes: Range<usize>, parameters: Parameters<'_>, query: &mut Query) -> Result<(), String> {
        let mut position = bytes.start;
        for token in self.tokens.iter().filter(|token| bytes.contains(&token.bytes.start)) {
            let Some(name) = token.parameter() else { continue };
            query.text(&self.text[position..token.bytes.start]);
            query.values(parameters.get(name).ok_or(name)?);
            position = token.bytes.end;
        }

        query.text(&self.text[position..bytes.end]).text("\n");
        Ok(())
    }
}

fn has_hidden_sql(text: &str) -> bool {
    EXECUTABLE_COMMENTS.iter().any(|opening| text.contains(opening))
}

#[cfg(test)]
mod postgres_tests;
#[cfg(test)]
mod tests;
