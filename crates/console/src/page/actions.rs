//! Page that lists the actions of operators, the newest first.

use askama::Template;
use axum::response::Response;
use store::{ActionRow, OperatorActions, StoreError};

use crate::console::ConsoleState;
use crate::layout::{Layout, render};
use crate::page::{ROWS, last_of_full_page};

#[derive(Template)]
#[template(path = "actions.html")]
struct ActionsPage {
    layout: Layout,
    rows: Result<Vec<ActionRow>, StoreError>,
    next: Option<String>,
}

pub(crate) async fn show(console: ConsoleState, layout: Layout) -> Response {
    let before = layout.request.query.get("before").parse().unwrap_or(i64::MAX);

    let rows = OperatorActions::new(console.client()).page(before, ROWS).await;
    let next = last_of_full_page(&rows).map(|last| layout.link(&format!("/console/actions?before={}", last.id)));

    render(&ActionsPage { rows, next, layout })
}
