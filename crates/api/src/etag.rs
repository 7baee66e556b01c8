//! Headers for caches: entity tags, so that a client does not receive the same response again, and `Cache-Control`.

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
    match matches_if_none_match(request, tag) {
        true => (StatusCode::NOT_MODIFIED, headers).into_response(),
        false => (headers, [(CONTENT_TYPE, "application/json")], body).into_response(),
    }
}

/// Serialises a body, with a line end for people who read it in a terminal.
pub(crate) fn json_line(body: &impl Serialize) -> String {
    // The bodies of this API have only texts as keys, so serialising them cannot fail.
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

/// Returns true if the request has `Cache-Control: no-cache`, so that a read replica must not answer it
/// (<https://www.rfc-editor.org/rfc/rfc9111#section-5.2.1.4>).
pub(crate) fn requires_current_state(headers: &HeaderMap) -> bool {
    header_list(headers, CACHE_CONTROL).any(|directive| directive.eq_ignore_ascii_case("no-cache"))
}

/// Returns the elements of a header whose values are separated by commas.
fn header_list(headers: &HeaderMap, name: HeaderName) -> impl Iterator<Item = &str> {
    let values = headers
        .get_all(name)
        .into_iter()
        .filter_map(|value| value.to_str().ok());
    values.flat_map(|value| value.split(',')).map(str::trim)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_is_wanted_of_what_the_client_has_seen_only() {
        let other = |wanted: Option<&str>, tag| {
            fails_if_match(
                &HeaderMap::from_iter(wanted.map(|wanted| (IF_MATCH, wanted.parse().unwrap()))),
                tag,
            )
        };
        assert!(!other(None, None) && !other(None, Some("\"7\"")), "any");
        assert!(!other(Some("\"7\""), Some("\"7\"")) && !other(Some("\"6\", \"7\""), Some("\"7\"")));
        assert!(!other(Some("*"), Some("\"7\"")) && other(Some("*"), None));
        assert!(other(Some("\"6\""), Some("\"7\"")) && other(Some("W/\"7\""), Some("\"7\"")) && other(Some("7"), None));
    }

    #[test]
    fn what_the_client_has_is_not_sent_again() {
        let first = tagged(&HeaderMap::new(), &"pending");
        let tag = first.headers()[ETAG].to_str().unwrap().to_owned();
        let status = |known: &str, body: &str| {
            let asked = HeaderMap::from_iter([(IF_NONE_MATCH, known.parse().unwrap())]);
            tagged(&asked, &body).status()
        };
        for known in [tag.clone(), format!("W/{tag}"), format!("\"x\", {tag}"), "*".to_owned()] {
            assert_eq!(status(&known, "pending"), StatusCode::NOT_MODIFIED, "{known}");
        }
        assert_eq!(status(&tag, "paid"), StatusCode::OK);
        assert_eq!(status("\"x\"", "pending"), StatusCode::OK);
    }
}
