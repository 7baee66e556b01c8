//! The user, language and query of a request, and the links that a page derives from them. Links are relative;
//! `reference.rs` has the reason.

use axum::http::{HeaderMap, Uri};
use http::header::{ACCEPT_LANGUAGE, COOKIE};

use crate::access::Visitor;
use crate::parameters::Parameters;
use crate::reference::{relative, to_root};
use crate::text::{Language, Texts};
use crate::users_file::Role;

/// Request of an authenticated user for a page.
#[derive(Debug, Clone)]
pub(crate) struct PageRequest {
    pub(crate) visitor: Visitor,
    pub(crate) language: Language,
    /// Name of the browser's time zone, unchecked. It is empty until `console.js` has stored it.
    pub(crate) zone: String,
    /// True if reloading the page would submit a form again.
    pub(crate) is_post: bool,
    /// Path of the page that links to "this page" lead to. It differs from `requested` only after `with_page`.
    pub(crate) path: String,
    /// Path that the browser has requested. All links are relative to it.
    requested: String,
    pub(crate) query: Parameters,
    /// Interval in seconds at which the page refreshes itself. 0 turns that off.
    pub(crate) refresh_s: u32,
}

/// Refresh intervals that a user can choose, in seconds. The first is the default; 0 turns refreshing off.
pub(crate) const REFRESH_INTERVALS: [u32; 5] = [2, 5, 15, 60, 0];

/// Name of the cookie that stores the chosen language.
pub(crate) const LANGUAGE_COOKIE: &str = "overdue_language";

/// Name of the cookie that stores the browser's time zone.
const ZONE_COOKIE: &str = "overdue_zone";

impl PageRequest {
    pub(crate) fn new(visitor: Visitor, uri: &Uri, headers: &HeaderMap) -> Self {
        let query = Parameters::parse(uri.query().unwrap_or_default().as_bytes());
        let chosen = query
            .get("every")
            .parse()
            .ok()
            .filter(|refresh_s| REFRESH_INTERVALS.contains(refresh_s));
        let refresh_s = chosen.unwrap_or(REFRESH_INTERVALS[0]);

        let path = uri.path().to_owned();
        Self {
            visitor,
            language: language(headers),
            zone: cookie(headers, ZONE_COOKIE).unwrap_or_default().to_owned(),
            is_post: false,
            requested: path.clone(),
            path,
            query,
            refresh_s,
        }
    }

    /// Makes the links to "this page" lead to `page`, a path that may have a query. Error pages use this, because the
    /// requested URL may be that of an action, which cannot be opened with GET.
    pub(crate) fn with_page(self, page: &str) -> Self {
        let (path, query) = page.split_once('?').unwrap_or((page, ""));
        Self {
            path: path.to_owned(),
            query: Parameters::parse(query.as_bytes()),
            ..self
        }
    }

    pub(crate) fn texts(&self) -> Texts {
        Texts::of(self.language)
    }

    pub(crate) fn may_act(&self) -> bool {
        self.visitor.role == Role::Act
    }

    /// Returns the relative URL of the console's root, for files such as style sheets.
    pub(crate) fn root(&self) -> String {
        to_root(&self.requested)
    }

    /// Returns a relative link to a path of the console, without the refresh interval.
    pub(crate) fn link_to(&self, path: &str) -> String {
        relative(&self.requested, path)
    }

    /// As `link_to`, and adds the user's refresh interval unless it is the default. Pages use this for their links.
    pub(crate) fn link(&self, path: &str) -> String {
        if self.refresh_s == REFRESH_INTERVALS[0] {
            return self.link_to(path);
        }

        let separator = if path.contains('?') { '&' } else { '?' };
        self.link_to(&format!("{path}{separator}every={}", self.refresh_s))
    }

    /// Returns the link to this page.
    pub(crate) fn here(&self) -> String {
        self.here_with_refresh(self.refresh_s)
    }

    /// Returns the link to this page with a refresh interval. The default interval is left out.
    pub(crate) fn here_with_refresh(&self, refresh_s: u32) -> String {
        let value = if refresh_s == REFRESH_INTERVALS[0] {
            String::new()
        } else {
            refresh_s.to_string()
        };
        self.here_with("every", &value)
    }

    /// Returns the link to this page with another value in its query.
    pub(crate) fn here_with(&self, name: &str, value: &str) -> String {
        if self.path == self.requested {
            // A link that is only a query keeps the browser's path exactly as it is. That matters because a refresh
            // inserts the new content into the open page, where its relative links are resolved against that path.
            return format!("?{}", self.query.with(name, value));
        }

        self.link_to(&self.path_with(name, value))
    }

    /// Returns the absolute path of this page, which starts with `/console`, with another value in its query.
    pub(crate) fn path_with(&self, name: &str, value: &str) -> String {
        let query = self.query.with(name, value);
        if query.is_empty() {
            self.path.clone()
        } else {
            format!("{}?{query}", self.path)
        }
    }
}

/// Returns the language that the user has chosen, or else the one that the browser prefers.
pub(crate) fn language(headers: &HeaderMap) -> Language {
    if let Some(language) = cookie(headers, LANGUAGE_COOKIE).and_then(Language::parse) {
        return language;
    }

    let accepted = headers.get(ACCEPT_LANGUAGE).and_then(|value| value.to_str().ok());
    Language::preferred(accepted.unwrap_or_default())
}

fn cookie<'a>(headers: &'a HeaderMap, wanted: &str) -> Option<&'a str> {
    // Cookies of other applications on the same host may have any encoding.
    headers
        .get_all(COOKIE)
        .iter()
        .flat_map(|value| value.as_bytes().split(|byte| *byte == b';'))
        .filter_map(|cookie| std::str::from_utf8(cookie).ok())
        .filter_map(|cookie| cookie.trim().split_once('='))
        .find_map(|(name, value)| (name == wanted).then_some(value))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(uri: &str, headers: &[(&'static str, &'static str)]) -> PageRequest {
        let visitor = Visitor {
            name: "alice".to_owned(),
            role: Role::Act,
            address: None,
        };
        let headers = headers
            .iter()
            .map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap()))
            .collect();
        PageRequest::new(visitor, &uri.parse().unwrap(), &headers)
    }

    #[test]
    fn links_keep_the_refresh_interval() {
        let default = request("/console", &[]);
        assert_eq!(default.refresh_s, 2);
        assert_eq!(default.link("/console/lanes"), "console/lanes");
        assert_eq!(default.here(), "?");

        let slow = request("/console/parked?reason=a%20b&every=15", &[]);
        assert_eq!(slow.link("/console/parked?x=1"), "parked?x=1&every=15");
        assert_eq!(slow.here(), "?reason=a+b&every=15");
        assert_eq!(slow.here_with("every", ""), "?reason=a+b");
    }

    #[test]
    fn error_pages_link_to_the_page_with_the_form() {
        let failed = request("/console/act/parked-drop", &[]).with_page("/console/parked?reason=a");
        assert_eq!(
            failed.here(),
            "../parked?reason=a",
            "the page of an action cannot be opened"
        );
    }

    #[test]
    fn unsupported_refresh_intervals_are_ignored() {
        assert_eq!(request("/console?every=1", &[]).refresh_s, 2);
    }

    #[test]
    fn language_cookie_overrides_accept_language() {
        let chinese = ("accept-language", "zh-CN");
        assert_eq!(request("/console", &[chinese]).language, Language::Chinese);
        assert_eq!(
            request("/console", &[chinese, ("cookie", "a=b; overdue_language=en")]).language,
            Language::English
        );
        assert_eq!(
            request("/console", &[chinese, ("cookie", "overdue_language=xx")]).language,
            Language::Chinese
        );
    }
}
