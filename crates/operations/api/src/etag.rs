//! Headers for caches: entity tags, so that a client does not receive the same response again, and `Cache-Control`.
//!
//! Overdue itself caches no orders: that would save little, and could show a paid order as unpaid.

use axum::response::{IntoResponse, Response};
use data_encoding::HEXLOWER;
use http::header::{CACHE_CONTROL, CONTENT_TYPE, ETAG, IF_MATCH, IF_NONE_MATCH};
use http::{HeaderMap, HeaderName, StatusCode};
use serde::Serialize;
use sha2::{Digest, Sha256};

/// Number of bytes of the body's SHA-256 digest that form its entity tag. They suffice to distinguish two bodies.
const TAG_BYTES: usize = 16;

/// Caches may store the response, but must revalidate it each time, because an order may be paid at any moment.
const REVALIDATE: &str = "private, no-cache";

/// Returns this body with an entity tag computed from it, or status 304 without a body if the client already has it
/// (<https://www.rfc-editor.org/rfc/rfc9110#section-13.1.2>).
pub(crate) fn tagged(request: &HeaderMap, body: &impl Serialize) -> Response {
    let body = json_line(body);
    let tag = format!("\"{}\"", HEXLOWER.encode(&Sha256::digest(body.as_bytes())[..TAG_BYTES]));
    tagged_as(request, &tag, body)
}

/// Returns this JSON body with the given entity tag, or status 304 if the client already has it.
pub(crate) fn tagged_as(request: &HeaderMap, tag: &str, body: String) -> Response {
    let headers = [(ETAG, tag), (CACHE_CONTROL, REVALIDATE)];
    if matches_if_none_match(request, tag) {
        return (StatusCode::NOT_MODIFIED, headers).into_response();
    }

    (headers, [(CONTENT_TYPE, "application/json")], body).into_response()
}

/// Serialises a body, with a trailing newline for terminals.
pub(crate) fn json_line(body: &impl Serialize) -> String {
    // All map keys in this API are strings, so serialising cannot fail.
    serde_json::to_string(body).unwrap_or_default() + "\n"
}

/// Returns true if the request has an `If-Match` header that does not match this tag
/// (<https://www.rfc-editor.org/rfc/rfc9110#section-13.1.1>). A `tag` of `None` means that the resource does not exist
/// yet.
pub(crate) fn fails_if_match(request: &HeaderMap, tag: Option<&str>) -> bool {
    let matches = |tag: &str| header_list(request, IF_MATCH).any(|listed| listed == "*" || listed == tag);
    request.contains_key(IF_MATCH) && !tag.is_some_and(matches)
}

/// Returns true if `If-None-Match` matches this tag. The prefix `W/` of a weak tag is ignored, as RFC 9110 demands for
/// this header.
pub(crate) fn matches_if_none_match(request: &HeaderMap, tag: &str) -> bool {
    header_list(request, IF_NONE_MATCH)
        .any(|listed| listed == "*" || listed.strip_prefix("W/").unwrap_or(listed) == tag)
}

/// Returns true if the request has `Cache-Control: no-cache`, so that a read replica must not serve it
/// (<https://www.rfc-editor.org/rfc/rfc9111#section-5.2.1.4>).
pub(crate) fn requires_current_state(headers: &HeaderMap) -> bool {
    header_list(headers, CACHE_CONTROL).any(|directive| directive.eq_ignore_ascii_case("no-cache"))
}

/// Returns the elements of a header whose values are separated by commas.
fn header_list(headers: &HeaderMap, name: HeaderName) -> impl Iterator<Item = &str> {
    headers
        .get_all(name)
        .into_iter()
        .filter_map(|value| value.to_str().ok())
        .flat_map(|value| value.split(','))
        .map(str::trim)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn request_without_if_match_always_passes() {
        assert!(!fails_if_match(&HeaderMap::new(), None));
        assert!(!fails_if_match(&HeaderMap::new(), Some("\"7\"")));
    }

    #[test]
    fn if_match_requires_the_current_strong_tag() {
        let if_match = |value: &str| HeaderMap::from_iter([(IF_MATCH, value.parse().unwrap())]);
        let current_tag = Some("\"7\"");

        for value in ["\"7\"", "\"6\", \"7\"", "*"] {
            assert!(!fails_if_match(&if_match(value), current_tag), "{value}");
        }
        for value in ["\"6\"", "W/\"7\""] {
            assert!(fails_if_match(&if_match(value), current_tag), "{value}");
        }

        // Nothing matches a resource that does not exist.
        for value in ["*", "7"] {
            assert!(fails_if_match(&if_match(value), None), "{value}");
        }
    }

    #[test]
    fn matching_if_none_match_returns_304() {
        let first = tagged(&HeaderMap::new(), &"pending");
        let tag = first.headers()[ETAG].to_str().unwrap().to_owned();
        let status = |cached_tag: &str, body: &str| {
            let headers = HeaderMap::from_iter([(IF_NONE_MATCH, cached_tag.parse().unwrap())]);
            tagged(&headers, &body).status()
        };

        for cached_tag in [tag.clone(), format!("W/{tag}"), format!("\"x\", {tag}"), "*".to_owned()] {
            assert_eq!(status(&cached_tag, "pending"), StatusCode::NOT_MODIFIED, "{cached_tag}");
        }
        assert_eq!(status(&tag, "paid"), StatusCode::OK);
        assert_eq!(status("\"x\"", "pending"), StatusCode::OK);
    }
}
