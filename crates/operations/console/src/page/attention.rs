//! The list of the problems that need attention, grouped by cause. With `?problem=`, the page of one problem.

use askama::Template;
use axum::response::Response;
use helpdesk::{AttentionItem, HelpdeskError, SearchText};

use super::listing::{PageNumber, Tally};
use crate::console::ConsoleState;
use crate::format::encode;
use crate::layout::{Layout, render};

/// Maximum number of problems of each kind that are loaded.
const ITEMS_MAX: i64 = 5_000;

#[derive(Template)]
#[template(path = "problem.html")]
struct ProblemPage {
    layout: Layout,
    item: AttentionItem,
}

#[derive(Template)]
#[template(path = "attention.html")]
struct ListPage {
    layout: Layout,
    list: Result<List, HelpdeskError>,
}

/// Problems that match the filter.
struct List {
    /// Groups of all causes, the one with the oldest problem first. Only those of the page have items.
    groups: Vec<Group>,
    total: Tally,
    number: PageNumber,
    is_complete: bool,
}

#[derive(Default)]
struct Group {
    code: String,
    name: &'static str,
    total: Tally,
    items: Vec<AttentionItem>,
}

pub(crate) async fn show(console: ConsoleState, layout: Layout) -> Response {
    let helpdesk = &console.context.helpdesk;
    let layout = layout.without_refresh();
    let query = &layout.request.query;

    // After a decision, the address of a problem shows the list.
    let item = match query.exact("problem") {
        Some(key) => {
            helpdesk
                .problem(key, query.exact("transaction").unwrap_or_default())
                .await
        }
        None => Ok(None),
    };
    let list = match item {
        Ok(Some(item)) => {
            let title = item.cause(layout.language()).1.to_owned();
            return render(&ProblemPage {
                layout: layout.with_title(title),
                item,
            });
        }
        Ok(None) => helpdesk.attention_overview(ITEMS_MAX).await,
        Err(error) => Err(error),
    };

    let list = list.map(|(items, is_complete)| List::new(items, is_complete, &layout));
    render(&ListPage { layout, list })
}

impl List {
    fn has_other_groups(&self) -> bool {
        self.groups.iter().any(|group| group.items.is_empty())
    }

    fn new(mut items: Vec<AttentionItem>, is_complete: bool, layout: &Layout) -> Self {
        let query = &layout.request.query;
        if let Ok(text) = SearchText::parse(query.get("number")) {
            items.retain(|item| {
                let trade_no = item.trade().map(|(_, number)| number);
                let refund_no = item.record().map(|record| &*record.refund_no);
                let parts = [item.order_label(), trade_no, item.transaction_id()];
                text.is_part_of(parts.into_iter().flatten())
                    || [item.order_id(), refund_no].contains(&Some(text.as_str()))
            });
        }

        let mut groups: Vec<Group> = Vec::new();
        let mut total = Tally::default();
        for item in items {
            let (code, name) = item.cause(layout.language());
            let position = groups.iter().position(|group| group.code == code).unwrap_or_else(|| {
                groups.push(Group {
                    code: code.to_owned(),
                    name,
                    ..Group::default()
                });
                groups.len() - 1
            });

            groups[position].total.add(item.amount());
            if query.optional("cause").is_none_or(|cause| cause == code) {
                total.add(item.amount());
                groups[position].items.push(item);
            }
        }

        let number = PageNumber::of(&layout.request, total.count);
        let mut positions = 0..;
        for group in &mut groups {
            group.items.retain(|_| {
                positions
                    .next()
                    .is_some_and(|position| number.rows().contains(&position))
            });
        }
        Self {
            groups,
            total,
            number,
            is_complete,
        }
    }
}
