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
    layout: Layout,
    subject: String,
    kind: String,
    rows: Result<Vec<Timer>>,
}

pub(crate) async fn show(console: ConsoleState, layout: Layout) -> Response {
    let layout = layout.without_refresh();
    let subject = layout.request.query.optional("subject").map(str::to_owned);
    let kind = layout.request.query.optional("kind").map(str::to_owned);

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
        layout,
    })
}

async fn load(console: &Console, filter: &TimerFilter) -> Result<Vec<Timer>> {
    let mut connection = console.context.pool.get().await?;
    Ok(outbox::timers(&mut connection, filter, ROWS as usize).await?)
}

impl TimersPage {
    fn state(&self, timer: &Timer) -> &'static str {
        match timer.state {
            TimerState::Armed => self.layout.texts.timer_armed(),
            TimerState::Fired => self.layout.texts.timer_fired(),
            TimerState::Cancelled => self.layout.texts.timer_cancelled(),
        }
    }
}
