use std::sync::Arc;

use askama::Template;
use axum::extract::{Extension, State};
use axum::response::Response;
use store::{ProcessRow, Processes};
use time::OffsetDateTime;

use crate::console::Console;
use crate::format::{duration, number};
use crate::layout::{Layout, render};
use crate::page_request::PageRequest;

#[derive(Template)]
#[template(path = "processes.html")]
struct ProcessesPage {
    l: Layout,
    rows: Vec<Row>,
    rescued: Result<Vec<(OffsetDateTime, String)>, String>,
}

struct Row {
    id: String,
    host: String,
    pid: u32,
    version: String,
    roles: String,
    up: String,
    seen_at: OffsetDateTime,
    is_silent: bool,
    leads: bool,
    held: String,
    counters: String,
}

pub(crate) async fn show(State(console): State<Arc<Console>>, Extension(request): Extension<PageRequest>) -> Response {
    let title = request.texts().processes;
    let l = Layout::new(&console, request, title).await;
    let rescued = Processes::new(console.context.client.clone()).rescued_by_hour().await;
    let rescued = rescued.map_err(|error| error.to_string());
    let rows = l.snapshot.books.value().map_or_else(Vec::new, |books| books.processes.iter().map(row).collect());
    let rescued = rescued.map(|hours| hours.into_iter().map(|(hour, count)| (hour, number(count))).collect());
    render(&ProcessesPage { rows, rescued, l })
}

fn row(process: &ProcessRow) -> Row {
    let heartbeat = &process.heartbeat;
    let counters: Vec<String> = heartbeat
        .counters
        .iter()
        .filter(|(_, count)| **count > 0)
        .map(|(name, count)| format!("{name} {}", number(*count)))
        .collect();
    Row {
        id: heartbeat.id.clone(),
        host: heartbeat.host.clone(),
        pid: heartbeat.pid,
        version: heartbeat.version.clone(),
        roles: heartbeat.roles.join(", "),
        up: duration(process.up_for),
        seen_at: process.seen_at,
        is_silent: process.is_silent(),
        leads: heartbeat.sweep_leader && !process.is_silent(),
        held: number(heartbeat.held_orders),
        counters: if counters.is_empty() { "–".to_owned() } else { counters.join(" · ") },
    }
}
