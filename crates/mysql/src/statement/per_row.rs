//! Recognises statements that treat each row by itself. Only these keep their meaning if `KeyedUpdate` combines several
//! into one, or `RangedSelect` divides one into ranges.

use super::{Statement, Token};

/// Words with which a statement reads other rows, depends on the number of its rows, or chooses an index or a lock.
#[rustfmt::skip]
const UNFIT_WORDS: [&str; 19] = [
    "select", "table", "order", "group", "having", "distinct", "distinctrow", "window", "limit", "offset", "fetch",
    "union", "into", "procedure", "use", "force", "ignore", "for", "lock",
];

/// Words that may precede a parenthesis. Any other may be an aggregate, or a function of the shop that reads or changes
/// rows.
#[rustfmt::skip]
const PURE_CALLS: [&str; 15] = [
    "where", "and", "or", "not", "in", "if", "ifnull", "coalesce", "greatest", "least", "cast", "now",
    "current_timestamp", "utc_timestamp", "unix_timestamp",
];

impl Statement {
    /// Returns true if the result for a row certainly depends on no other row of its table.
    pub(super) fn is_per_row(&self) -> bool {
        // `@` and the `:` of `:=` belong to variables, which can carry a value from one row to the next.
        let is_unfit = |token: &Token| token.is_symbol('@') || token.is_symbol(':') || token.is_among(&UNFIT_WORDS);
        let is_unknown_call =
            |pair: &[Token]| pair[1].is_symbol('(') && pair[0].name().is_some() && !pair[0].is_among(&PURE_CALLS);
        let after_verb = &self.tokens[1..];
        // Servers execute comments such as `/*! limit 1 */`.
        !self.text.contains("/*") && !after_verb.iter().any(is_unfit) && !after_verb.windows(2).any(is_unknown_call)
    }
}
