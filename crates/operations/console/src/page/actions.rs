//! Page that lists the actions of operators, the newest first.

use askama::Template;
use axum::response::Response;
use helpdesk::ActionDescription;
use store::StoreError;
use store::monitoring::{ActionRow, OperatorActions};

use crate::console::ConsoleState;
use crate::layout::{Layout, render};
use crate::notice::label_orders;
use crate::page::{ROWS, last_of_full_page};
use crate::users_file::Role;

#[derive(Template)]
#[template(path = "actions.html")]
struct ActionsPage {
    layout: Layout,
    rows: Result<Vec<ActionRow>, StoreError>,
    next: Option<String>,
}

pub(crate) async fn show(console: ConsoleState, layout: Layout) -> Response {
    let before = layout.request.query.get("before").parse().unwrap_or(i64::MAX);

    let mut rows = OperatorActions::new(console.client()).page(before, ROWS).await;
    if let Ok(rows) = &mut rows {
        label_orders(&console, rows).await;
    }

    let next = last_of_full_page(&rows).map(|last| layout.link(&format!("/console/actions?before={}", last.id)));

    render(&ActionsPage { rows, next, layout })
}

impl ActionsPage {
    fn describe(&self, row: &ActionRow) -> ActionDescription {
        ActionDescription::of(row, &self.layout.locale())
    }

    fn role(&self, row: &ActionRow) -> &'static str {
        let texts = self.layout.texts;
        if row.action.role == Role::Act.as_str() {
            texts.may_act()
        } else {
            texts.may_look()
        }
    }

    /// Returns the stored English texts, if they have more than the description.
    fn record(&self, row: &ActionRow) -> Option<String> {
        match &row.action.before {
            Some(before) => Some(format!(
                "before: {before}\nafter: {}",
                row.after.as_deref().unwrap_or("-")
            )),
            None => self.describe(row).detail,
        }
    }
}
