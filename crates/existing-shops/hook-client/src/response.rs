//! Decides whether a hook has ended or may still be running, and describes the cause of a failure.

use std::error::Error;
use std::time::Duration;

use connector::{HookFailure, HookResponse, Reach};
use http::header::LOCATION;
use serde_json::Value;
use time::OffsetDateTime;
use url::{Position, Url};
use webhook::post::ResponseHead;
use webhook::retry_after;

/// End of one request.
pub(crate) struct CallOutcome {
    /// `None` if no response has arrived.
    pub(crate) status: Option<u16>,
    pub(crate) response: HookResponse,
}

/// Maximum length of a redirect's target in a message.
const LOCATION_CHARS_MAX: usize = 200;

impl CallOutcome {
    /// Interprets a response from this URL.
    pub(crate) fn of_response(head: &ResponseHead, url: &Url) -> Self {
        let status = head.status.as_u16();
        let failure = || HookFailure {
            cause: match hint(head, url) {
                Some(hint) => format!("HTTP {status} ({hint})"),
                None => format!("HTTP {status}"),
            },
            reach: reach_of(status),
        };

        // A proxy returns 408, 499, or 502 and above when it stops waiting, while the shop's code may continue.
        let response = match status {
            _ if is_postponement(&head.body) => {
                HookResponse::Postponed(retry_after(&head.headers, OffsetDateTime::now_utc()))
            }
            200..=299 => HookResponse::Accepted(status),
            408 | 499 => HookResponse::Unknown(failure()),
            300..=501 if !head.is_unfinished => HookResponse::Failed(failure()),
            _ => HookResponse::Unknown(failure()),
        };

        Self {
            status: Some(status),
            response,
        }
    }

    /// Interprets an error. Only one from connecting, which includes DNS and TLS, proves that nothing was sent.
    pub(crate) fn of_error(error: &reqwest::Error, timeout: Duration) -> Self {
        let unsent = |cause: &str| {
            HookResponse::Failed(HookFailure {
                cause: format!("cannot connect: {cause}"),
                reach: Reach::Nowhere,
            })
        };

        let response = match (error.is_connect(), error.is_timeout()) {
            (true, true) => unsent("timed out"),
            (true, false) => unsent(&root_cause(error)),
            (false, true) => HookResponse::timed_out(timeout),
            (false, false) => HookResponse::Unknown(HookFailure {
                cause: format!("no valid response: {}", root_cause(error)),
                reach: Reach::Code,
            }),
        };

        Self { status: None, response }
    }
}

/// Returns the URL without login, query and fragment, which may hold secrets.
pub(crate) fn printable(url: &Url) -> String {
    format!("{}://{}", url.scheme(), &url[Position::BeforeHost..Position::AfterPath])
}

/// Returns true for the body `{"outcome": "later"}`. A PHP file with a byte order mark prints that first.
fn is_postponement(body: &[u8]) -> bool {
    let text = String::from_utf8_lossy(body);
    let json = text.trim_start_matches(|character: char| character == '\u{feff}' || character.is_whitespace());

    json.parse::<Value>().is_ok_and(|body| body["outcome"] == "later")
}

/// Returns `Server` for the statuses of a wrong route, a failed login, a rate limit and maintenance.
fn reach_of(status: u16) -> Reach {
    match status {
        300..=399 | 401 | 403 | 404 | 405 | 419 | 429 | 503 => Reach::Server,
        _ => Reach::Code,
    }
}

/// Returns the usual reason for a status.
fn hint(head: &ResponseHead, url: &Url) -> Option<String> {
    let hint = match head.status.as_u16() {
        300..=399 => {
            let target = printable(&url.join(head.headers.get(LOCATION)?.to_str().ok()?).ok()?);
            return Some(format!(
                "a redirect to {target:.LOCATION_CHARS_MAX$}, which Overdue does not follow"
            ));
        }
        400 => "see the shop's log; if pings fail too, check the key, the clocks and the allowed host names",
        // Laravel returns 419 for a missing CSRF token.
        401 | 403 | 419 => "check the key, the clocks, and that the route needs no login or CSRF token",
        404 | 405 => "check that the shop has a POST route at this path, with or without a trailing slash",
        _ => return None,
    };

    Some(hint.to_owned())
}

/// Returns the innermost error, because the outer ones only name layers of the HTTP library.
fn root_cause(mut error: &dyn Error) -> String {
    while let Some(source) = error.source() {
        error = source;
    }

    error.to_string()
}

#[cfg(test)]
mod tests {
    use http::HeaderMap;

    use super::*;

    fn head(status: u16) -> ResponseHead {
        ResponseHead {
            status: status.try_into().unwrap(),
            headers: HeaderMap::new(),
            body: Vec::new(),
            is_unfinished: false,
        }
    }

    fn classify(head: &ResponseHead) -> HookResponse {
        CallOutcome::of_response(head, &"https://shop.example/overdue".parse().unwrap()).response
    }

    #[test]
    fn statuses_of_proxies_leave_the_result_unknown() {
        for status in [200, 202, 299] {
            assert_eq!(classify(&head(status)), HookResponse::Accepted(status));
        }
        for status in [300, 308, 400, 401, 410, 429, 500, 501] {
            assert!(matches!(classify(&head(status)), HookResponse::Failed(_)), "{status}");
        }
        for status in [101, 408, 499, 502, 503, 504, 524] {
            assert!(matches!(classify(&head(status)), HookResponse::Unknown(_)), "{status}");
        }
    }

    #[test]
    fn hook_that_is_still_sending_its_error_has_not_ended() {
        let unfinished = ResponseHead {
            is_unfinished: true,
            ..head(500)
        };

        assert!(matches!(classify(&unfinished), HookResponse::Unknown(_)));
    }

    #[test]
    fn only_the_marker_in_the_body_postpones_a_call() {
        let respond = |status, body: &str| {
            classify(&ResponseHead {
                headers: HeaderMap::from_iter([(http::header::RETRY_AFTER, 10.into())]),
                body: body.into(),
                ..head(status)
            })
        };
        let postponed = HookResponse::Postponed(Some(Duration::from_secs(10)));

        for status in [200, 202, 409, 423, 429, 503] {
            for body in [
                r#"{"outcome":"later"}"#,
                "\u{feff}\n{\"why\": 1, \"outcome\": \"later\"}\r\n",
            ] {
                assert_eq!(respond(status, body), postponed, "{status} {body}");
            }
            for body in [
                "",
                "later",
                r#""later""#,
                r#"{"outcome":"done"}"#,
                r#"{"a":{"outcome":"later"}}"#,
            ] {
                assert_ne!(respond(status, body), postponed, "{status} {body}");
            }
        }
    }
}
