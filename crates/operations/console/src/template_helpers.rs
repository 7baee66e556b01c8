//! Functions that all templates call on their [`Layout`]: links, formatted values, and the state of buttons.

use helpdesk::{ActionState, park_reason_name};
use order::Money;
use store::monitoring::ActionRow;
use support::finding::Finding;
use support::format::number;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;
use uuid::Uuid;

use crate::asset;
use crate::format::{duration_in, money, order_path, plain};
use crate::layout::Layout;
use crate::notice::action_tone;
use crate::text::{books, findings, names};

impl Layout {
    pub(crate) fn may_act(&self) -> bool {
        self.request.may_act()
    }

    pub(crate) fn link(&self, path: &str) -> String {
        self.request.link(path)
    }

    /// Returns the URL to which the form of an action is posted. Its token makes a repeated submission harmless.
    pub(crate) fn action(&self, slug: &str) -> String {
        self.link(&format!("/console/act/{slug}?once={}", Uuid::now_v7().simple()))
    }

    /// Returns the link to a style sheet, a script or the icon.
    pub(crate) fn asset(&self, name: &str) -> String {
        format!("{}assets/{name}?v={}", self.request.root(), *asset::VERSION)
    }

    /// Returns the link to an order's page.
    pub(crate) fn order(&self, id: &str) -> String {
        self.request.link(&order_path(id))
    }

    /// Returns the link to a parked message.
    pub(crate) fn message(&self, id: &i64) -> String {
        self.request.link(&format!("/console/parked/{id}"))
    }

    /// Returns the name of a reason for parking a message.
    pub(crate) fn park_reason(&self, code: &str) -> String {
        plain(park_reason_name(code, self.language()))
    }

    /// Returns the CSS class and the word for the state of an action.
    pub(crate) fn action_state(&self, row: &ActionRow) -> (&'static str, &'static str) {
        let state = ActionState::of(row);
        (action_tone(state), state.label(self.language()))
    }

    /// Makes control characters and invisible characters of an untrusted string visible.
    pub(crate) fn plain(&self, text: impl AsRef<str>) -> String {
        plain(text.as_ref())
    }

    /// As [`Self::plain`]; `None` becomes an empty string.
    pub(crate) fn optional(&self, text: &Option<String>) -> String {
        plain(text.as_deref().unwrap_or_default())
    }

    /// As [`Self::plain`]; `None` becomes a dash.
    pub(crate) fn or_dash(&self, text: &Option<String>) -> String {
        plain(text.as_deref().unwrap_or("–"))
    }

    /// As [`Self::plain`], for the first characters of a string.
    pub(crate) fn truncate(&self, text: &str, characters_max: usize) -> String {
        plain(&text.chars().take(characters_max).collect::<String>())
    }

    /// Returns the CSS class for the status of an order.
    pub(crate) fn tone(&self, status: &str) -> &'static str {
        match status {
            "paid" => "good",
            "pending" => "warn",
            _ => "plain",
        }
    }

    pub(crate) fn number(&self, value: &i64) -> String {
        number(*value)
    }

    pub(crate) fn money(&self, minor: &i64, currency: &str) -> String {
        money(*minor, currency)
    }

    pub(crate) fn amount(&self, amount: Option<Money>) -> String {
        amount.map_or_else(
            || self.texts.not_known().to_owned(),
            |amount| plain(&amount.in_main_unit(number)),
        )
    }

    pub(crate) fn book_texts(&self) -> books::Texts {
        books::Texts::of(self.language())
    }

    /// Returns a time as HTML, with its distance from now. Templates may insert it unescaped, because it contains no
    /// untrusted text.
    pub(crate) fn time(&self, at: &OffsetDateTime) -> String {
        let distance = duration_in((self.now - *at).unsigned_abs(), self.language());
        let label = if *at > self.now {
            self.texts.in_time(distance)
        } else {
            self.texts.ago(distance)
        };

        format!("{} <span class=\"ago\">{label}</span>", self.time_only(at))
    }

    /// Returns a time as HTML, without its distance from now.
    pub(crate) fn time_only(&self, at: &OffsetDateTime) -> String {
        self.time_element(*at, "")
    }

    /// Returns a time as HTML, to the millisecond.
    pub(crate) fn time_exact(&self, at: &OffsetDateTime) -> String {
        self.time_element(*at, &format!(".{:03}", at.millisecond()))
    }

    fn time_element(&self, at: OffsetDateTime, fraction: &str) -> String {
        // HTML allows at most three decimals.
        let truncated = at.replace_millisecond(at.millisecond()).unwrap_or(at);
        let rfc3339 = truncated.format(&Rfc3339).unwrap_or_default();
        let local = self.locale.format(at, "%Y-%m-%d %H:%M:%S");

        format!("<time datetime=\"{rfc3339}\">{local}{fraction}</time>")
    }

    /// Returns the names of codes in the user's language.
    pub(crate) fn names(&self) -> names::Texts {
        names::Texts::of(self.language())
    }

    /// Returns the problem and the advice of a finding in the user's language.
    pub(crate) fn finding<'a>(&self, finding: &'a Finding) -> (&'a str, &'a str) {
        findings::Texts::of(self.language())
            .problem_and_advice(finding.code, [&finding.problem, &finding.advice])
            .into()
    }

    pub(crate) fn progress(&self, handled: &i64, total: &i64) -> String {
        self.texts.progress(number(*handled.min(total)), number(*total))
    }

    /// Returns the time, the operator and the duration of a check as HTML.
    pub(crate) fn ran(&self, at: &OffsetDateTime, by: &str, took: &str) -> String {
        let by = by.replace('&', "&amp;").replace('<', "&lt;");
        self.texts.ran(self.time(at), &by, took)
    }

    /// Returns the attribute that disables a button for users with the role `look`.
    pub(crate) fn disabled(&self) -> &'static str {
        if self.may_act() { "" } else { " disabled" }
    }

    /// Returns the help text below a button: `otherwise`, or the reason why the user's role disables it.
    pub(crate) fn role_hint<'a>(&'a self, otherwise: &'a str) -> &'a str {
        if self.may_act() {
            otherwise
        } else {
            self.texts.why_disabled()
        }
    }
}
