//! Shorthands for the search by number.

use helpdesk::{Helpdesk, SearchHit, SearchResult, SearchText};

/// Searches for a valid text.
///
/// # Panics
/// If the text is invalid, or Overdue's database fails.
pub async fn search(helpdesk: &Helpdesk, text: &str) -> SearchResult {
    let text = SearchText::parse(text).expect("a valid text");
    helpdesk.search(&text).await.expect("a result")
}

/// Returns the hits of a search with their fields, such as `1 {Id}, 2 {Number, Trade}`.
pub async fn found_orders(helpdesk: &Helpdesk, text: &str) -> String {
    let describe = |hit: &SearchHit| format!("{} {:?}", hit.order.id, hit.fields);
    let hits: Vec<String> = search(helpdesk, text).await.hits.iter().map(describe).collect();

    hits.join(", ")
}
