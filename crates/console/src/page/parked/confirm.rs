//! Page that asks before parked messages are requeued, dropped or restored.

use askama::Template;
use axum::response::Response;
use store::{ParkedState, ParkedTable};

use super::selection::{back_path, selected_messages};
use crate::console::ConsoleState;
use crate::format::messages;
use crate::layout::{Layout, render};
use crate::snapshot::GROUP_MAX;
use crate::text::fill;

#[derive(Template)]
#[template(path = "parked_confirm.html")]
struct ConfirmPage {
    l: Layout,
    /// Address to which the form is posted.
    target: String,
    /// Question with the number of messages, or the reason why there is nothing to confirm.
    question: Result<String, String>,
    /// Label of the button that confirms.
    yes: &'static str,
    ids: Vec<i64>,
    back: String,
    is_drop: bool,
    /// Reason why the button is disabled.
    why_not: Option<&'static str>,
}

/// Asks for confirmation before messages are changed. It is a page, not a dialog, because browsers may block scripts.
pub(crate) async fn show(console: ConsoleState, l: Layout) -> Response {
    let l = Layout {
        title: l.t.confirm_title.to_owned(),
        ..l
    }
    .without_refresh();
    let t = l.t;
    let (action, state, question, yes) = match l.request.query.get("action") {
        "drop" => ("parked-drop", ParkedState::Held, t.confirm_drop, t.drop),
        "restore" => ("parked-restore", ParkedState::Dropped, t.confirm_restore, t.restore),
        _ => ("parked-requeue", ParkedState::Held, t.confirm_requeue, t.requeue),
    };
    let table = ParkedTable::new(console.client());
    let count = match selected_messages(&l.request.query) {
        // The count goes one beyond `GROUP_MAX`, so that the page can show "or more".
        Some(selection) => {
            table
                .count_up_to(&selection.filter, state, selection.until, GROUP_MAX + 1)
                .await
        }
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
        Err(why) => Err(fill(t.cannot_load, &[&why])),
    };
    let target = l.link(&format!("/console/act/{action}"));
    let (ids, back) = (l.request.query.numbers("id"), l.link(&back_path(&l.request.query)));
    render(&ConfirmPage {
        target,
        question,
        yes,
        ids,
        back,
        is_drop: action == "parked-drop",
        why_not,
        l,
    })
}
