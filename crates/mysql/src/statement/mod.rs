//! SQL statements of a shop file: their parameters, and the tables that they use.

mod keyed_update;
mod per_row;
mod plan;
mod primary_key;
mod query;
mod tables;
mod tokens;

use std::ops::Range;

pub(crate) use self::keyed_update::KeyedUpdate;
pub(crate) use self::plan::{FullRead, full_reads};
pub(crate) use self::query::{Query, run_text};
pub(crate) use self::tables::TableUse;
pub(crate) use self::tokens::{Token, is_word};
use self::tokens::{TokenKind, tokens};
use crate::value::Value;

/// Returns a name in backticks.
pub(crate) fn quoted(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

/// Parameter for the IDs of all orders that are read together.
pub(crate) const ORDERS: &str = "orders";

/// Statement or expression of a shop file.
#[derive(Debug, Clone)]
pub(crate) struct Statement {
    pub(crate) text: String,
    pub(crate) tokens: Vec<Token>,
    /// Line of the file on which it begins.
    pub(crate) line: usize,
}

impl Statement {
    /// Reads a statement. One semicolon at its end is removed.
    pub(crate) fn parse(text: &str, line: usize) -> Result<Self, String> {
        let mut text = text.trim();
        let mut tokens = tokens(text)?;
        if let Some(last) = tokens.pop_if(|last| last.is_symbol(';')) {
            text = text[..last.start].trim_end();
        }
        if tokens.is_empty() {
            return Err("it is empty".to_owned());
        }
        if tokens.iter().any(|token| token.is_symbol(';')) {
            return Err("it has several statements: write each as a separate string".to_owned());
        }
        if tokens.iter().any(|token| token.is_symbol('?')) {
            return Err("it has a parameter `?`: parameters have names, such as `:sku`".to_owned());
        }
        Ok(Self { text: text.to_owned(), tokens, line })
    }

    /// Returns the first word in lower case, such as `update`.
    pub(crate) fn verb(&self) -> String {
        match self.tokens.first().map(|token| &token.kind) {
            Some(TokenKind::Word(word)) => word.to_lowercase(),
            _ => String::new(),
        }
    }

    /// Returns the names of the parameters, in the order of the text.
    pub(crate) fn parameters(&self) -> impl Iterator<Item = &str> {
        parameters(&self.tokens)
    }

    /// Returns the names of the parameters in the condition, which decide which rows the statement locks.
    pub(crate) fn condition_parameters(&self) -> impl Iterator<Item = &str> {
        let start = self.keyword("where").unwrap_or(self.tokens.len());
        parameters(&self.tokens[start..])
    }

    /// Returns the names and keywords.
    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.tokens.iter().filter_map(Token::name)
    }

    /// Returns the columns that an `update` sets.
    pub(crate) fn assigned_columns(&self) -> impl Iterator<Item = &str> {
        let (start, end) = (self.keyword("set"), self.keyword("where"));
        let tokens = &self.tokens[start.unwrap_or_default()..end.unwrap_or(self.tokens.len())];
        // A `=` between parentheses compares.
        let assignments = tokens.windows(2).filter(|pair| pair[1].is_symbol('=') && pair[1].depth == 0);
        assignments.filter_map(|pair| pair[0].name())
    }

    /// Returns the position of the first token outside of parentheses that is this keyword.
    pub(crate) fn keyword(&self, keyword: &str) -> Option<usize> {
        self.tokens.iter().position(|token| token.depth == 0 && token.is_word(keyword))
    }

    /// Returns the statement with these values as its parameters. The error is the name of a parameter without a value.
    pub(crate) fn query<'v>(&self, values: impl Fn(&str) -> Option<&'v [Value]>) -> Result<Query, String> {
        let mut query = Query::default();
        self.add_part(0..self.text.len(), &mut query, values)?;
        Ok(query)
    }

    /// Returns the statement with these IDs as `:orders`. The error is the name of any other parameter.
    pub(crate) fn for_orders(&self, ids: &[Value]) -> Result<Query, String> {
        self.query(|name| (name == ORDERS).then_some(ids))
    }

    /// Adds a part of the statement, given in bytes, to a query. The error is the name of a parameter without a value.
    pub(crate) fn add_part<'v>(
        &self,
        part: Range<usize>,
        query: &mut Query,
        values: impl Fn(&str) -> Option<&'v [Value]>,
    ) -> Result<(), String> {
        let mut position = part.start;
        for token in self.tokens.iter().filter(|token| part.contains(&token.start)) {
            let TokenKind::Parameter(name) = &token.kind else { continue };
            query.text(&self.text[position..token.start]);
            query.values(values(name).ok_or_else(|| name.clone())?);
            position = token.end;
        }
        query.text(&self.text[position..part.end]);
        Ok(())
    }
}

fn parameters(tokens: &[Token]) -> impl Iterator<Item = &str> {
    tokens.iter().filter_map(|token| match &token.kind {
        TokenKind::Parameter(name) => Some(name.as_str()),
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_replace_parameters_and_never_become_text() {
        let change = "update stock set free = free + :quantity where sku = :sku and note <> ':sku' -- :sku";
        let statement = Statement::parse(change, 1).unwrap();
        let (quantity, sku) = ([Value::Int(2)], [Value::Text("' or 1 = 1 --".to_owned())]);
        let value = |name: &str| Some(if name == "sku" { &sku[..] } else { &quantity[..] });
        let query = statement.query(value).unwrap();
        assert_eq!(query.sql, "update stock set free = free + ? where sku = ? and note <> ':sku' -- :sku");
        assert_eq!(query.arguments, [Value::Int(2), Value::Text("' or 1 = 1 --".to_owned())]);
        assert_eq!(statement.condition_parameters().collect::<Vec<_>>(), ["sku"]);
        assert_eq!(statement.query(|_| None).unwrap_err(), "quantity");
    }

    #[test]
    fn only_one_statement_is_accepted() {
        assert_eq!(Statement::parse(" select 1; -- one", 1).unwrap().text, "select 1");
        for text in ["", ";", "select 1; drop table orders", "select ?"] {
            assert!(Statement::parse(text, 1).is_err(), "{text}");
        }
        assert!(Statement::parse("select ';?'", 1).is_ok());
    }
}
