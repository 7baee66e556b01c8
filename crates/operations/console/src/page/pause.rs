//! Page on which an operator confirms the start or the end of a pause.

use anyhow::Result;
use askama::Template;
use axum::response::Response;
use helpdesk::Action;

use crate::console::ConsoleState;
use crate::layout::{Layout, render};
use crate::snapshot::within_timeout;
use crate::text::pause::Texts;

#[derive(Template)]
#[template(path = "pause.html")]
struct PausePage {
    layout: Layout,
    texts: Texts,
    /// Action that can succeed now.
    offer: Result<Option<Action>>,
}

pub(crate) async fn show(console: ConsoleState, mut layout: Layout) -> Response {
    // The page does not refresh, so it must not rely on a snapshot that may be old.
    let pause = within_timeout(store::pause::current_pause(&console.context.client)).await;
    if let Ok(since) = pause {
        layout.paused_since = since;
    }

    let offer = pause.map_err(anyhow::Error::msg).map(|since| match since {
        Some(_) => Some(Action::ClosingResume),
        None if layout.is_watching() => None,
        None => Some(Action::ClosingPause),
    });

    render(&PausePage {
        texts: layout.pause_texts(),
        layout: layout.without_refresh(),
        offer,
    })
}
