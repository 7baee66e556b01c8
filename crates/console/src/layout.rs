//! Frame of every page: menu, refresh and language links, outages of the servers, and the result of the last action.

use askama::Template;
use axum::response::{Html, IntoResponse, Response};
use http::StatusCode;
use store::{ActionRow, Mode, OperatorActions};
use time::OffsetDateTime;

use crate::console::Console;
use crate::format::{Moment, duration_in, number};
use crate::page_request::{PageRequest, REFRESH_INTERVALS};
use crate::snapshot::Snapshot;
use crate::text::{Language, Texts, fill};

/// `Layout` has what `base.html` needs. Pages call it `l` in their templates.
pub(crate) struct Layout {
    pub(crate) request: PageRequest,
    pub(crate) t: &'static Texts,
    pub(crate) title: String,
    pub(crate) snapshot: Snapshot,
    /// The database's time, or this machine's while the database has not answered.
    pub(crate) now: OffsetDateTime,
    pub(crate) notice: Option<Notice>,
    /// False for pages with forms to fill in: a refresh would empty them.
    pub(crate) refreshes: bool,
}

/// `Notice` reports an action that has just ended, or is still running.
pub(crate) struct Notice {
    pub(crate) tone: &'static str,
    pub(crate) state: &'static str,
    pub(crate) text: String,
    /// Items that are done, and all items.
    pub(crate) progress: Option<(i64, i64)>,
    /// ID of the action, if it can be undone.
    pub(crate) undo: Option<i64>,
}

pub(crate) struct Entry {
    pub(crate) href: String,
    pub(crate) text: &'static str,
    pub(crate) is_current: bool,
}

/// `Outage` reports a server that does not answer.
pub(crate) struct Outage {
    pub(crate) title: &'static str,
    pub(crate) error: String,
    pub(crate) since: Moment,
    /// Time of the data that the page shows instead; `None` means that there is none.
    pub(crate) shown: Option<Moment>,
}

impl Layout {
    /// Creates the frame of a page. Call it before you load the page's content: if the frame reports that an action has
    /// ended, the content must show the result.
    pub(crate) async fn new(console: &Console, request: PageRequest, title: &str) -> Self {
        let snapshot = console.snapshots.latest().await;
        let now = time_of(&snapshot);
        let t = request.texts();
        let mut layout = Self { t, title: title.to_owned(), snapshot, now, notice: None, refreshes: true, request };
        layout.notice = layout.look_up_notice(console).await;
        layout
    }

    /// Returns the frame of a page that does not refresh itself.
    pub(crate) fn still(self) -> Self {
        Self { refreshes: false, ..self }
    }

    /// Returns the refresh interval in seconds; 0 means never.
    pub(crate) fn every(&self) -> u32 {
        if self.refreshes { self.request.every } else { 0 }
    }

    /// Loads the action that the query parameter `done` names.
    async fn look_up_notice(&self, console: &Console) -> Option<Notice> {
        let id: i64 = self.request.query.optional("done")?.parse().ok()?;
        let row = OperatorActions::new(console.context.client.clone()).get(id).await.ok()??;
        Some(self.notice(&row))
    }

    pub(crate) fn notice(&self, row: &ActionRow) -> Notice {
        let (tone, state) = self.action_state(row);
        let action = &row.action;
        let after = row.after.as_deref().map(|after| format!(": {after}")).unwrap_or_default();
        let can_be_undone =
            action.action == "parked.drop" && (row.state != "begun" || row.is_abandoned()) && row.handled > 0;
        Notice {
            tone,
            state,
            text: crate::format::plain(&format!("{} {}{after}", action.action, action.subject)),
            progress: action.total.map(|total| (row.handled.min(total), total)),
            undo: (can_be_undone && self.request.may_act()).then_some(row.id),
        }
    }

    /// Returns the CSS class and the word for the state of an action.
    pub(crate) fn action_state(&self, row: &ActionRow) -> (&'static str, &'static str) {
        match row.state.as_str() {
            "done" => ("good", self.t.a_done),
            "failed" => ("bad", self.t.a_failed),
            "refused" => ("bad", self.t.a_refused),
            _ if row.is_abandoned() => ("bad", self.t.a_abandoned),
            _ => ("plain", self.t.a_begun),
        }
    }

    pub(crate) fn language(&self) -> Language {
        self.request.language
    }

    pub(crate) fn lang(&self) -> &'static str {
        self.language().tag()
    }

    pub(crate) fn menu(&self) -> Vec<Entry> {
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
        pages.map(|(page, text)| Entry { href: self.request.link(page), text, is_current: is_current(page) }).into()
    }

    pub(crate) fn languages(&self) -> Vec<(Language, String, bool)> {
        let back = crate::format::encode(&self.request.path_with("done", ""));
        let link =
            |language: Language| self.request.link_to(&format!("/console/language?to={}&back={back}", language.code()));
        Language::ALL
            .into_iter()
            .map(|language| (language, link(language), language == self.request.language))
            .collect()
    }

    pub(crate) fn refresh_links(&self) -> Vec<(String, String, bool)> {
        let link = |every: u32| {
            let text = if every == 0 { self.t.refresh_off.to_owned() } else { fill(self.t.seconds_short, &[&every]) };
            let value = if every == REFRESH_INTERVALS[0] { String::new() } else { every.to_string() };
            (text, self.request.here_with("every", &value), every == self.request.every)
        };
        REFRESH_INTERVALS.into_iter().map(link).collect()
    }

    pub(crate) fn you_are(&self) -> String {
        let may = if self.request.may_act() { self.t.may_act } else { self.t.may_look };
        fill(self.t.you_are, &[&self.request.visitor.name, &may])
    }

    pub(crate) fn may_act(&self) -> bool {
        self.request.may_act()
    }

    pub(crate) fn link(&self, path: &str) -> String {
        self.request.link(path)
    }

    /// Returns the link to an order's page.
    pub(crate) fn order(&self, id: &str) -> String {
        self.request.link(&crate::format::order_path(id))
    }

    /// Returns the link to a parked message.
    pub(crate) fn message(&self, id: &i64) -> String {
        self.request.link(&format!("/console/parked/{id}"))
    }

    /// Returns the target of an action's form.
    pub(crate) fn act(&self, slug: &str) -> String {
        self.request.link(&format!("/console/act/{slug}"))
    }

    /// Makes a foreign text safe to show.
    pub(crate) fn plain(&self, text: &str) -> String {
        crate::format::plain(text)
    }

    /// Returns a time as HTML, with its distance from now. It contains no foreign text.
    pub(crate) fn time(&self, at: &OffsetDateTime) -> String {
        self.time_of(&Moment::of(*at, self.now))
    }

    pub(crate) fn time_of(&self, moment: &Moment) -> String {
        let Moment { machine, utc, distance, is_ahead } = moment;
        let distance = duration_in(*distance, self.request.language);
        let distance = fill(if *is_ahead { self.t.in_time } else { self.t.ago }, &[&distance]);
        format!("<time datetime=\"{machine}\">{utc} UTC</time> <span class=\"ago\">{distance}</span>")
    }

    /// Returns a time as HTML, without its distance from now.
    pub(crate) fn time_only(&self, at: &OffsetDateTime) -> String {
        let Moment { machine, utc, .. } = Moment::of(*at, self.now);
        format!("<time datetime=\"{machine}\">{utc} UTC</time>")
    }

    /// Returns a time as HTML, to the millisecond.
    pub(crate) fn time_exact(&self, at: &OffsetDateTime) -> String {
        let Moment { machine, utc, .. } = Moment::of(*at, self.now);
        format!("<time datetime=\"{machine}\">{utc}.{:03} UTC</time>", at.millisecond())
    }

    /// Fills one value into a text.
    pub(crate) fn fill1(&self, text: &str, value: impl std::fmt::Display) -> String {
        crate::format::plain(&fill(text, &[&value]))
    }

    pub(crate) fn of(&self, handled: &i64, total: &i64) -> String {
        fill(self.t.progress, &[&number(*handled), &number(*total)])
    }

    /// Returns the time, the operator and the duration of a check as HTML.
    pub(crate) fn ran(&self, at: &OffsetDateTime, by: &str, took: &str) -> String {
        let by = by.replace('&', "&amp;").replace('<', "&lt;");
        fill(self.t.ran, &[&self.time(at), &by, &took])
    }

    /// Returns the attribute that disables a button for people who may only look.
    pub(crate) fn disabled(&self) -> &'static str {
        if self.may_act() { "" } else { " disabled" }
    }

    /// Returns the attribute that disables a button for people who may only look, or for everybody if there is a
    /// reason.
    pub(crate) fn disabled_if(&self, why_not: &Option<String>) -> &'static str {
        if why_not.is_some() { " disabled" } else { self.disabled() }
    }

    /// Returns the reason why a button is disabled, or else `otherwise`.
    pub(crate) fn hint<'a>(&'a self, why_not: &'a Option<String>, otherwise: &'a str) -> &'a str {
        if self.may_act() { why_not.as_deref().unwrap_or(otherwise) } else { self.t.why_disabled }
    }

    pub(crate) fn hint_of_role<'a>(&'a self, otherwise: &'a str) -> &'a str {
        if self.may_act() { otherwise } else { self.t.why_disabled }
    }

    pub(crate) fn outages(&self) -> Vec<Outage> {
        let (books, queues) = (&self.snapshot.books, &self.snapshot.queues);
        // Outages and answers have times by this machine's clock.
        let now = OffsetDateTime::now_utc();
        let outage = |title, outage: &Option<(OffsetDateTime, String)>, shown: Option<OffsetDateTime>| {
            let (since, error) = outage.clone()?;
            let shown = shown.map(|at| Moment::of(at, now));
            Some(Outage { title, error: crate::format::plain(&error), since: Moment::of(since, now), shown })
        };
        let of_books = outage(self.t.away_database, &books.outage, books.last.as_ref().map(|(_, at)| *at));
        let of_queues = outage(self.t.away_broker, &queues.outage, queues.last.as_ref().map(|(_, at)| *at));
        let shop = books.value().and_then(|books| books.shop_outage.as_ref());
        let of_shop = shop.and_then(|shop| outage(self.t.away_shop, &Some((shop.since, shop.problem.clone())), None));
        of_books.into_iter().chain(of_queues).chain(of_shop).collect()
    }

    /// Returns true if the deployment only watches.
    pub(crate) fn is_watching(&self) -> bool {
        self.snapshot.books.value().is_some_and(|books| books.mode == Mode::Watching)
    }

    /// Returns the text for a list without entries: `nothing`, or "not known" if the database has not answered yet.
    pub(crate) fn empty<'a>(&self, nothing: &'a str) -> &'a str {
        if self.snapshot.books.last.is_some() { nothing } else { self.t.not_known }
    }

    /// Returns true if a living process has the role; `None` means that the database has not answered yet.
    pub(crate) fn has_role(&self, role: &str) -> Option<bool> {
        self.snapshot.books.value().map(|books| books.processes.iter().any(|process| process.serves(role)))
    }
}

/// Returns the database's time: that of the snapshot plus the time since then.
fn time_of(snapshot: &Snapshot) -> OffsetDateTime {
    let here = OffsetDateTime::now_utc();
    let known = snapshot.books.last.as_ref();
    known.map_or(here, |(books, at)| books.overview.now + (here - *at))
}

pub(crate) fn render(template: &impl Template) -> Response {
    rendered(StatusCode::OK, template)
}

pub(crate) fn rendered(status: StatusCode, template: &impl Template) -> Response {
    match template.render() {
        Ok(page) => (status, Html(page)).into_response(),
        Err(error) => {
            tracing::error!(%error, "cannot render a page");
            StatusCode::INTERNAL_SERVER_ERROR.into_response()
        }
    }
}
