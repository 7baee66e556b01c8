//! Page of the processes, as their heartbeats describe them.

use askama::Template;
use axum::response::Response;
use store::StoreError;
use store::monitoring::{ProcessRow, Processes};
use support::format::number;
use time::OffsetDateTime;

use crate::console::ConsoleState;
use crate::format::duration_in;
use crate::layout::{Layout, render};

#[derive(Template)]
#[template(path = "processes.html")]
struct ProcessesPage {
    layout: Layout,
    rows: Vec<ProcessRow>,
    /// Each hour with the number of orders and timers that the sweep settled because no message arrived in time.
    rescued: Result<Vec<(OffsetDateTime, String)>, StoreError>,
}

pub(crate) async fn show(console: ConsoleState, layout: Layout) -> Response {
    let rescued = Processes::new(console.client())
        .rescued_by_hour()
        .await
        .map(|hours| hours.into_iter().map(|(hour, count)| (hour, number(count))).collect());
    let rows = layout
        .snapshot
        .database
        .value()
        .map_or_else(Vec::new, |database| database.processes.clone());

    render(&ProcessesPage { rows, rescued, layout })
}

impl ProcessesPage {
    fn uptime(&self, process: &ProcessRow) -> String {
        duration_in(process.up_for, self.layout.language())
    }

    /// Returns the counters of a process that are above zero.
    fn counters(&self, process: &ProcessRow) -> String {
        let counters: Vec<String> = process
            .heartbeat
            .counters
            .iter()
            .filter(|(_, count)| **count > 0)
            .map(|(name, count)| format!("{} {}", self.layout.names().counter(name), number(*count)))
            .collect();

        if counters.is_empty() {
            "–".to_owned()
        } else {
            counters.join(" · ")
        }
    }
}
