//! Finds the order that an argument means. An exact ID takes precedence, because scripts pass IDs. Without any match,
//! the argument counts as an ID, so that the command reports the unknown order.

use std::sync::Arc;

use connector::Connector;
use helpdesk::{Helpdesk, Language, Locale, SearchHit, SearchResult, SearchText, ShopAccess, describe_orphan};
use order::OrderId;
use settings::failure::Failure;
use terminal::output::{escape, print_to_stderr};
use time::OffsetDateTime;

/// Help text of an argument that names an order.
pub(crate) const ORDER_HELP: &str =
    "ID of the order, or its order number, trade number, transaction ID or refund number";

/// Returns the order to print. A single match suffices, even if the search was incomplete.
pub(crate) async fn order_to_show(helpdesk: &Helpdesk, argument: &str) -> Result<OrderId, Failure> {
    let locale = helpdesk.locale(Language::English, OffsetDateTime::now_utc());
    let text = parse(argument)?;
    let result = helpdesk.search(&text).await?;

    if result.certain_hit().is_none() {
        print_gaps(&result, &locale);
    }
    if result.is_empty() {
        return OrderId::new(text.as_str())
            .map_err(|_| Failure::negative(escape(&result.absence(&text, locale.language))));
    }

    let only = result.hits.first().filter(|_| result.hits.len() == 1);
    choose(
        &result,
        result.exact_hit(&text).or(only).map(|hit| &*hit.order.id),
        &locale,
    )
}

/// Returns the order to change. `is_known` means that the command has records under the argument itself, which then
/// counts as an ID even if no order has it.
pub(crate) async fn order_to_change(helpdesk: &Helpdesk, argument: &str, is_known: bool) -> Result<OrderId, Failure> {
    let text = parse(argument)?;

    // A command with an exact ID must also work if the search does not, as for a user with few privileges.
    let result = helpdesk.search(&text).await.unwrap_or_else(|error| {
        print_to_stderr(escape(&format!("note: other numbers were not searched: {error}")));
        SearchResult::default()
    });
    target(&result, &text, is_known)
}

/// As [`order_to_change`], for the orders of a shop file under test.
pub(crate) async fn orders_in_shop(shop: &Arc<dyn Connector>, arguments: &[OrderId]) -> Result<Vec<OrderId>, Failure> {
    let shop = ShopAccess::Tables(Arc::clone(shop));

    let mut ids = Vec::new();
    for argument in arguments {
        let text = parse(argument.as_str())?;
        ids.push(target(&shop.search(&text).await, &text, false)?);
    }
    Ok(ids)
}

fn parse(argument: &str) -> Result<SearchText, Failure> {
    SearchText::parse(argument).map_err(|problem| Failure::settings(problem.sentence(Language::English)))
}

fn target(result: &SearchResult, text: &SearchText, is_known: bool) -> Result<OrderId, Failure> {
    let locale = Locale::of_machine(Language::English, OffsetDateTime::now_utc());
    if result.hits.is_empty() {
        return OrderId::new(text.as_str()).map_err(Failure::settings);
    }

    let hit = result
        .target(text)
        .filter(|_| !is_known || result.exact_hit(text).is_some());
    match hit {
        Some(hit) if hit.order.id != text.as_str() => print_to_stderr(format_args!("found: {}", describe(hit))),
        None if !is_known => print_gaps(result, &locale),
        _ => {}
    }
    choose(
        result,
        hit.map(|hit| &*hit.order.id).or(is_known.then_some(text.as_str())),
        &locale,
    )
}

/// Returns the chosen order and prints the other matches, or fails with all of them.
fn choose(result: &SearchResult, id: Option<&str>, locale: &Locale) -> Result<OrderId, Failure> {
    let hits = result.hits.iter().filter(|hit| Some(&*hit.order.id) != id);
    let orphans = result
        .orphans
        .iter()
        .map(|payment| escape(&describe_orphan(payment, locale)));
    let others: Vec<String> = hits.map(describe).chain(orphans).collect();

    let Some(id) = id else {
        let summary = match result.hits.len() {
            0 => "only a payment without an order has this number",
            1 => "the number may also mean something else: to choose this order, repeat the command with its ID",
            _ => "several orders match: repeat the command with one of these IDs",
        };
        return Err(Failure::negative(format!("{summary}\n  {}", others.join("\n  "))));
    };

    for line in others {
        print_to_stderr(format_args!("also found: {line}"));
    }
    OrderId::new(id).map_err(Failure::negative)
}

fn print_gaps(result: &SearchResult, locale: &Locale) {
    for gap in &result.gaps {
        print_to_stderr(format_args!("note: {}", gap.sentence(locale)));
        if let Some(detail) = gap.detail() {
            print_to_stderr(format_args!("      {}", escape(detail)));
        }
    }
}

fn describe(hit: &SearchHit) -> String {
    escape(&format!(
        "order {}, by its {}",
        hit.order.id,
        hit.matched(Language::English)
    ))
}
