//! Page of the parked messages with one row per reason, and the actions on them that are still running.

use askama::Template;
use axum::response::Response;
use helpdesk::ParkedAdvice;
use store::parked::ParkedGroup;

use super::selection::can_requeue;
use crate::console::ConsoleState;
use crate::format::{encode, messages};
use crate::layout::{Layout, render};
use crate::notice::Notice;

#[derive(Template)]
#[template(path = "parked.html")]
struct GroupsPage {
    layout: Layout,
    groups: Vec<ParkedGroup>,
    running: Vec<Notice>,
    advice: Option<ParkedAdvice>,
    has_broker: bool,
}

pub(crate) async fn show(console: ConsoleState, layout: Layout) -> Response {
    let database = layout.snapshot.database.value();
    let groups = database.map_or_else(Vec::new, |database| database.groups.clone());
    let running = database
        .into_iter()
        .flat_map(|database| &database.under_way)
        .filter(|row| row.action.action.starts_with("parked."))
        .map(|row| Notice::of(row, &layout.request, &layout.locale()))
        .collect();

    let advice = match database {
        Some(_) => ParkedAdvice::load(&console.client()).await.ok(),
        None => None,
    };

    render(&GroupsPage {
        groups,
        advice,
        running,
        has_broker: console.context.broker.is_some(),
        layout,
    })
}

impl GroupsPage {
    fn advice(&self, reason: &str) -> Option<String> {
        self.advice.as_ref()?.for_code(reason, self.layout.language())
    }

    fn count(&self, group: &ParkedGroup) -> String {
        messages(group.messages, self.layout.texts)
    }

    fn list_link(&self, group: &ParkedGroup) -> String {
        self.layout
            .link(&format!("/console/parked/list?reason={}", encode(&group.reason)))
    }

    /// Returns the link to the confirmation of an action on a whole group. `until` is the ID of the group's newest
    /// message, so that the action leaves out messages that are parked after the operator has seen the page.
    fn confirm_link(&self, action: &str, group: &ParkedGroup) -> String {
        let reason = encode(&group.reason);
        self.layout.link(&format!(
            "/console/parked/confirm?action={action}&reason={reason}&until={}",
            group.last_id
        ))
    }
}
