//! Frame of every page: menu, refresh and language links, outages of the servers, and the result of the last action.

use std::sync::Arc;

use askama::Template;
use axum::extract::rejection::ExtensionRejection;
use axum::extract::{Extension, FromRequestParts};
use axum::response::{Html, IntoResponse, Response};
use helpdesk::Locale;
use http::StatusCode;
use http::request::Parts;
use store::mode::Mode;
use support::finding::Code;
use time::OffsetDateTime;

use crate::console::Console;
use crate::format::{encode, plain};
use crate::menu::Menu;
use crate::notice::Notice;
use crate::page_request::{PageRequest, REFRESH_INTERVALS};
use crate::snapshot::{LastResponse, Snapshot};
use crate::text::{Language, Texts, pause};

/// Data for `base.html`. Every page has it in its field `layout`.
pub(crate) struct Layout {
    pub(crate) request: PageRequest,
    /// Texts in the user's language.
    pub(crate) texts: Texts,
    pub(crate) title: String,
    pub(crate) snapshot: Snapshot,
    /// The database's time, or this machine's while the database has not responded.
    pub(crate) now: OffsetDateTime,
    /// Language and time zone. The zone is the browser's, or else the shop's or this machine's.
    pub(crate) locale: Locale,
    pub(crate) notice: Option<Notice>,
    /// Start of the pause, if closing is paused.
    pub(crate) paused_since: Option<OffsetDateTime>,
    /// False for pages with forms to fill in: a refresh would empty them.
    pub(crate) refreshes: bool,
    /// Shortest refresh interval, for pages that are expensive to load.
    pub(crate) refresh_s_min: u32,
}

/// Link in the footer that selects a language or a refresh interval.
pub(crate) struct FooterLink<T> {
    pub(crate) choice: T,
    pub(crate) href: String,
    pub(crate) is_current: bool,
}

/// `Outage` reports a server that does not respond.
pub(crate) struct Outage {
    pub(crate) code: Code,
    pub(crate) title: &'static str,
    pub(crate) error: String,
    pub(crate) since: OffsetDateTime,
    /// Time of the data that the page shows instead; `None` means that there is none.
    pub(crate) shown: Option<OffsetDateTime>,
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
        let now = database_time(&snapshot);
        let locale = console.context.helpdesk.locale(request.language, now);

        let mut layout = Self {
            texts: request.texts(),
            title: Menu::new(&request).title.to_owned(),
            now,
            locale: locale.in_zone(&request.zone),
            paused_since: snapshot.database.value().and_then(|database| database.paused_since),
            snapshot,
            notice: None,
            refreshes: true,
            refresh_s_min: 0,
            request,
        };

        layout.notice = Notice::load(console, &layout.request, &layout.locale).await;
        layout
    }

    pub(crate) fn with_title(self, title: String) -> Self {
        Self { title, ..self }
    }

    /// Returns the frame of a page that does not refresh itself.
    pub(crate) fn without_refresh(self) -> Self {
        Self {
            refreshes: false,
            ..self
        }
    }

    /// Returns the refresh interval in seconds; 0 means never.
    pub(crate) fn refresh_s(&self) -> u32 {
        match self.request.refresh_s {
            seconds @ 1.. if self.refreshes => seconds.max(self.refresh_s_min),
            _ => 0,
        }
    }

    pub(crate) fn language(&self) -> Language {
        self.request.language
    }

    /// Returns the language and the time zone of the page.
    pub(crate) fn locale(&self) -> Locale {
        self.locale.clone()
    }

    pub(crate) fn menu(&self) -> Menu {
        Menu::new(&self.request)
    }

    /// Returns the number of items that need attention, unless it is zero or unknown.
    pub(crate) fn attention_badge(&self) -> Option<String> {
        let items = self.snapshot.database.value()?.attention;
        (items.count > 0).then(|| items.to_string())
    }

    /// Returns the content of the search box.
    pub(crate) fn search_text(&self) -> String {
        match self.request.path.as_str() {
            "/console/orders" => plain(self.request.query.get("id")),
            _ => String::new(),
        }
    }

    pub(crate) fn languages(&self) -> Vec<FooterLink<Language>> {
        let back = encode(&self.request.path_with("done", ""));

        Language::ALL
            .into_iter()
            .map(|language| {
                let path = format!("/console/language?to={}&back={back}", language.code());
                FooterLink {
                    choice: language,
                    href: self.request.link_to(&path),
                    is_current: language == self.request.language,
                }
            })
            .collect()
    }

    pub(crate) fn refresh_links(&self) -> Vec<FooterLink<String>> {
        REFRESH_INTERVALS
            .into_iter()
            .map(|seconds| FooterLink {
                choice: match seconds {
                    0 => self.texts.refresh_off().to_owned(),
                    _ => self.texts.seconds_short(seconds),
                },
                href: self.request.here_with_refresh(seconds),
                is_current: seconds == self.request.refresh_s,
            })
            .collect()
    }

    pub(crate) fn user_and_role(&self) -> String {
        let role = if self.request.may_act() {
            self.texts.may_act()
        } else {
            self.texts.may_look()
        };
        self.texts.user_and_role(&self.request.visitor.name, role)
    }

    /// Returns the outages of PostgreSQL, RabbitMQ and the shop's database.
    pub(crate) fn outages(&self) -> Vec<Outage> {
        let Snapshot { database, queues } = &self.snapshot;
        // The snapshot notes outages and responses by this machine's clock, whereas pages show the database's time.
        let clock_offset = self.now - OffsetDateTime::now_utc();

        let mut outages = Vec::new();
        outages.extend(server_outage(
            Code::DatabaseUnreachable,
            self.texts.outage_database(),
            database,
            clock_offset,
        ));
        outages.extend(server_outage(
            Code::BrokerUnreachable,
            self.texts.outage_broker(),
            queues,
            clock_offset,
        ));

        if let Some(shop) = database.value().and_then(|database| database.shop_outage.as_ref()) {
            outages.push(Outage {
                code: Code::ShopUnreachable,
                title: self.texts.outage_shop(),
                error: plain(&shop.problem),
                since: shop.since,
                shown: None,
            });
        }
        outages
    }

    /// Returns true if the deployment only watches.
    pub(crate) fn is_watching(&self) -> bool {
        self.snapshot
            .database
            .value()
            .is_some_and(|database| database.mode == Mode::Watching)
    }

    pub(crate) fn pause_texts(&self) -> pause::Texts {
        pause::Texts::of(self.language())
    }

    /// Returns the label for an empty list: `placeholder`, or "Unknown" if the database has not responded yet.
    pub(crate) fn empty<'a>(&self, placeholder: &'a str) -> &'a str {
        if self.snapshot.database.last.is_some() {
            placeholder
        } else {
            self.texts.not_known()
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

fn server_outage<T>(
    code: Code,
    title: &'static str,
    response: &LastResponse<T>,
    clock_offset: time::Duration,
) -> Option<Outage> {
    let (since, error) = response.outage.as_ref()?;

    Some(Outage {
        code,
        title,
        error: plain(error),
        since: *since + clock_offset,
        shown: response.last.as_ref().map(|(_, at)| *at + clock_offset),
    })
}

/// Returns the database's time: that of the snapshot plus the time since then.
fn database_time(snapshot: &Snapshot) -> OffsetDateTime {
    let local = OffsetDateTime::now_utc();
    match &snapshot.database.last {
        Some((database, read_at)) => database.overview.now + (local - *read_at),
        None => local,
    }
}

/// Renders a page with the status 200.
pub(crate) fn render(template: &impl Template) -> Response {
    render_with_status(StatusCode::OK, template)
}

/// Renders a page with the given status.
pub(crate) fn render_with_status(status: StatusCode, template: &impl Template) -> Response {
    match template.render() {
        Ok(page) => (status, Html(page)).into_response(),
        Err(error) => {
            tracing::error!(%error, "cannot render a page");
            StatusCode::INTERNAL_SERVER_ERROR.into_response()
        }
    }
}
