use std::sync::Arc;

use askama::Template;
use axum::extract::{Extension, State};
use axum::response::Response;
use store::ParkedGroup;
use time::OffsetDateTime;

use crate::console::Console;
use crate::format::{encode, messages, plain};
use crate::layout::{Layout, Notice, render};
use crate::page_request::PageRequest;
use crate::text::advice;

#[derive(Template)]
#[template(path = "parked.html")]
struct GroupsPage {
    l: Layout,
    groups: Vec<Group>,
    running: Vec<Notice>,
    has_broker: bool,
}

/// Parked messages with the same reason.
struct Group {
    reason: String,
    count: String,
    first_at: OffsetDateTime,
    last_at: OffsetDateTime,
    detail: String,
    advice: &'static str,
    list: String,
    requeue: String,
    drop: String,
}

pub(crate) async fn show(State(console): State<Arc<Console>>, Extension(request): Extension<PageRequest>) -> Response {
    let title = request.texts().parked;
    let l = Layout::new(&console, request, title).await;
    let (groups, running) = match l.snapshot.books.value() {
        None => (Vec::new(), Vec::new()),
        Some(books) => {
            let groups = books.groups.iter().map(|parked| group(parked, &l)).collect();
            let actions = books.under_way.iter().filter(|row| row.action.action.starts_with("parked."));
            (groups, actions.map(|row| l.notice(row)).collect())
        }
    };
    render(&GroupsPage { groups, running, has_broker: console.context.broker.is_some(), l })
}

fn group(group: &ParkedGroup, l: &Layout) -> Group {
    let reason = encode(&group.reason);
    // The last ID limits the action to messages that the operator has seen.
    let confirm = |action: &str| {
        l.link(&format!("/console/parked/confirm?action={action}&reason={reason}&until={}", group.last_id))
    };
    Group {
        reason: plain(&group.reason),
        count: messages(group.messages, l.t),
        first_at: group.first_at,
        last_at: group.last_at,
        detail: plain(group.detail.as_deref().unwrap_or_default()),
        advice: advice(&group.reason, l.request.language),
        list: l.link(&format!("/console/parked/list?reason={reason}")),
        requeue: confirm("requeue"),
        drop: confirm("drop"),
    }
}
