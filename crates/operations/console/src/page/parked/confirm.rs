//! Confirmation page for requeuing, dropping or restoring parked messages.

use askama::Template;
use axum::response::Response;
use store::StoreError;
use store::parked::{ParkedState, ParkedTable};

use super::selection::{back_path, selected_messages};
use crate::console::ConsoleState;
use crate::format::messages;
use crate::layout::{Layout, render};
use crate::snapshot::GROUP_MAX;
use crate::text::Texts;

#[derive(Template)]
#[template(path = "parked_confirm.html")]
struct ConfirmPage {
    layout: Layout,
    /// Address to which the form is posted.
    target: String,
    /// Question with the number of messages. `None` means that the action would change none.
    question: Result<Option<String>, StoreError>,
    /// Label of the button that confirms.
    button_label: &'static str,
    ids: Vec<i64>,
    back: String,
    is_drop: bool,
    /// Reason why the button is disabled.
    disabled_reason: Option<&'static str>,
}

/// The parts of the page that depend on the action to confirm.
struct Prompt {
    /// Last segment of the path to which the form is posted.
    slug: &'static str,
    /// State of the messages to which the action applies.
    state: ParkedState,
    question: fn(Texts, String) -> String,
    button_label: &'static str,
}

impl Prompt {
    fn for_action(action: &str, texts: Texts) -> Self {
        match action {
            "drop" => Self {
                slug: "parked-drop",
                state: ParkedState::OnHold,
                question: Texts::confirm_drop,
                button_label: texts.drop(),
            },
            "restore" => Self {
                slug: "parked-restore",
                state: ParkedState::Dropped,
                question: Texts::confirm_restore,
                button_label: texts.restore(),
            },
            _ => Self {
                slug: "parked-requeue",
                state: ParkedState::OnHold,
                question: Texts::confirm_requeue,
                button_label: texts.requeue(),
            },
        }
    }
}

/// Asks for confirmation before messages are changed. It is a page, not a dialog, because browsers may block scripts.
pub(crate) async fn show(console: ConsoleState, layout: Layout) -> Response {
    let texts = layout.texts;
    let layout = layout.with_title(texts.confirm_title().to_owned()).without_refresh();
    let prompt = Prompt::for_action(layout.request.query.get("action"), texts);

    let table = ParkedTable::new(console.client());
    let count = match selected_messages(&layout.request.query) {
        // The count goes one beyond `GROUP_MAX`, so that the page can show "or more".
        Some(selection) => {
            table
                .count_up_to(&selection.filter, prompt.state, selection.until, GROUP_MAX + 1)
                .await
        }
        None => Ok(0),
    };

    let disabled_reason = match count {
        Ok(0) => Some(texts.nothing_chosen()),
        Err(_) => Some(texts.load_failed()),
        _ if !layout.may_act() => Some(texts.why_disabled()),
        _ if prompt.slug == "parked-requeue" && console.context.broker.is_none() => Some(texts.why_no_broker()),
        _ => None,
    };
    let question = count.map(|count| (count > 0).then(|| (prompt.question)(texts, messages(count, texts))));

    render(&ConfirmPage {
        target: layout.action(prompt.slug),
        question,
        button_label: prompt.button_label,
        ids: layout.request.query.numbers("id"),
        back: layout.link(&back_path(&layout.request.query)),
        is_drop: prompt.slug == "parked-drop",
        disabled_reason,
        layout,
    })
}
