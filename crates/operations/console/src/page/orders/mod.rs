//! Page that lists orders, with the overdue ones on top. With `?id=`, `search.rs` responds instead.
//! `selection.rs` reads filter, direction and position from the URL, and `source.rs` loads the lists.

mod line_notes;
mod search;
mod selection;
mod source;

use anyhow::Result;
use askama::Template;
use axum::response::Response;
use helpdesk::{BadSearchText, SearchText};
use store::orders::order_list::OrderFilter;
use support::format::number;

use self::line_notes::LineNotes;
use self::selection::Selection;
use self::source::LoadedList;
use crate::console::{Console, ConsoleState};
use crate::layout::{Layout, render};
use crate::menu::MenuEntry;
use crate::page::ROWS;
use crate::page::order::page as order_page;
use crate::queries::PARKED_ORDERS_MAX;

#[derive(Template)]
#[template(path = "orders.html")]
struct OrdersPage {
    layout: Layout,
    notes: LineNotes,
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

    match SearchText::parse(layout.request.query.exact("id").unwrap_or_default()) {
        Err(BadSearchText::Empty) => {}
        text => return search::page(&console, layout, text).await,
    }

    let selection = Selection::parse(&layout.request.query);
    let overdue = async {
        let is_listed = selection.filter == OrderFilter::Overdue;
        if is_listed {
            None
        } else {
            Some(source::load(&console, &Selection::OVERDUE, ROWS_ON_TOP, layout.now).await)
        }
    };
    let (overdue, list) = tokio::join!(overdue, source::load(&console, &selection, ROWS as usize, layout.now));
    let coverage_note = coverage_note(&console, &layout, selection.filter, &list);

    let lists = overdue.iter().chain([&list]).flatten();
    let ids: Vec<&str> = lists
        .flat_map(|list| &list.page.orders)
        .map(|order| order.id.as_str())
        .collect();
    let notes = LineNotes {
        numbers: console.context.helpdesk.numbers(&ids).await,
        paused: list.iter().flat_map(|list| list.paused.clone()).collect(),
        ..LineNotes::default()
    };

    // A refresh would move the rows away under the pointer.
    render(&OrdersPage {
        layout: layout.without_refresh(),
        notes,
        overdue,
        selection,
        list,
        coverage_note,
    })
}

fn coverage_note(console: &Console, layout: &Layout, filter: OrderFilter, list: &Result<LoadedList>) -> Option<String> {
    let is_from_service = list.as_ref().ok()?.is_from_service;
    match filter {
        OrderFilter::Parked => Some(layout.texts.list_of_parked(number(PARKED_ORDERS_MAX))),
        _ if is_from_service => Some(layout.texts.list_from_service().to_owned()),
        _ if console.context.service.is_some() => Some(layout.texts.list_of_loaded().to_owned()),
        _ if console.has_remote_orders() => Some(layout.texts.list_of_found().to_owned()),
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
                    self.layout.texts.latest_first()
                } else {
                    self.layout.texts.earliest_first()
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
