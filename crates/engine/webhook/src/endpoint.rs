//! Settings of a webhook endpoint, and their validation.

use std::time::Duration;

use order::EventKind;
use url::Url;

use crate::address::{AddressRule, PRIVATE, check_target, ip_address};
use crate::signing::Key;

/// Endpoint to which events are delivered, with its settings.
pub struct Endpoint {
    /// Name of the endpoint, which is part of its queue's name.
    pub name: String,
    /// URL that receives the events.
    pub url: Url,
    /// Types of events to deliver, or patterns as in topic exchanges.
    pub types: Vec<String>,
    /// Keys that sign the deliveries: at least one, and at most two shared and two private ones.
    pub keys: Vec<Key>,
    /// Time limit for a response.
    pub timeout: Duration,
    /// Maximum number of deliveries at the same time.
    pub concurrency: u16,
    /// Maximum number of deliveries per second; 0 means no limit.
    pub per_second: u32,
    /// True if the endpoint may have a private address.
    pub allows_private: bool,
    /// True if `webhook-id` also depends on the event's source, for endpoints that receive events from several
    /// deployments.
    pub ids_by_source: bool,
    /// Media type of the deliveries, for frameworks that only accept `application/json`. `None` means that of the
    /// event.
    pub content_type: Option<String>,
}

/// Reason why the settings of an endpoint are not valid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BadEndpoint {
    /// The name is not valid.
    #[error("the name {0:?} is not valid: use 1 to 32 characters of a-z 0-9 - _, beginning with a letter")]
    BadName(String),
    /// The URL is not valid, or cannot be used for webhooks.
    #[error("the URL is not valid: {0}")]
    BadUrl(String),
    /// An event type is not valid.
    #[error(
        "{0:?} is not a valid event type: write words separated by dots, such as order.closed; * matches any word, # \
         any number of words"
    )]
    BadType(String),
    /// No event can match a type.
    #[error("no event matches {0:?}: the types are {1}, and timer.* with the kinds of timers")]
    UnknownType(String, String),
    /// The list of types is empty.
    #[error("types is empty: name the events to deliver, such as [\"order.closed\", \"timer.*\"]")]
    NoTypes,
    /// The endpoint has no key, or too many.
    #[error("the endpoint has {0} keys: give one, or two while it is being replaced; up to two of each kind")]
    KeyCount(usize),
    /// A limit is out of its range, or `content_type` is not a media type.
    #[error("{0}")]
    BadLimit(&'static str),
}

impl Endpoint {
    /// Default time limit for a response. Standard Webhooks recommends 15 to 30 seconds.
    pub const TIMEOUT: Duration = Duration::from_secs(15);
    /// Maximum time limit for a response.
    pub const TIMEOUT_MAX: Duration = Duration::from_secs(30);
    /// Default number of deliveries at the same time.
    pub const CONCURRENCY: u16 = 16;
    /// Maximum number of deliveries at the same time.
    pub const CONCURRENCY_MAX: u16 = 256;

    /// Checks the settings.
    pub fn check(&self) -> Result<(), BadEndpoint> {
        check_name(&self.name)?;
        check_url(&self.url, self.allows_private)?;

        if self.types.is_empty() {
            return Err(BadEndpoint::NoTypes);
        }
        if let Some(bad) = self.types.iter().find(|text| !is_pattern(text)) {
            return Err(BadEndpoint::BadType(bad.clone()));
        }
        if let Some(unknown) = self.types.iter().find(|text| !can_match_an_event(text)) {
            return Err(BadEndpoint::UnknownType(
                unknown.clone(),
                EventKind::ALL.map(EventKind::as_str).join(", "),
            ));
        }

        let shared = self.keys.iter().filter(|key| matches!(key, Key::Shared(_))).count();
        let private = self.keys.len() - shared;
        if self.keys.is_empty() || shared > 2 || private > 2 {
            return Err(BadEndpoint::KeyCount(self.keys.len()));
        }

        if self.timeout < Duration::from_secs(1) || self.timeout > Self::TIMEOUT_MAX {
            return Err(BadEndpoint::BadLimit("timeout must be 1s to 30s"));
        }
        if self.concurrency == 0 || self.concurrency > Self::CONCURRENCY_MAX {
            return Err(BadEndpoint::BadLimit("concurrency must be 1 to 256"));
        }
        if self.content_type.as_deref().is_some_and(|kind| !is_media_type(kind)) {
            return Err(BadEndpoint::BadLimit(
                "content_type must be a media type, such as application/json",
            ));
        }

        Ok(())
    }
}

fn check_name(name: &str) -> Result<(), BadEndpoint> {
    let allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || matches!(byte, b'-' | b'_');
    let is_valid =
        (1..=32).contains(&name.len()) && name.bytes().all(allowed) && name.as_bytes()[0].is_ascii_lowercase();

    if is_valid {
        Ok(())
    } else {
        Err(BadEndpoint::BadName(name.chars().take(40).collect()))
    }
}

/// Checks the URL: HTTP without TLS is only allowed to this machine, and private addresses only with the setting for
/// them.
fn check_url(url: &Url, allows_private: bool) -> Result<(), BadEndpoint> {
    let bad = |text: &str| Err(BadEndpoint::BadUrl(text.to_owned()));
    if !url.has_host() {
        return bad("the host is missing");
    }

    let is_local = ip_address(url).is_some_and(|address| address.is_loopback()) || url.host_str() == Some("localhost");
    match url.scheme() {
        "https" => {}
        "http" if is_local && !allows_private => {
            return Err(BadEndpoint::BadUrl(format!("it points to this machine, {PRIVATE}")));
        }
        "http" if is_local => {}
        "http" => return bad("http only for this machine (127.0.0.1, localhost); https for all others"),
        _ => return bad("the URL begins with neither https:// nor http://"),
    }

    check_target(url, AddressRule::of_endpoint(allows_private)).map_err(BadEndpoint::BadUrl)
}

fn is_media_type(text: &str) -> bool {
    let is_visible = text.bytes().all(|byte| (b' '..=b'~').contains(&byte));
    is_visible
        && text
            .split_once('/')
            .is_some_and(|(kind, rest)| !kind.is_empty() && !rest.trim().is_empty())
}

/// Returns true if the text is a valid pattern of event types: words, `*` or `#`, separated by dots.
fn is_pattern(text: &str) -> bool {
    let is_word_byte = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'_';
    let is_word = |word: &str| matches!(word, "*" | "#") || (!word.is_empty() && word.bytes().all(is_word_byte));

    text.len() <= 100 && text.split('.').all(is_word)
}

/// Returns true if an event can match the pattern.
fn can_match_an_event(pattern: &str) -> bool {
    // The events of timers have the type `timer.KIND`, where the kind may be any word. So each word of the pattern is
    // tried as a kind.
    let timers = pattern.split('.').map(|kind| format!("timer.{kind}"));
    let mut types = EventKind::ALL.iter().map(|kind| kind.as_str().to_owned()).chain(timers);
    types.any(|event_type| broker::topic_matches(pattern, &event_type))
}

#[cfg(test)]
mod tests;
