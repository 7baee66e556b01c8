//! Finds the order that the argument of `overdue order show` means.

use helpdesk::{Helpdesk, Language, Locale, SearchHit, SearchResult, SearchText, describe_orphan};
use order::OrderId;
use settings::failure::Failure;
use terminal::output::{escape, print_to_stderr};
use time::OffsetDateTime;

/// Returns the order that has this ID or number. An exact ID takes precedence, because scripts pass IDs. Without any
/// match, the text itself is returned, so that the caller reports the unknown order.
pub(super) async fn resolve(helpdesk: &Helpdesk, argument: &str) -> Result<OrderId, Failure> {
    let locale = helpdesk.locale(Language::English, OffsetDateTime::now_utc());
    let text = SearchText::parse(argument).map_err(|problem| Failure::settings(problem.sentence(locale.language)))?;
    let mut result = helpdesk.search(&text).await?;

    if result.certain_hit().is_none() {
        print_gaps(&result, &locale);
    }
    if result.is_empty() {
        return OrderId::new(text.as_str())
            .map_err(|_| Failure::negative(escape(&result.absence(&text, locale.language))));
    }

    let exact = result.hits.iter().position(|hit| hit.order.id == text.as_str());
    let Some(position) = exact.or((result.hits.len() == 1).then_some(0)) else {
        let summary = if result.hits.is_empty() {
            "only a payment without an order has this number"
        } else {
            "several orders match: repeat the command with one of these IDs"
        };
        return Err(Failure::negative(format!(
            "{summary}\n  {}",
            lines(&result, &locale).join("\n  ")
        )));
    };

    let chosen = result.hits.remove(position);
    for line in lines(&result, &locale) {
        print_to_stderr(format_args!("also found: {line}"));
    }

    OrderId::new(&chosen.order.id).map_err(Failure::negative)
}

fn print_gaps(result: &SearchResult, locale: &Locale) {
    for gap in &result.gaps {
        print_to_stderr(format_args!("note: {}", gap.sentence(locale)));
        if let Some(detail) = gap.detail() {
            print_to_stderr(format_args!("      {}", escape(detail)));
        }
    }
}

fn lines(result: &SearchResult, locale: &Locale) -> Vec<String> {
    let describe = |hit: &SearchHit| format!("order {}, by its {}", hit.order.id, hit.matched(locale.language));
    let orphans = result.orphans.iter().map(|payment| describe_orphan(payment, locale));

    result
        .hits
        .iter()
        .map(describe)
        .chain(orphans)
        .map(|line| escape(&line))
        .collect()
}
