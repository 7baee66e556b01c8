//! Frame of every page: menu, refresh and language links, outages of the servers, and the result of the last action.

use std::sync::Arc;

use askama::Template;
use axum::extract::rejection::ExtensionRejection;
use axum::extract::{Extension, FromRequestParts};
use axum::response::{Html, IntoResponse, Response};
use http::StatusCode;
use http::request::Parts;
use store::{ActionRow, Mode, OperatorActions};
use time::OffsetDateTime;

use crate::console::Console;
use crate::format::{Moment, encode, plain};
use crate::page_request::{PageRequest, REFRESH_INTERVALS};
use crate::snapshot::Snapshot;
use crate::text::{Language, Texts, fill};

/// `Layout` has what `base.html` needs. Pages call it `l` in their templates.
pub(crate) struct Layout {
    pub(crate) request: PageRequest,
    /// Texts in the user's language.
    pub(crate) t: &'static Texts,
    pub(crate) title: String,
    pub(crate) snapshot: Snapshot,
    /// The database's time, or this machine's while the database has not responded.
    pub(crate) now: OffsetDateTime,
    pub(crate) notice: Option<Notice>,
    /// False for pages with forms to fill in: a refresh would empty them.
    pub(crate) refreshes: bool,
}

/// `Notice` reports an action that has just ended, or is still running.
pub(crate) struct Notice {
    /// CSS class for the colour: `good`, `bad` or `plain`.
    pub(crate) tone: &'static str,
    /// State of the action as a word in the user's language.
    pub(crate) state: &'static str,
    pub(crate) text: String,
    /// Items that are done, and all items.
    pub(crate) progress: Option<(i64, i64)>,
    /// ID of the action, if it can be undone.
    pub(crate) undo: Option<i64>,
}

/// Link in the menu, or among the choices of a page.
pub(crate) struct MenuEntry {
    pub(crate) href: String,
    pub(crate) text: &'static str,
    pub(crate) is_current: bool,
}

/// `Outage` reports a server that does not respond.
pub(crate) struct Outage {
    pub(crate) title: &'static str,
    pub(crate) error: String,
    pub(crate) since: Moment,
    /// Time of the data that the page shows instead; `None` means that there is none.
    pub(crate) shown: Option<Moment>,
}

/// `Layout` is an extractor, so it reads the state of the last action before the handler loads the page's content. In
/// the other order, a page could report an action as done and still show the rows from before it.
impl FromRequestParts<Arc<Console>> for Layout {
    type Rejection = ExtensionRejection;

    async fn from_request_parts(parts: &mut Parts, console: &Arc<Console>) -> Result<Self, Self::Rejection> {
        let Extension(request) = Extension::from_request_parts(parts, console).await?;
        Ok(Self::new(console, request).await)
    }
}

impl Layout {
    /// Creates the frame of a page. Its title is that of its entry in the menu.
    pub(crate) async fn new(console: &Console, request: PageRequest) -> Self {
        let snapshot = console.snapshots.latest().await;
        let (t, now) = (request.texts(), time_of(&snapshot));
        let mut layout = Self {
            t,
            title: String::new(),
            snapshot,
            now,
            notice: None,
            refreshes: true,
            request,
        };
        layout.title = layout
            .menu()
            .iter()
            .find(|entry| entry.is_current)
            .map_or("", |entry| entry.text)
            .to_owned();
        layout.notice = layout.load_notice(console).await;
        layout
    }

    /// Returns the frame of a page that does not refresh itself.
    pub(crate) fn without_refresh(self) -> Self {
        Self {
            refreshes: false,
            ..self
        }
    }

    /// Returns the refresh interval in seconds; 0 means never.
    pub(crate) fn every(&self) -> u32 {
        if self.refreshes { self.request.every } else { 0 }
    }

    /// Returns the notice for the action whose ID is in the query parameter `done`. The redirect after an action sets
    /// that parameter (`actions/mod.rs`).
    async fn load_notice(&self, console: &Console) -> Option<Notice> {
        let id: i64 = self.request.query.optional("done")?.parse().ok()?;
        let row = OperatorActions::new(console.client()).get(id).await.ok()??;
        Some(self.notice(&row))
    }

    pub(crate) fn notice(&self, row: &ActionRow) -> Notice {
        let (tone, state) = self.action_state(row);
        let action = &row.action;
        let after = row
            .after
            .as_deref()
            .map(|after| format!(": {after}"))
            .unwrap_or_default();
        let has_stopped = row.state != "begun" || row.is_abandoned();
        let can_be_undone = action.action == "parked.drop" && has_stopped && row.handled > 0;
        Notice {
            tone,
            state,
            text: plain(&format!("{} {}{after}", action.action, action.subject)),
            progress: action.total.map(|total| (row.handled.min(total), total)),
            undo: (can_be_undone && self.request.may_act()).then_some(row.id),
        }
    }

    /// Returns the CSS class and the word for the state of an action.
    pub(crate) fn action_state(&self, row: &ActionRow) -> (&'static str, &'static str) {
        match row.state.as_str() {
            "done" => ("good", self.t.action_done),
            "failed" => ("bad", self.t.action_failed),
            "refused" => ("bad", self.t.action_refused),
            _ if row.is_abandoned() => ("bad", self.t.action_abandoned),
            _ => ("plain", self.t.action_begun),
        }
    }

    pub(crate) fn language(&self) -> Language {
        self.request.language
    }

    pub(crate) fn menu(&self) -> Vec<MenuEntry> {
        let t = self.t;
        let pages = [
            ("/console", t.now),
            ("/console/lanes", t.lanes),
            ("/console/orders", t.orders),
            ("/console/parked", t.parked),
            ("/console/refunds", t.refunds),
            ("/console/gateways", t.gateways),
            ("/console/processes", t.processes),
            ("/console/timers", t.timers),
            ("/console/doctor", t.doctor),
            ("/console/audit", t.audit),
            ("/console/watch", t.watch),
            ("/console/actions", t.actions),
        ];
        let path = self.request.path.trim_end_matches('/');
        let is_current = |page: &str| path == page || (page != "/console" && path.starts_with(&format!("{page}/")));
        pages
            .map(|(page, text)| MenuEntry {
                href: self.request.link(page),
                text,
                is_current: is_current(page),
            })
            .into()
    }

    /// Returns each language with the link that chooses it, and true if it is the current one.
    pub(crate) fn languages(&self) -> Vec<(Language, String, bool)> {
        let back = encode(&self.request.path_with("done", ""));
        let link = |language: Language| {
            self.request
                .link_to(&format!("/console/language?to={}&back={back}", language.code()))
        };
        Language::ALL
            .map(|language| (language, link(language), language == self.request.language))
            .into()
    }

    /// Returns text and link of each refresh interval, and true if it is the current one.
    pub(crate) fn refresh_links(&self) -> Vec<(String, String, bool)> {
        let link = |every: u32| {
            let text = if every == 0 {
                self.t.refresh_off.to_owned()
            } else {
                fill(self.t.seconds_short, &[&every])
            };
            (text, self.request.here_every(every), every == self.request.every)
        };
        REFRESH_INTERVALS.into_iter().map(link).collect()
    }

    pub(crate) fn user_and_role(&self) -> String {
        let may = if self.request.may_act() {
            self.t.may_act
        } else {
            self.t.may_look
        };
        fill(self.t.user_and_role, &[&self.request.visitor.name, &may])
    }

    /// Returns the outages of PostgreSQL, RabbitMQ and the shop's database.
    pub(crate) fn outages(&self) -> Vec<Outage> {
        let (database, queues) = (&self.snapshot.database, &self.snapshot.queues);
        // The snapshot notes outages and responses by this machine's clock, so `self.now`, which is the database's
        // time, does not fit here.
        let now = OffsetDateTime::now_utc();
        let outage = |title, outage: &Option<(OffsetDateTime, String)>, shown: Option<OffsetDateTime>| {
            let (since, error) = outage.clone()?;
            let shown = shown.map(|at| Moment::of(at, now));
            Some(Outage {
                title,
                error: plain(&error),
                since: Moment::of(since, now),
                shown,
            })
        };
        let of_database = outage(
            self.t.outage_database,
            &database.outage,
            database.last.as_ref().map(|(_, at)| *at),
        );
        let of_queues = outage(
            self.t.outage_broker,
            &queues.outage,
            queues.last.as_ref().map(|(_, at)| *at),
        );
        let shop = database.value().and_then(|database| database.shop_outage.as_ref());
        let of_shop = shop.and_then(|shop| outage(self.t.outage_shop, &Some((shop.since, shop.problem.clone())), None));
        of_database.into_iter().chain(of_queues).chain(of_shop).collect()
    }

    /// Returns true if the deployment only watches.
    pub(crate) fn is_watching(&self) -> bool {
        self.snapshot
            .database
            .value()
            .is_some_and(|database| database.mode == Mode::Watching)
    }

    /// Returns the text for a list without entries: `nothing`, or "not known" if the database has not responded yet.
    pub(crate) fn empty<'a>(&self, nothing: &'a str) -> &'a str {
        if self.snapshot.database.last.is_some() {
            nothing
        } else {
            self.t.not_known
        }
    }

    /// Returns true if a running process has the role; `None` means that the database has not responded yet.
    pub(crate) fn has_role(&self, role: &str) -> Option<bool> {
        self.snapshot
            .database
            .value()
            .map(|database| database.processes.iter().any(|process| process.serves(role)))
    }
}

/// Returns the database's time: that of the snapshot plus the time since then.
fn time_of(snapshot: &Snapshot) -> OffsetDateTime {
    let local = OffsetDateTime::now_utc();
    let last = snapshot.database.last.as_ref();
    last.map_or(local, |(database, at)| database.overview.now + (local - *at))
}

/// Renders a page with the status 200.
pub(crate) fn render(template: &impl Template) -> Response {
    rendered(StatusCode::OK, template)
}

/// Renders a page with the given status.
pub(crate) fn rendered(status: StatusCode, template: &impl Template) -> Response {
    match template.render() {
        Ok(page) => (status, Html(page)).into_response(),
        Err(error) => {
            tracing::error!(%error, "cannot render a page");
            StatusCode::INTERNAL_SERVER_ERROR.into_response()
        }
    }
}
