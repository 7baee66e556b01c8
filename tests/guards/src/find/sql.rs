//! Wraps each `and …` condition of SQL in calls to `switch/switch.sql`, so that it can be disabled at run time.

use std::ops::Range;

use super::sql_tokens::{Token, tokens};
use crate::guard::Collector;

/// Tokens that end a condition, unless they are inside nested brackets or a nested `case`.
const ENDS: &str = ") ] , ; and or then else when end as into loop using do on where group order having window \
                    limit offset for returning union except intersect join cross inner asc desc";

/// Returns the text of the file with switches.
pub fn with_switches(collector: &mut Collector) -> String {
    let whole = 0..collector.source.len();
    Rewrite {
        collector,
        is_in_string: false,
    }
    .part(whole)
}

struct Rewrite<'a, 'b> {
    collector: &'a mut Collector<'b>,
    /// True inside a statement that a function builds as a string.
    is_in_string: bool,
}

impl Rewrite<'_, '_> {
    /// Returns these bytes of the file with switches.
    fn part(&mut self, part: Range<usize>) -> String {
        let source = self.collector.source;
        let quote = if self.is_in_string { "''" } else { "'" };
        let tokens = tokens(source, part.clone(), quote);

        let mut text = String::new();
        let mut copied_until = part.start;
        let mut next = 0;
        let mut depth = 0;
        // Bracket depths at which a `between` still expects its `and`, which starts no condition.
        let mut betweens = Vec::new();

        while let Some(token) = tokens.get(next) {
            let mut replacement = None;
            if token.is("(") {
                depth += 1;
            } else if token.is(")") {
                depth -= 1;
            } else if token.is("between") {
                betweens.push(depth);
            } else if token.is("and") && betweens.last() == Some(&depth) {
                betweens.pop();
            } else if token.is("and") {
                let mut conditions = Vec::new();
                while tokens.get(next).is_some_and(|token| token.is("and")) {
                    let first = next + 1;
                    next = condition_end(&tokens, first);
                    conditions.push(tokens[first].bytes.start..tokens[next - 1].bytes.end);
                }
                next -= 1;
                replacement = Some(self.conditions(conditions));
            } else if !self.is_in_string && is_statement_in_string(token) {
                let inside = token.bytes.start + 1..token.bytes.end - 1;
                let mut nested = Rewrite {
                    collector: self.collector,
                    is_in_string: true,
                };
                replacement = Some(format!("'{}'", nested.part(inside)));
            }

            if let Some(replacement) = replacement {
                text += &source[copied_until..token.bytes.start];
                text += &replacement;
                copied_until = tokens[next].bytes.end;
            }
            next += 1;
        }

        text + &source[copied_until..part.end]
    }

    /// Returns the replacement of `and a and b …`.
    fn conditions(&mut self, conditions: Vec<Range<usize>>) -> String {
        let numbered: Vec<_> = conditions
            .into_iter()
            .map(|bytes| (self.collector.add(bytes.clone()), self.part(bytes)))
            .collect();
        let join_with = |separator, render: fn(u32, &str) -> String| {
            numbered
                .iter()
                .map(|(id, condition)| render(*id, condition))
                .collect::<Vec<_>>()
                .join(separator)
        };

        if self.is_in_string {
            // SQL's `format` counts its placeholders, so a condition must not appear twice.
            return join_with(" ", |id, condition| {
                format!("and (guard_is_gone({id}) or guards_hold(array[{id}], {condition}))")
            });
        }

        let ids = join_with(", ", |id, _| id.to_string());
        let probed = join_with(", ", |_, condition| condition.to_owned());
        let switched = join_with(" and ", |id, condition| format!("(guard_is_gone({id}) or {condition})"));
        format!(
            "and (case when guards_are_probed(array[{ids}]) then guards_hold(array[{ids}], {probed}) \
             else {switched} end)"
        )
    }
}

/// Returns the index of the first token after the condition that begins at `first`.
fn condition_end(tokens: &[Token], first: usize) -> usize {
    let mut depth = 0;
    let mut is_in_between = false;

    for (index, token) in tokens.iter().enumerate().skip(first) {
        let is_call = tokens.get(index + 1).is_some_and(|next| next.is("("));
        if token.is("( [ case") {
            depth += 1;
        } else if depth > 0 {
            if token.is(") ] end") {
                depth -= 1;
            }
        } else if token.is("between") || is_in_between {
            is_in_between = !token.is("and");
        } else if token.is(ENDS)
            || token.is_dollar_quote()
            || token.is("left right full") && !is_call
            || token.is("from") && !tokens[index - 1].is("distinct")
        {
            return index;
        }
    }

    tokens.len()
}

/// Returns true for a string that begins like a statement, or is a part of one with a parameter.
fn is_statement_in_string(token: &Token) -> bool {
    let Some(text) = token.text.strip_prefix('\'') else {
        return false;
    };

    let starts = ["select ", "with ", "insert into ", "update ", "delete from "];
    starts.iter().any(|start| text.starts_with(start)) || text.contains("$1")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn conditions(source: &str) -> Vec<String> {
        let mut collector = Collector::new("a.sql", source);
        with_switches(&mut collector);
        collector.guards.into_iter().map(|guard| guard.text).collect()
    }

    #[test]
    fn a_condition_ends_where_the_next_clause_begins() {
        assert_eq!(
            conditions("select from a where a and b = 1 and not c or d AND e order by f"),
            ["b = 1", "not c", "e"]
        );
        assert_eq!(
            conditions("from a join b on c and left(d, 1) = e left join f on g and h"),
            ["left(d, 1) = e", "h"]
        );
        assert_eq!(conditions("f($a$b and c = $1$a$) and d$$"), ["c = $1", "d"]);
        assert_eq!(
            conditions("select a and b is distinct from c from d"),
            ["b is distinct from c"]
        );
        assert_eq!(
            conditions("if a and case when b then c else d end then e; end if"),
            ["case when b then c else d end"]
        );
    }

    #[test]
    fn between_comments_and_strings_add_no_guards() {
        assert_eq!(
            conditions("where a between b and c and d between e and f -- and g\n"),
            ["d between e and f"]
        );
        assert_eq!(conditions("where a between (select where b and c) and d"), ["c"]);
        assert_eq!(conditions("raise 'it''s this and that'; select \"a and b\""), [""; 0]);
    }

    #[test]
    fn guards_are_found_in_subqueries_and_dynamic_sql() {
        assert_eq!(
            conditions("where a and exists (select where b and c)"),
            ["exists (select where b and c)", "c"]
        );
        assert_eq!(conditions("format('a = $1 and b')"), ["b"]);
        assert_eq!(
            conditions("execute 'select where a and b = ''x and y'' and c' into d"),
            ["b = ''x and y''", "c"]
        );
    }

    #[test]
    fn guard_ids_are_stable_when_other_lines_change() {
        let ids = |source| {
            let mut collector = Collector::new("a.sql", source);
            with_switches(&mut collector);
            collector.guards.into_iter().map(|guard| guard.id).collect::<Vec<_>>()
        };
        let before = ids("where a and b and b");
        let after = ids("\nwhere a and c and b and b");

        assert_ne!(before[0], before[1]);
        assert_eq!(before, after[1..]);
    }
}
