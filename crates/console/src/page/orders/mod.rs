//! Page that lists orders, with the overdue ones on top, and searches them by the beginning of their ID.
//! `selection.rs` reads filter, direction and position from the URL, and `source.rs` loads the lists.

mod selection;
mod source;

use anyhow::{Result, bail};
use askama::Template;
use axum::response::{IntoResponse, Redirect, Response};
use order::{Deadline, Money, OrderId};
use shop::OrderLine;
use store::{ListedOrder, OrderFilter, PARKED_ORDERS_MAX};

use self::selection::Selection;
use self::source::LoadedList;
use crate::console::{Console, ConsoleState};
use crate::format::{number, order_path, plain};
use crate::layout::{Layout, MenuEntry, render};
use crate::page::ROWS;
use crate::page::order::page as order_page;
use crate::text::fill;

#[derive(Template)]
#[template(path = "orders.html")]
struct OrdersPage {
    l: Layout,
    search_text: String,
    found: Result<Vec<ListedOrder>>,
    /// Text for a search without results.
    nothing: Option<String>,
    /// `None` means that the main list shows the overdue orders itself.
    overdue: Option<Result<LoadedList>>,
    selection: Selection,
    list: Result<LoadedList>,
    /// Sentence about orders that the list lacks.
    limit: Option<String>,
}

/// Maximum number of overdue orders above the list.
const ROWS_ON_TOP: usize = 10;

pub(crate) async fn show(console: ConsoleState, l: Layout) -> Response {
    // `?order=` opens the page of an order whose ID cannot be part of a path (see `order_path`).
    if let Some(id) = l
        .request
        .query
        .exact("order")
        .filter(|id| !id.is_empty())
        .map(str::to_owned)
    {
        return order_page(&console, l, &id).await;
    }
    // Copied IDs often have blanks around them.
    let search_text = l.request.query.exact("id").unwrap_or_default().trim().to_owned();
    let found = if search_text.is_empty() {
        Ok(Vec::new())
    } else {
        search(&console, &search_text).await
    };
    if found
        .as_ref()
        .is_ok_and(|found| found.iter().any(|line| line.id == search_text))
    {
        return Redirect::to(&l.request.link(&order_path(&search_text))).into_response();
    }
    let is_empty = !search_text.is_empty() && found.as_ref().is_ok_and(Vec::is_empty);
    let unknown = if console.has_remote_orders() {
        l.t.remote_order
    } else {
        l.t.found_none
    };
    let nothing = is_empty.then(|| fill(unknown, &[&plain(&search_text)]));
    let selection = Selection::parse(&l.request.query);
    let overdue = async {
        let is_listed = selection.filter == OrderFilter::Overdue;
        if is_listed {
            None
        } else {
            Some(source::load(&console, &Selection::OVERDUE, ROWS_ON_TOP).await)
        }
    };
    let (overdue, list) = tokio::join!(overdue, source::load(&console, &selection, ROWS as usize));
    let limit = limit(&console, &l, selection.filter, &list);
    // A refresh would move the rows away under the pointer.
    render(&OrdersPage {
        l: l.without_refresh(),
        search_text,
        found,
        nothing,
        overdue,
        selection,
        list,
        limit,
    })
}

async fn search(console: &Console, search_text: &str) -> Result<Vec<ListedOrder>> {
    let mut connection = console.context.pool.get().await?;
    // A text that is too long or has control characters begins no ID, so it is not sent to PostgreSQL. `OrderId::new`
    // is called only for its error, which explains the rule.
    if search_text.len() > OrderId::LENGTH_MAX || search_text.chars().any(char::is_control) {
        OrderId::new(search_text)?;
        bail!("not a valid order ID");
    }
    let listed = |OrderLine {
                      id,
                      status,
                      payment_deadline,
                      amount_minor,
                      currency,
                  }| ListedOrder {
        id,
        status: Some(status),
        deadline: Some(payment_deadline).filter(|at| !Deadline::at(*at).is_never()),
        amount: Some(Money {
            minor: amount_minor,
            currency,
        }),
    };
    Ok(shop::orders_like(&mut connection, search_text, ROWS)
        .await?
        .into_iter()
        .map(listed)
        .collect())
}

fn limit(console: &Console, l: &Layout, filter: OrderFilter, list: &Result<LoadedList>) -> Option<String> {
    let is_from_service = list.as_ref().ok()?.is_from_service;
    match filter {
        OrderFilter::Parked => Some(fill(l.t.list_of_parked, &[&number(PARKED_ORDERS_MAX)])),
        _ if is_from_service => Some(l.t.list_from_service.to_owned()),
        _ if console.context.service.is_some() => Some(l.t.list_of_loaded.to_owned()),
        _ if console.has_remote_orders() => Some(l.t.list_of_found.to_owned()),
        _ => None,
    }
}

impl OrdersPage {
    fn filters(&self) -> Vec<MenuEntry> {
        let entry = |(filter, text)| MenuEntry {
            href: self.l.link(&Selection::of(filter).path()),
            text,
            is_current: filter == self.selection.filter,
        };
        selection::filters(self.l.t).map(entry).collect()
    }

    fn all_overdue(&self) -> String {
        self.l.link(&Selection::OVERDUE.path())
    }

    /// Returns the links that sort the list. A shop's service offers only one direction.
    fn directions(&self, list: &LoadedList) -> Vec<MenuEntry> {
        let entry = |(is_latest_first, text)| MenuEntry {
            href: self.l.link(
                &Selection {
                    is_latest_first,
                    after: None,
                    ..self.selection.clone()
                }
                .path(),
            ),
            text,
            is_current: is_latest_first == self.selection.is_latest_first,
        };
        let directions = [(true, self.l.t.latest_first), (false, self.l.t.earliest_first)];
        if list.is_from_service {
            Vec::new()
        } else {
            directions.map(entry).into()
        }
    }

    /// Returns the link to the first page, unless this is the first page.
    fn first_page(&self) -> Option<String> {
        let first = Selection {
            after: None,
            ..self.selection.clone()
        };
        self.selection.after.is_some().then(|| self.l.link(&first.path()))
    }

    fn next_page(&self) -> Option<String> {
        let after = Some(self.list.as_ref().ok()?.page.next.clone()?);
        Some(
            self.l.link(
                &Selection {
                    after,
                    ..self.selection.clone()
                }
                .path(),
            ),
        )
    }
}
