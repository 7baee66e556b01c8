//! Middleware that authenticates the requests for orders and timers.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use http::HeaderMap;
use http::header::AUTHORIZATION;

use crate::guess_limiter::{GuessLimiter, TokenCheck, client_address};
use crate::service::OrderService;
use crate::{Problem, ProblemKind};

/// Delay of the response to a wrong token while wrong tokens keep arriving, to slow down retry loops.
const WRONG_TOKEN_DELAY: Duration = Duration::from_secs(1);

const TOKEN_REQUIRED: &str = "the request needs a valid bearer token";

/// Admits requests with the right token. Without a configured token, only programs on this machine are admitted, and
/// requests that a browser sends for a web page of another site are rejected.
pub(crate) async fn admit(
    State((service, limiter)): State<(Arc<OrderService>, GuessLimiter)>,
    request: Request,
    next: Next,
) -> Response {
    let Some(token) = &service.token else {
        return match non_local_reason(request.headers()) {
            None => next.run(request).await,
            Some(detail) => Problem::new(ProblemKind::ForeignOrigin, detail).into_response(),
        };
    };

    let Some(authorization) = request.headers().get(AUTHORIZATION) else {
        return Problem::new(ProblemKind::Unauthorized, TOKEN_REQUIRED).into_response();
    };
    let presented = bearer_token(authorization.as_bytes()).unwrap_or_default();

    let peer = request
        .extensions()
        .get()
        .copied()
        .unwrap_or(Ipv4Addr::UNSPECIFIED.into());
    let client = client_address(peer, request.headers());
    let detail = match limiter.check(client, presented, |presented| token.matches(presented)) {
        TokenCheck::Valid => return next.run(request).await,
        TokenCheck::Invalid => TOKEN_REQUIRED,
        TokenCheck::TooManyGuesses => "too many wrong tokens came from this address; retry in a minute",
    };

    // The first wrong token of an interval is logged and rejected immediately. Further ones are delayed instead.
    match service.warnings.lets_through("token") {
        Some(suppressed) => tracing::warn!(more = suppressed, "a request came with a wrong token"),
        None => tokio::time::sleep(WRONG_TOKEN_DELAY).await,
    }
    Problem::new(ProblemKind::Unauthorized, detail).into_response()
}

/// Returns the reason why a request does not come from a program on this machine. A browser on this machine can send
/// requests for any web page. Such a request is recognised by its `Host`, which is not a local name, or by `Origin` and
/// `Sec-Fetch-Site`, which show that the page belongs to another site.
fn non_local_reason(headers: &HeaderMap) -> Option<String> {
    let header = |name: &str| {
        headers
            .get(name)
            .map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned())
    };

    let host = header("host").unwrap_or_default();
    if !is_loopback(&host) {
        let host: String = host.chars().take(100).collect();
        return Some(format!(
            "without a token (OVERDUE_API_TOKEN) Overdue accepts only local host names, not {host:?}: \
             use 127.0.0.1, localhost or [::1]"
        ));
    }

    let is_other_origin = header("origin").is_some_and(|origin| {
        origin
            .split_once("://")
            .is_none_or(|(_, origin_host)| origin_host != host)
    });
    let is_cross_site = header("sec-fetch-site").is_some_and(|site| site != "same-origin" && site != "none");
    if is_other_origin || is_cross_site {
        let reason = "without a token (OVERDUE_API_TOKEN) Overdue rejects requests from web pages of other sites";
        return Some(reason.to_owned());
    }

    None
}

fn is_loopback(host: &str) -> bool {
    let name = match host.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => name,
        _ => host,
    };
    let address = name
        .strip_prefix('[')
        .and_then(|name| name.strip_suffix(']'))
        .unwrap_or(name);

    name.eq_ignore_ascii_case("localhost") || address.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

/// Returns the token in the value of an `Authorization` header, or `None` if its scheme is not `Bearer`.
fn bearer_token(value: &[u8]) -> Option<&[u8]> {
    const PREFIX: &[u8] = b"bearer ";

    let (scheme, token) = value.split_at_checked(PREFIX.len())?;
    scheme.eq_ignore_ascii_case(PREFIX).then(|| token.trim_ascii())
}

#[cfg(test)]
mod tests {
    use http::HeaderValue;

    use super::*;

    #[test]
    fn a_bearer_token_is_found_in_its_header() {
        assert_eq!(bearer_token(b"Bearer  abc"), Some(&b"abc"[..]));
        assert_eq!(bearer_token(b"bearer abc"), Some(&b"abc"[..]));
        assert_eq!(bearer_token(b"Basic abc"), None);
    }

    fn headers(pairs: &[(&'static str, &'static str)]) -> HeaderMap {
        pairs
            .iter()
            .map(|(name, value)| (name.parse().unwrap(), HeaderValue::from_static(value)))
            .collect()
    }

    #[test]
    fn requests_from_local_programs_are_accepted() {
        for local in [
            &[("host", "127.0.0.1:8080")][..],
            &[("host", "LOCALHOST")],
            &[("host", "[::1]:8080")],
            &[("host", "[::1]")],
            &[("host", "localhost"), ("sec-fetch-site", "none")],
            &[
                ("host", "127.9.9.9:1"),
                ("sec-fetch-site", "same-origin"),
                ("origin", "http://127.9.9.9:1"),
            ],
        ] {
            assert_eq!(non_local_reason(&headers(local)), None, "{local:?}");
        }
    }

    #[test]
    fn requests_with_a_foreign_host_or_origin_are_rejected() {
        for foreign in [
            &[][..],
            &[("host", "shop.example")],
            &[("host", "127.0.0.1.shop.example:8080")],
            &[("host", "localhost"), ("origin", "https://shop.example")],
            &[("host", "localhost:1"), ("origin", "http://localhost:2")],
            &[("host", "localhost"), ("origin", "null")],
            &[("host", "localhost"), ("sec-fetch-site", "cross-site")],
        ] {
            assert!(non_local_reason(&headers(foreign)).is_some(), "{foreign:?}");
        }
    }
}
