//! Decides whether a hook has ended or may still be running, and describes the cause of a failure.

use std::error::Error;
use std::time::Duration;

use connector::HookResponse;
use http::header::LOCATION;
use url::{Position, Url};
use webhook::post::ResponseHead;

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
        let cause = || match hint(head, url) {
            Some(hint) => format!("HTTP {status} ({hint})"),
            None => format!("HTTP {status}"),
        };

        // A proxy returns 408, 499, or 502 and above when it stops waiting, while the shop's code may continue.
        let response = match status {
            200..=299 => HookResponse::Accepted(status),
            408 | 499 => HookResponse::Unknown(cause()),
            300..=501 if !head.is_unfinished => HookResponse::Failed(cause()),
            _ => HookResponse::Unknown(cause()),
        };

        Self {
            status: Some(status),
            response,
        }
    }

    /// Interprets an error. Only one from connecting, which includes DNS and TLS, proves that nothing was sent.
    pub(crate) fn of_error(error: &reqwest::Error, timeout: Duration) -> Self {
        let response = if error.is_connect() && error.is_timeout() {
            HookResponse::Failed("cannot connect: timed out".to_owned())
        } else if error.is_connect() {
            HookResponse::Failed(format!("cannot connect: {}", root_cause(error)))
        } else if error.is_timeout() {
            HookResponse::Unknown(format!("no response within {timeout:?} (OVERDUE_SHOP_CALL_TIMEOUT)"))
        } else {
            HookResponse::Unknown(format!("no valid response: {}", root_cause(error)))
        };

        Self { status: None, response }
    }
}

/// Returns the URL without login, query and fragment, which may hold secrets.
pub(crate) fn printable(url: &Url) -> String {
    format!("{}://{}", url.scheme(), &url[Position::BeforeHost..Position::AfterPath])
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

        assert_eq!(classify(&unfinished), HookResponse::Unknown("HTTP 500".to_owned()));
    }
}
