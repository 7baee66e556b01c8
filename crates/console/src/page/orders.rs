//! Page that searches orders by the beginning of their ID, and lists those that are pending past their deadline.

use anyhow::{Result, bail};
use askama::Template;
use axum::response::{IntoResponse, Redirect, Response};
use order::OrderId;
use shop::OrderLine;

use crate::console::{Console, ConsoleState};
use crate::format::{order_path, plain};
use crate::layout::{Layout, render};
use crate::page::ROWS;
use crate::page::order::page as order_page;
use crate::text::fill;

#[derive(Template)]
#[template(path = "orders.html")]
struct OrdersPage {
    l: Layout,
    search_text: String,
    found: Result<Vec<OrderLine>>,
    /// Text for a search without results.
    nothing: Option<String>,
    overdue: Result<Vec<OrderLine>>,
}

pub(crate) async fn show(console: ConsoleState, l: Layout) -> Response {
    // `?order=` opens the page of an order whose ID cannot be part of a path (see `order_path`).
    if let Some(id) = l.request.query.exact("order").filter(|id| !id.is_empty()).map(str::to_owned) {
        return order_page(&console, l, &id).await;
    }
    // Copied IDs often have blanks around them.
    let search_text = l.request.query.exact("id").unwrap_or_default().trim().to_owned();
    let found = if search_text.is_empty() { Ok(Vec::new()) } else { search(&console, &search_text).await };
    if found.as_ref().is_ok_and(|found| found.iter().any(|line| line.id == search_text)) {
        return Redirect::to(&l.request.link(&order_path(&search_text))).into_response();
    }
    let l = l.without_refresh();
    let overdue = overdue_orders(&console).await;
    let is_empty = !search_text.is_empty() && found.as_ref().is_ok_and(Vec::is_empty);
    let unknown = if console.has_remote_orders() { l.t.remote_order } else { l.t.found_none };
    let nothing = is_empty.then(|| fill(unknown, &[&plain(&search_text)]));
    render(&OrdersPage { found, overdue, nothing, search_text, l })
}

async fn search(console: &Console, search_text: &str) -> Result<Vec<OrderLine>> {
    let mut connection = console.context.pool.get().await?;
    // A text that is too long or has control characters begins no ID, so it is not sent to PostgreSQL. `OrderId::new`
    // is called only for its error, which explains the rule.
    if search_text.len() > OrderId::LENGTH_MAX || search_text.chars().any(char::is_control) {
        OrderId::new(search_text)?;
        bail!("not a valid order ID");
    }
    Ok(shop::orders_like(&mut connection, search_text, ROWS).await?)
}

async fn overdue_orders(console: &Console) -> Result<Vec<OrderLine>> {
    Ok(shop::overdue_orders(&mut *console.context.pool.get().await?, ROWS).await?)
}
