//! Marks that `overdue shop init` leaves in a draft: blanks to fill in, and guesses to confirm.

use toml::Spanned;

use super::document::{Document, StepTable};
use super::parts::BadShopFile;
use super::source::Source;
use crate::statement::Statement;
use crate::syntax::Syntax;

/// Placeholder for a value that only the shop's owner knows.
pub const BLANK: &str = "…";

/// Comment after a guessed value.
pub const GUESS: &str = "# GUESS";

/// Key of the file, with its SQL.
type Entry<'a> = (&'static str, &'a Spanned<String>);

/// Full names of the keys of a step.
type StepKeys = [&'static str; 3];

const CLOSE_STEP: StepKeys = ["close.step.rows", "close.step.must_change", "close.step.may_change"];
const PAYMENT_STEP: StepKeys = [
    "payment.step.rows",
    "payment.step.must_change",
    "payment.step.may_change",
];

/// Fails with a list of all keys that have a blank. Inside an SQL string or comment, `…` is ordinary text.
pub(super) fn reject_blanks(source: &Source<'_>, document: &Document) -> Result<(), BadShopFile> {
    let orders = &document.orders;
    let close = document.close.as_ref().map(Spanned::get_ref);
    let minutes = orders.minutes();

    let mut entries: Vec<Entry<'_>> = vec![
        ("orders.table", &orders.table),
        ("orders.id", &orders.id),
        ("orders.waiting", &orders.waiting),
        ("orders.paid", &orders.paid),
        ("orders.created", &orders.created),
    ];
    for (key, sql) in [
        ("orders.cancelled", &orders.cancelled),
        ("orders.minutes", &minutes),
        ("orders.deadline", &orders.deadline),
        ("orders.amount_minor", &orders.amount_minor),
        ("orders.currency", &orders.currency),
        ("orders.trades", &orders.trades),
    ] {
        entries.extend(sql.iter().map(|sql| (key, sql)));
    }

    // Beside a hook, the SQL has to be removed instead of completed.
    if let Some(close) = close.filter(|close| close.hook.is_none()) {
        entries.extend(close.set.iter().map(|sql| ("close.set", sql)));
        entries.extend(
            close
                .step
                .iter()
                .flat_map(|step| step_entries(step.get_ref(), CLOSE_STEP)),
        );
    }

    if let Some(payment) = document.payment.as_ref().map(Spanned::get_ref) {
        entries.extend(payment.only.iter().map(|sql| ("payment.only", sql)));
        if payment.hook.is_none() {
            entries.extend(payment.set.iter().map(|sql| ("payment.set", sql)));
            entries.extend(
                payment
                    .step
                    .iter()
                    .flat_map(|step| step_entries(step.get_ref(), PAYMENT_STEP)),
            );
        }
    }

    entries.retain(|(_, sql)| has_blank(sql.get_ref(), source.syntax));
    entries.sort_by_key(|(_, sql)| sql.span().start);
    if entries.is_empty() {
        return Ok(());
    }

    let lines: Vec<_> = entries
        .iter()
        .map(|(key, sql)| format!("line {}: {key}", source.line(sql.span().start)))
        .collect();

    Err(BadShopFile(format!(
        "{} is incomplete; replace each {BLANK} in:\n  {}",
        source.name,
        lines.join("\n  ")
    )))
}

fn step_entries(step: &StepTable, keys: StepKeys) -> impl Iterator<Item = Entry<'_>> {
    let [rows_key, required_key, optional_key] = keys;
    let rows = step.rows.iter().map(move |sql| (rows_key, sql));
    let required = step.must_change.0.iter().map(move |sql| (required_key, sql));
    let optional = step.may_change.0.iter().map(move |sql| (optional_key, sql));

    rows.chain(required).chain(optional)
}

fn has_blank(sql: &str, syntax: Syntax) -> bool {
    sql.contains(BLANK) && Statement::parse(sql, 0, syntax).is_ok_and(|statement| statement.mentions(BLANK))
}

/// Returns the keys that are still marked as guesses. Those of a payment have a prefix, because a close has the same.
pub(super) fn guessed_keys(text: &str) -> Vec<String> {
    let mut keys = Vec::new();
    let mut prefix = String::new();

    for line in text.lines().map(str::trim).filter(|line| !line.starts_with('#')) {
        if line.starts_with('[') {
            let section = line.trim_start_matches(['[', ' ']).split([']', ' ']).next();
            let payment = section.filter(|name| name.starts_with("payment"));
            prefix = payment.map(|name| format!("{name}.")).unwrap_or_default();
        } else if line.contains(GUESS)
            && let Some((key, _)) = line.split_once('=')
        {
            keys.push(format!("{prefix}{}", key.trim()));
        }
    }

    keys
}
