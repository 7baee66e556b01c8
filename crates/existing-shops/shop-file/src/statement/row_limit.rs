//! Adds `limit` to a query of the file, so that the server stops early if a join lacks its condition. A surrounding
//! query could lose the order of the rows, and MySQL would reject duplicate names of columns in it.

use std::ops::Range;

use sqlparser::tokenizer::Token as Kind;

use super::tokens::{Token, find_keyword};
use super::{Parameters, Query, Statement, has_hidden_sql};
use crate::value::Value;

impl Statement {
    /// As [`Self::for_orders`], with this `limit`, unless the query has a lower one or its form has no place for one.
    pub fn for_orders_with_limit(&self, orders: &[Value], limit: usize) -> Result<Query, String> {
        let Some(place) = self.limit_place(limit) else {
            return self.for_orders(orders);
        };

        let parameters = Parameters { orders, row: None };
        let mut query = Query::default();
        self.append(0..place.start, parameters, &mut query)?;
        query.text(&format!("limit {limit} "));
        self.append(place.end..self.text.len(), parameters, &mut query)?;

        Ok(query)
    }

    /// Returns the bytes that the clause replaces.
    fn limit_place(&self, limit: usize) -> Option<Range<usize>> {
        if has_hidden_sql(&self.text) {
            return None;
        }

        // The clauses of a union follow its last query.
        let starts_query = |token: &Token| token.depth == 0 && token.is_among(&["select", "union"]);
        let tokens = &self.tokens[self.tokens.iter().rposition(starts_query)?..];
        let locking = (0..tokens.len())
            .find(|&at| starts_locking(&tokens[at..]))
            .unwrap_or(tokens.len());
        let end = tokens.get(locking).map_or(self.text.len(), |token| token.bytes.start);

        let Some(own) = find_keyword(tokens, &["limit", "offset", "fetch"]) else {
            return Some(end..end);
        };
        match tokens.get(own..locking)? {
            [keyword, count] if keyword.is_among(&["limit"]) && exceeds(count, limit) => Some(keyword.bytes.start..end),
            _ => None,
        }
    }
}

fn starts_locking(tokens: &[Token]) -> bool {
    match tokens {
        [first, ..] if first.depth > 0 => false,
        [first, mode, ..] if first.is_among(&["for"]) => mode.is_among(&["update", "share", "no", "key", "read"]),
        [first, _, mode, ..] if first.is_among(&["lock"]) => mode.is_among(&["share"]),
        _ => false,
    }
}

fn exceeds(count: &Token, limit: usize) -> bool {
    match &count.kind {
        Kind::Number(digits, _) => digits.parse::<usize>().is_ok_and(|count| count > limit),
        _ => count.is_among(&["all"]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::syntax::Syntax;

    #[test]
    fn the_limit_precedes_locks_and_never_raises_that_of_the_query() {
        for (end, expected) in [
            ("order by a", "order by a limit 9"),
            ("for update skip locked", "limit 9 for update skip locked"),
            ("lock in share mode", "limit 9 lock in share mode"),
            ("where t.lock in (1)", "where t.lock in (1) limit 9"),
            ("for update union select 1", "for update union select 1 limit 9"),
            ("join (select 1 limit 1) u", "join (select 1 limit 1) u limit 9"),
            ("limit 10 for share", "limit 9 for share"),
            ("limit 1", "limit 1"),
            ("limit 10, 1", "limit 10, 1"),
            ("for update limit 1", "for update limit 1"),
            ("fetch first row only", "fetch first row only"),
            ("/*! limit 1 */", "/*! limit 1 */"),
        ] {
            let statement = Statement::parse(&format!("select a from t {end}"), 1, Syntax::MySql).unwrap();
            let sql = statement
                .for_orders_with_limit(&[], 9)
                .unwrap()
                .render(Value::to_string);

            assert_eq!(sql.split_whitespace().skip(4).collect::<Vec<_>>().join(" "), expected);
        }
    }
}
