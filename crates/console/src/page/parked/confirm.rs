use std::sync::Arc;

use askama::Template;
use axum::extract::{Extension, State};
use axum::response::Response;
use store::{ParkedState, ParkedTable};
use worker::ParkedSelection;

use super::selection::{back_path, selected_messages};
use crate::console::Console;
use crate::format::messages;
use crate::layout::{Layout, render};
use crate::page_request::PageRequest;
use crate::snapshot::GROUP_MAX;
use crate::text::fill;

#[derive(Template)]
#[template(path = "parked_confirm.html")]
struct ConfirmPage {
    l: Layout,
    action: &'static str,
    question: Result<String, String>,
    cutoff: Option<String>,
    yes: &'static str,
    ids: Vec<i64>,
    reason: String,
    until: String,
    back: String,
    is_drop: bool,
    /// Reason why the button is disabled.
    why_not: Option<&'static str>,
}

/// Asks for confirmation before messages are changed. It is a page, not a dialog, because browsers may block scripts.
pub(crate) async fn show(State(console): State<Arc<Console>>, Extension(request): Extension<PageRequest>) -> Response {
    let (action, state) = match request.query.get("action") {
        "drop" => ("parked-drop", ParkedState::Held),
        "restore" => ("parked-restore", ParkedState::Dropped),
        _ => ("parked-requeue", ParkedState::Held),
    };
    let title = request.texts().confirm_title;
    let l = Layout::new(&console, request, title).await.still();
    let t = l.t;
    let (question, yes) = match action {
        "parked-drop" => (t.confirm_drop, t.drop),
        "parked-restore" => (t.confirm_restore, t.restore),
        _ => (t.confirm_requeue, t.requeue),
    };
    let count = match selected_messages(&l.request.query) {
        Some(choice) => count(&console, &choice, state).await,
        None => Ok(0),
    };
    let why_not = match count {
        Ok(0) | Err(_) => Some(t.nothing_chosen),
        _ if !l.may_act() => Some(t.why_disabled),
        _ if action == "parked-requeue" && console.context.broker.is_none() => Some(t.why_no_broker),
        _ => None,
    };
    let question = match count {
        Ok(0) => Err(t.nothing_chosen.to_owned()),
        Ok(count) => Ok(fill(question, &[&messages(count, t)])),
        Err(why) => Err(fill(t.cannot_look, &[&why])),
    };
    let query = &l.request.query;
    let page = ConfirmPage {
        action,
        question,
        cutoff: query.optional("until").map(|until| fill(t.confirm_cutoff, &[&until])),
        yes,
        ids: query.numbers("id"),
        reason: query.get("reason").to_owned(),
        until: query.get("until").to_owned(),
        back: l.link(&back_path(query)),
        is_drop: action == "parked-drop",
        why_not,
        l,
    };
    render(&page)
}

async fn count(console: &Console, choice: &ParkedSelection, state: ParkedState) -> Result<i64, String> {
    let table = ParkedTable::new(console.context.client.clone());
    // One more than is shown, so that the page can display "or more".
    let count = table.count_up_to(&choice.filter, state, choice.until, GROUP_MAX + 1).await;
    count.map_err(|error| error.to_string())
}
