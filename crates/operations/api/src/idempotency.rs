//! The header `Idempotency-Key`, as in the IETF's draft: 400 if a required key is missing, 409 while the first request
//! is in progress, 422 if the key was used for another request, and the stored response if the request was completed
//! before.

use std::time::Duration;

use axum::response::{IntoResponse, Response};
use data_encoding::HEXLOWER;
use database::SqlxPool;
use http::header::CONTENT_TYPE;
use http::{HeaderMap, StatusCode};
use serde::Serialize;
use sha2::{Digest, Sha256};
use shop::{Claim, Request, abandon_request, claim_request, finish_request};

use crate::problem::PROBLEM_JSON;
use crate::{Problem, ProblemKind};

/// Response that can be stored: a status and a JSON body.
pub(crate) struct JsonResponse {
    status: StatusCode,
    body: String,
}

impl JsonResponse {
    pub(crate) fn new(status: StatusCode, body: &impl Serialize) -> Self {
        Self {
            status,
            body: serde_json::to_string(body).unwrap_or_default(),
        }
    }
}

impl IntoResponse for JsonResponse {
    fn into_response(self) -> Response {
        let content_type = if self.status.as_u16() < 400 {
            "application/json"
        } else {
            PROBLEM_JSON
        };
        // The trailing newline is for terminals.
        (self.status, [(CONTENT_TYPE, content_type)], self.body + "\n").into_response()
    }
}

/// Time after which a request that has not finished is presumed dead, so that another may take over its key. It is
/// longer than `REQUEST_TIMEOUT` in `limits.rs`.
const LEASE: Duration = Duration::from_secs(60);

/// Maximum length of a key.
pub(crate) const KEY_BYTES_MAX: usize = 255;

/// Runs `work` once per key, or each time if there is no key. `target` is the method and path, such as `POST /orders`.
/// With `body` it forms the fingerprint that detects a key that is reused for another request. `work` receives the
/// claim on the key (`Request`) and passes it to `in_transaction` in `transaction.rs`, which marks the change as made
/// in the transaction that makes it.
pub(crate) async fn run_once<F: Future<Output = Result<JsonResponse, Problem>>>(
    pool: &SqlxPool,
    headers: &HeaderMap,
    target: &str,
    body: &[u8],
    work: impl FnOnce(Option<Request>) -> F,
) -> Result<Response, Problem> {
    let Some(key) = key(headers)? else {
        return Ok(work(None).await?.into_response());
    };

    let fingerprint = fingerprint(target, body);
    let claim = claim_request(&mut *pool.get().await?, &key, &fingerprint, LEASE).await?;
    let request = match claim {
        Claim::Claimed(request) => request,
        Claim::Done { status, body } => {
            let status = StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
            return Ok(([("idempotent-replayed", "true")], JsonResponse { status, body }).into_response());
        }
        Claim::InFlight => {
            let detail = "a request with this Idempotency-Key is still in progress; try again later";
            return Err(Problem::new(ProblemKind::RequestInFlight, detail));
        }
        Claim::OtherRequest => {
            let detail = "this Idempotency-Key was used for another request; use a new key";
            return Err(Problem::new(ProblemKind::IdempotencyKeyReused, detail));
        }
    };

    let response = match work(Some(request.clone())).await {
        // A server error is not stored as the response. The claim is released, so that the client can retry with the
        // same key.
        Err(problem) if problem.status().is_server_error() => {
            abandon_request(&mut *pool.get().await?, &request).await?;
            return Err(problem);
        }
        Err(problem) => JsonResponse::new(problem.status(), &problem),
        Ok(response) => response,
    };

    finish_request(
        &mut *pool.get().await?,
        &request,
        response.status.as_u16(),
        &response.body,
    )
    .await?;
    Ok(response.into_response())
}

/// Returns an error if the request has no key, for requests that must not be repeated by accident.
pub(crate) fn require_key(headers: &HeaderMap) -> Result<(), Problem> {
    if key(headers)?.is_some() {
        return Ok(());
    }

    let detail = "this request needs the header Idempotency-Key: a unique value for each new request, such as a UUID";
    Err(Problem::new(ProblemKind::IdempotencyKeyMissing, detail))
}

/// Returns the key of a request. The draft requires quotes around it, but many clients omit them.
fn key(headers: &HeaderMap) -> Result<Option<String>, Problem> {
    let Some(value) = headers.get("idempotency-key") else {
        return Ok(None);
    };

    let invalid_key = || {
        let detail = format!("the Idempotency-Key must be 1 to {KEY_BYTES_MAX} visible ASCII characters");
        Problem::new(ProblemKind::BadIdempotencyKey, detail)
    };

    let text = value.to_str().map_err(|_| invalid_key())?.trim();
    let key = text
        .strip_prefix('"')
        .and_then(|text| text.strip_suffix('"'))
        .unwrap_or(text);
    if key.is_empty() || key.len() > KEY_BYTES_MAX || !key.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err(invalid_key());
    }

    Ok(Some(key.to_owned()))
}

fn fingerprint(target: &str, body: &[u8]) -> String {
    let digest = Sha256::new()
        .chain_update(target)
        .chain_update([0])
        .chain_update(body)
        .finalize();
    HEXLOWER.encode(&digest)
}

#[cfg(test)]
mod tests {
    use http::HeaderValue;

    use super::*;

    #[test]
    fn keys_are_unquoted_and_validated() {
        let parse_key = |value: &str| {
            let mut headers = HeaderMap::new();
            headers.insert("idempotency-key", HeaderValue::from_str(value).unwrap());
            key(&headers).map_err(|problem| problem.status().as_u16())
        };

        assert_eq!(parse_key("\"8e03978e\""), Ok(Some("8e03978e".to_owned())));
        assert_eq!(parse_key("8e03978e"), Ok(Some("8e03978e".to_owned())));
        assert_eq!(parse_key("\"\""), Err(400));
        assert_eq!(parse_key("two words"), Err(400));
        assert_eq!(parse_key(&"k".repeat(255)), Ok(Some("k".repeat(255))));
        assert_eq!(parse_key(&"k".repeat(256)), Err(400));
        assert_eq!(key(&HeaderMap::new()).ok(), Some(None));
    }

    #[test]
    fn a_stored_error_has_the_media_type_of_problem_details() {
        for (status, content_type) in [
            (StatusCode::CREATED, "application/json"),
            (StatusCode::BAD_REQUEST, PROBLEM_JSON),
        ] {
            assert_eq!(
                JsonResponse::new(status, &()).into_response().headers()[CONTENT_TYPE],
                content_type
            );
        }
    }
}
