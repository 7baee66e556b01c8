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
    layout: Layout,
    search_text: String,
    found: Result<Vec<ListedOrder>>,
    /// Text for a search without results.
    no_results: Option<String>,
    /// `None` means that the main list shows the overdue orders itself.
    overdue: Option<Result<LoadedList>>,
    selection: Selection,
    list: Result<LoadedList>,
    /// Note that explains which orders the list covers, if it does not cover all.
    coverage_note: Option<String>,
}

/// Maximum number of overdue orders above the list.
const ROWS_ON_TOP: usize = 10;

pub(crate) async fn show(console: ConsoleState, layout: Layout) -> Response {
    // `?order=` opens the page of an order whose ID cannot be part of a path (see `order_path`).
    let id = layout.request.query.exact("order").unwrap_or_default().to_owned();
    if !id.is_empty() {
        return order_page(&console, layout, &id).await;
    }

    // Copied IDs often have spaces around them.
    let search_text = layout.request.query.exact("id").unwrap_or_default().trim().to_owned();
    let found = if search_text.is_empty() {
        Ok(Vec::new())
    } else {
        search(&console, &search_text).await
    };
    if let Ok(orders) = &found
        && orders.iter().any(|order| order.id == search_text)
    {
        return Redirect::to(&layout.request.link(&order_path(&search_text))).into_response();
    }

    let is_empty = !search_text.is_empty() && found.as_ref().is_ok_and(Vec::is_empty);
    let unknown = if console.has_remote_orders() {
        layout.texts.remote_order
    } else {
        layout.texts.found_none
    };
    let no_results = is_empty.then(|| fill(unknown, &[&plain(&search_text)]));

    let selection = Selection::parse(&layout.request.query);
    let overdue = async {
        let is_listed = selection.filter == OrderFilter::Overdue;
        if is_listed {
            None
        } else {
            Some(source::load(&console, &Selection::OVERDUE, ROWS_ON_TOP).await)
        }
    };
    let (overdue, list) = tokio::join!(overdue, source::load(&console, &selection, ROWS as usize));
    let coverage_note = coverage_note(&console, &layout, selection.filter, &list);

    // A refresh would move the rows away under the pointer.
    render(&OrdersPage {
        layout: layout.without_refresh(),
        search_text,
        found,
        no_results,
        overdue,
        selection,
        list,
        coverage_note,
    })
}

async fn search(console: &Console, search_text: &str) -> Result<Vec<ListedOrder>> {
    let mut connection = console.context.pool.get().await?;

    // A prefix that is too long or has control characters matches no ID, so PostgreSQL is not queried. `OrderId::new`
    // is called only for its error, which explains the rule.
    if search_text.len() > OrderId::LENGTH_MAX || search_text.chars().any(char::is_control) {
        OrderId::new(search_text)?;
        bail!("not a valid order ID");
    }

    let mut lines = shop::orders_like(&mut connection, search_text, ROWS).await?;
    let statuses = lines
        .iter_mut()
        .map(|line| (line.id.as_str(), &mut line.status))
        .collect();
    console.mark_unclassified(statuses).await?;

    Ok(lines.into_iter().map(listed_order).collect())
}

fn listed_order(line: OrderLine) -> ListedOrder {
    let has_deadline = !Deadline::at(line.payment_deadline).is_never();

    ListedOrder {
        id: line.id,
        status: Some(line.status),
        deadline: has_deadline.then_some(line.payment_deadline),
        amount: Some(Money {
            minor: line.amount_minor,
            currency: line.currency,
        }),
    }
}

fn coverage_note(console: &Console, layout: &Layout, filter: OrderFilter, list: &Result<LoadedList>) -> Option<String> {
    let is_from_service = list.as_ref().ok()?.is_from_service;
    match filter {
        OrderFilter::Parked => Some(fill(layout.texts.list_of_parked, &[&number(PARKED_ORDERS_MAX)])),
        _ if is_from_service => Some(layout.texts.list_from_service.to_owned()),
        _ if console.context.service.is_some() => Some(layout.texts.list_of_loaded.to_owned()),
        _ if console.has_remote_orders() => Some(layout.texts.list_of_found.to_owned()),
        _ => None,
    }
}

impl OrdersPage {
    fn filters(&self) -> Vec<MenuEntry> {
        let entry = |(filter, text)| MenuEntry {
            href: self.layout.link(&Selection::of(filter).path()),
            text,
            is_current: filter == self.selection.filter,
        };
        selection::filters(self.layout.texts).map(entry).collect()
    }

    fn all_overdue(&self) -> String {
        self.layout.link(&Selection::OVERDUE.path())
    }

    /// Returns the links that sort the list. A shop's service offers only one direction.
    fn directions(&self, list: &LoadedList) -> Vec<MenuEntry> {
        if list.is_from_service {
            return Vec::new();
        }

        let entry = |is_latest_first| {
            let selection = Selection {
                filter: self.selection.filter,
                is_latest_first,
                after: None,
            };
            MenuEntry {
                href: self.layout.link(&selection.path()),
                text: if is_latest_first {
                    self.layout.texts.latest_first
                } else {
                    self.layout.texts.earliest_first
                },
                is_current: is_latest_first == self.selection.is_latest_first,
            }
        };
        [true, false].map(entry).into()
    }

    /// Returns the link to the first page, unless this is the first page.
    fn first_page(&self) -> Option<String> {
        let first = Selection {
            after: None,
            ..self.selection.clone()
        };
        self.selection.after.is_some().then(|| self.layout.link(&first.path()))
    }

    fn next_page(&self) -> Option<String> {
        let list = self.list.as_ref().ok()?;
        let cursor = list.page.next.clone()?;

        let next = Selection {
            after: Some(cursor),
            ..self.selection.clone()
        };
        Some(self.layout.link(&next.path()))
    }
}
