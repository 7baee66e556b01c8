//! Reads the section `[orders]`, and checks which of its keys need each other.

use std::ops::Range;

use order::is_currency;
use toml::Spanned;

use super::checks::check_expression;
use super::document::{OrdersTable, PublishedAs};
use super::parts::{Amount, BadShopFile, Due, Orders};
use super::source::Source;
use crate::syntax::Syntax;

/// Reads the section. `payment` is the position of `[payment]`, if the file has it.
pub(super) fn read(
    source: &Source<'_>,
    section: OrdersTable,
    payment: Option<Range<usize>>,
) -> Result<Orders, BadShopFile> {
    let due = due(source, &section)?;
    let amount = amount(source, &section, payment)?;
    let publishes_numbers = publishes_numbers(source, &section)?;
    let expression = |key: &str, value: &Spanned<String>| source.statement(key, value, check_expression);

    Ok(Orders {
        table: expression("table", &with_quoted_name(section.table, source.syntax))?,
        id: expression("id", &section.id)?,
        number: section.number.map(|sql| expression("number", &sql)).transpose()?,
        publishes_numbers,
        waiting: expression("waiting", &section.waiting)?,
        paid: expression("paid", &section.paid)?,
        cancelled: section.cancelled.map(|sql| expression("cancelled", &sql)).transpose()?,
        created: expression("created", &section.created)?,
        is_backdated: section.backdated,
        due,
        amount,
        paid_with: section.paid_with.map(|sql| expression("paid_with", &sql)).transpose()?,
        trades: source.query("trades", section.trades.as_ref())?,
        unqueried_gateways: section.unqueried_gateways,
    })
}

fn due(source: &Source<'_>, section: &OrdersTable) -> Result<Due, BadShopFile> {
    match (section.minutes(), &section.deadline) {
        (Some(minutes), None) => source
            .statement("minutes", &minutes, check_expression)
            .map(Due::Minutes),
        (None, Some(deadline)) => source
            .statement("deadline", deadline, check_expression)
            .map(Due::Deadline),
        (Some(_), Some(deadline)) => Err(source.error_at(
            deadline.span().start,
            "`deadline` replaces `minutes`: remove one of them",
        )),
        (None, None) => Err(source.error_at(
            section.created.span().start,
            "[orders] needs the time to pay, such as minutes = 30, or a column, such as deadline = \"expire_time\"",
        )),
    }
}

fn amount(
    source: &Source<'_>,
    section: &OrdersTable,
    payment: Option<Range<usize>>,
) -> Result<Option<Amount>, BadShopFile> {
    if let (Some(minor), Some(currency)) = (&section.amount_minor, &section.currency) {
        return Ok(Some(Amount {
            minor: source.statement("amount_minor", minor, check_expression)?,
            currency: source.statement("currency", &currency_sql(source, currency.clone())?, check_expression)?,
        }));
    }

    let position = |key: &Option<Spanned<String>>| key.as_ref().map(Spanned::span);
    if let Some(at) = position(&section.trades).or(position(&section.paid_with)).or(payment) {
        let problem = "payments are compared with the order's amount: add `amount_minor` and `currency` under [orders]";
        return Err(source.error_at(at.start, problem));
    }
    if let Some(at) = position(&section.amount_minor).or(position(&section.currency)) {
        let problem = "`amount_minor` and `currency` belong together: add the other, or, without a gateway, omit both";
        return Err(source.error_at(at.start, problem));
    }

    Ok(None)
}

/// Turns a code such as `CNY` into an SQL string. Any other value is SQL already, such as the name of a column.
fn currency_sql(source: &Source<'_>, currency: Spanned<String>) -> Result<Spanned<String>, BadShopFile> {
    match currency.get_ref().trim() {
        "RMB" => Err(source.error_at(currency.span().start, "the code of the renminbi is CNY")),
        code if is_currency(code) => Ok(Spanned::new(currency.span(), format!("'{code}'"))),
        _ => Ok(currency),
    }
}

fn publishes_numbers(source: &Source<'_>, section: &OrdersTable) -> Result<bool, BadShopFile> {
    let published_as = section.published_as.as_ref();
    let Some(key) = published_as.filter(|key| *key.get_ref() == PublishedAs::Number) else {
        return Ok(false);
    };

    if section.number.is_none() {
        let problem = "`published_as` needs the column of the numbers, such as number = \"order_sn\"";
        return Err(source.error_at(key.span().start, problem));
    }
    Ok(true)
}

/// Quotes the name of a table, because it may be a keyword such as `order`.
fn with_quoted_name(table: Spanned<String>, syntax: Syntax) -> Spanned<String> {
    let is_word = |character: char| character.is_alphanumeric() || matches!(character, '_' | '$');
    let is_name = |part: &str| !part.is_empty() && part.chars().all(is_word);
    if !table.get_ref().split('.').all(is_name) {
        return table;
    }

    let parts: Vec<String> = table.get_ref().split('.').map(|part| syntax.quoted(part)).collect();
    Spanned::new(table.span(), parts.join("."))
}
