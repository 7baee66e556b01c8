//! Page that lists timers, by subject and kind.

use anyhow::Result;
use askama::Template;
use axum::response::Response;
use order::TimerState;
use outbox::{Timer, TimerFilter};

use crate::console::{Console, ConsoleState};
use crate::layout::{Layout, render};
use crate::page::ROWS;

#[derive(Template)]
#[template(path = "timers.html")]
struct TimersPage {
    l: Layout,
    subject: String,
    kind: String,
    rows: Result<Vec<Timer>>,
}

pub(crate) async fn show(console: ConsoleState, l: Layout) -> Response {
    let l = l.without_refresh();
    let [subject, kind] = ["subject", "kind"].map(|name| l.request.query.optional(name).map(str::to_owned));
    // With a subject the page shows all of its timers, otherwise only the next to fire.
    let filter = TimerFilter {
        state: subject.is_none().then_some(TimerState::Armed),
        subject,
        kind,
    };
    let rows = load(&console, &filter).await;
    render(&TimersPage {
        subject: filter.subject.unwrap_or_default(),
        kind: filter.kind.unwrap_or_default(),
        rows,
        l,
    })
}

async fn load(console: &Console, filter: &TimerFilter) -> Result<Vec<Timer>> {
    Ok(outbox::timers(&mut *console.context.pool.get().await?, filter, ROWS as usize).await?)
}

impl TimersPage {
    fn state(&self, timer: &Timer) -> &'static str {
        match timer.state {
            TimerState::Armed => self.l.t.timer_armed,
            TimerState::Fired => self.l.t.timer_fired,
            TimerState::Cancelled => self.l.t.timer_cancelled,
        }
    }
}
