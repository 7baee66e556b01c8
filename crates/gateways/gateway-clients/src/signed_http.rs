//! Client for payment services that implement Overdue's own contract: four HTTP calls with JSON bodies, signed with
//! HMAC-SHA256 in both directions. `docs/payment-service.openapi.json` describes it.

use std::time::Duration;

use async_trait::async_trait;
use http::{HeaderMap, Method, Response, StatusCode};
use order::{CloseOutcome, Money, Trade, TradeState};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use secrecy::SecretString;
use serde::Deserialize;
use serde_json::{Value, json};
use signed_http::{Environment, ReplayGuard, Secrets, json_request};
use time::OffsetDateTime;
use url::Url;

use crate::gateway::parse::{check_number, invalid, optional_minor_units, parse_json, truncate};
use crate::{CloseReport, GatewayError, Notification, PaymentGateway, Refund, RefundRequest, RefundState};

/// Settings of a payment service.
#[derive(Clone)]
pub struct SignedHttpSettings {
    /// Base URL, to which the paths of the contract are appended.
    pub base_url: Url,
    /// Name of the secret, so that it can be replaced without an interruption.
    pub key_id: String,
    /// Shared secret of at least 32 bytes.
    pub secret: SecretString,
    /// Previous secret, whose signatures are still accepted.
    pub old_secret: Option<SecretString>,
    /// Minimum age at which a trade is closed.
    pub min_close_age: Duration,
}

/// Client for a payment service that implements the contract.
pub struct SignedHttp {
    base_url: Url,
    secrets: Secrets,
    min_close_age: Duration,
    environment: Environment,
    replays: ReplayGuard,
}

impl SignedHttp {
    /// Creates a client. It sends nothing yet. Fails if a secret is too short.
    pub fn new(settings: &SignedHttpSettings, environment: Environment) -> Result<Self, String> {
        let secrets = Secrets::new(&settings.key_id, &settings.secret, settings.old_secret.as_ref());

        Ok(Self {
            base_url: settings.base_url.clone(),
            secrets: secrets.ok_or("the secret of the payment service must have 32 bytes or more")?,
            min_close_age: settings.min_close_age,
            environment,
            replays: ReplayGuard::default(),
        })
    }

    /// Makes a call. The contract requires a signature on every response, also on errors; an unsigned response comes
    /// from a proxy or an attacker.
    async fn call(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
        idempotency_key: Option<&str>,
    ) -> Result<(StatusCode, Vec<u8>), GatewayError> {
        let body = body.map_or_else(Vec::new, |body| body.to_string().into_bytes());
        let misconfigured = |reason: String| GatewayError::Misconfigured(format!("the request is not valid: {reason}"));

        let (request, first_line) =
            json_request(&self.base_url, &method, path).map_err(|error| misconfigured(error.to_string()))?;
        let (mut request, nonce) = self.secrets.sign(request, &first_line, &body, &self.environment);
        if let Some(key) = idempotency_key {
            request = request.header("Idempotency-Key", key);
        }
        let request = request.body(body).map_err(|error| misconfigured(error.to_string()))?;

        let response = self.environment.transport.send(request).await?;
        let status = response.status();
        let verification = self.verify_response(&response, &nonce);

        match status.as_u16() {
            // These statuses need no signature, because an error never closes or pays an order.
            429 => Err(GatewayError::RateLimited("HTTP 429".to_owned())),
            status @ (408 | 500..=599) => Err(GatewayError::Transient(format!("HTTP {status}"))),
            status @ (401 | 403) => Err(GatewayError::Unauthenticated(format!("HTTP {status}"))),
            status @ (400 | 405 | 422) => {
                // An unsigned body may come from a proxy, so it is not reported as the service's reason.
                let detail = match error_body(response.body()) {
                    Some(error) if verification.is_ok() => format!("HTTP {status}: {}", error.into_text()),
                    _ => format!("HTTP {status}"),
                };
                Err(GatewayError::Misconfigured(detail))
            }
            _ => {
                verification?;
                Ok((status, response.into_body()))
            }
        }
    }

    /// Verifies that a response is signed for the request with this nonce, and is not a replay.
    fn verify_response(&self, response: &Response<Vec<u8>>, request_nonce: &str) -> Result<(), GatewayError> {
        let now = self.environment.clock.now();
        let first_line = format!("{} {request_nonce}", response.status().as_str());
        let nonce = self
            .secrets
            .verify(response.headers(), &first_line, response.body(), now)
            .map_err(|error| invalid(&error.to_string()))?;

        if !self.replays.is_new(nonce, now) {
            return Err(invalid("the response was sent before"));
        }
        Ok(())
    }
}

/// A trade as the service describes it.
#[derive(Debug, PartialEq, Deserialize)]
pub(crate) struct TradeBody {
    pub(crate) trade_no: String,
    pub(crate) state: String,
    pub(crate) transaction_id: Option<String>,
    #[serde(default, with = "time::serde::rfc3339::option")]
    paid_at: Option<OffsetDateTime>,
    #[serde(default, deserialize_with = "optional_minor_units")]
    pub(crate) amount_minor: Option<i64>,
    pub(crate) currency: Option<String>,
    combined: Option<bool>,
    /// Refunded part of the payment.
    #[serde(default, deserialize_with = "optional_minor_units")]
    pub(crate) refunded_minor: Option<i64>,
}

/// Response to a close.
#[derive(Deserialize)]
pub(crate) struct CloseBody {
    pub(crate) outcome: String,
}

/// A refund as the service describes it.
#[derive(Deserialize)]
pub(crate) struct RefundBody {
    pub(crate) refund_no: String,
    pub(crate) state: String,
    #[serde(default, with = "time::serde::rfc3339::option")]
    succeeded_at: Option<OffsetDateTime>,
}

/// Body of an error response.
#[derive(Deserialize)]
pub(crate) struct ErrorBody {
    pub(crate) code: String,
    message: Option<String>,
}

#[derive(Deserialize)]
#[serde(tag = "event", content = "data", rename_all = "snake_case")]
enum NotificationBody {
    Trade(TradeBody),
    Refund(RefundBody),
}

impl TradeBody {
    fn into_trade(self, signed_body: &[u8]) -> Trade {
        let amount = self.amount_minor.zip(self.currency);
        Trade {
            transaction_id: self.transaction_id.filter(|id| !id.is_empty()),
            paid_at: self.paid_at,
            amount: amount.map(|(minor, currency)| Money { minor, currency }),
            combined: self.combined.unwrap_or(false),
            refunded_minor: self.refunded_minor.unwrap_or(0),
            said: signed_body.to_vec(),
            ..Trade::in_state(trade_state(&self.state))
        }
    }
}

impl CloseBody {
    /// Returns the outcome, or an error if the contract does not have it.
    pub(crate) fn parse_outcome(&self) -> Result<CloseOutcome, GatewayError> {
        match self.outcome.as_str() {
            "accepted" => Ok(CloseOutcome::Accepted),
            "already_closed" => Ok(CloseOutcome::AlreadyClosed),
            "already_paid" => Ok(CloseOutcome::AlreadyPaid),
            "in_progress" => Ok(CloseOutcome::InProgress),
            "too_early" => Ok(CloseOutcome::TooEarly),
            "unsupported" => Ok(CloseOutcome::Unsupported),
            _ => Err(invalid("the outcome of the close is unknown")),
        }
    }
}

impl ErrorBody {
    fn into_text(self) -> String {
        match self.message {
            Some(message) => format!("{}: {}", truncate(&self.code), truncate(&message)),
            None => truncate(&self.code),
        }
    }
}

pub(crate) fn trade_state(name: &str) -> TradeState {
    match name {
        "not_paid" => TradeState::NotPaid,
        "user_paying" => TradeState::UserPaying,
        "paid" => TradeState::Paid,
        "closed" => TradeState::Closed,
        "refunded" => TradeState::Refunded,
        "failed" => TradeState::Failed,
        "revoked" => TradeState::Revoked,
        "authorized" => TradeState::Authorized,
        other => TradeState::Unrecognized(truncate(other)),
    }
}

fn refund(body: RefundBody) -> Refund {
    let state = match body.state.as_str() {
        "processing" => RefundState::Processing,
        "succeeded" => RefundState::Succeeded,
        "closed" => RefundState::Closed,
        "abnormal" => RefundState::Abnormal,
        other => RefundState::Unrecognized(truncate(other)),
    };
    Refund {
        state,
        succeeded_at: body.succeeded_at,
    }
}

#[async_trait]
impl PaymentGateway for SignedHttp {
    fn min_close_age(&self) -> Duration {
        self.min_close_age
    }

    /// Returns the URL of the service. On this machine, the port is left out, because it may change with each start.
    fn account(&self) -> String {
        let mut url = self.base_url.clone();
        let is_local = matches!(url.host_str(), Some("localhost" | "127.0.0.1" | "[::1]"));
        if is_local {
            let _ = url.set_port(None);
        }

        url.as_str().trim_end_matches('/').to_owned()
    }

    async fn query(&self, trade_no: &str) -> Result<Trade, GatewayError> {
        let path = format!("/trades/{}", escape(trade_no));
        let (status, body) = self.call(Method::GET, &path, None, None).await?;

        match status {
            StatusCode::OK => {
                let trade: TradeBody = parse_json(&body)?;
                check_number(&trade.trade_no, trade_no, "trade")?;
                Ok(trade.into_trade(&body))
            }
            _ if has_code(&body, "trade_not_found") => Ok(Trade::in_state(TradeState::NotFound)),
            status => Err(unexpected_response(status, &body)),
        }
    }

    async fn close(&self, trade_no: &str) -> Result<CloseOutcome, GatewayError> {
        Ok(self.close_with_report(trade_no).await?.outcome)
    }

    async fn close_with_report(&self, trade_no: &str) -> Result<CloseReport, GatewayError> {
        let path = format!("/trades/{}/close", escape(trade_no));
        // Each attempt has its own key, so that a temporary outcome such as `too_early` is not replayed forever.
        let key = format!("close-{}-{}", escape(trade_no), self.environment.nonce.next());
        let (status, body) = self.call(Method::POST, &path, Some(&json!({})), Some(&key)).await?;

        match status {
            StatusCode::OK => Ok(parse_json::<CloseBody>(&body)?.parse_outcome()?.into()),
            _ if has_code(&body, "trade_not_found") => Ok(CloseOutcome::NotFound.into()),
            // Another request is closing the trade at this moment.
            StatusCode::CONFLICT => Ok(CloseReport {
                rejection: error_body(&body).map(ErrorBody::into_text),
                ..CloseOutcome::InProgress.into()
            }),
            status => Err(unexpected_response(status, &body)),
        }
    }

    async fn refund(&self, request: &RefundRequest) -> Result<Refund, GatewayError> {
        let payload = json!({
            "refund_no": request.refund_no,
            "trade_no": request.trade_no,
            "transaction_id": request.transaction_id,
            "amount_minor": request.amount.minor,
            "currency": request.amount.currency,
            "reason": request.reason,
        });

        let (status, body) = self
            .call(Method::POST, "/refunds", Some(&payload), Some(&request.refund_no))
            .await?;

        match status {
            StatusCode::OK | StatusCode::CREATED | StatusCode::ACCEPTED => {
                requested_refund(parse_json(&body)?, &request.refund_no)
            }
            StatusCode::CONFLICT if !has_code(&body, "refund_refused") => Err(GatewayError::Transient(
                "the same refund is still in progress".to_owned(),
            )),
            status => Err(unexpected_response(status, &body)),
        }
    }

    async fn query_refund(&self, request: &RefundRequest) -> Result<Refund, GatewayError> {
        let refund_no = &request.refund_no;
        let path = format!("/refunds/{}", escape(refund_no));
        let (status, body) = self.call(Method::GET, &path, None, None).await?;

        match status {
            StatusCode::OK => requested_refund(parse_json(&body)?, refund_no),
            _ if has_code(&body, "refund_not_found") => Ok(Refund::in_state(RefundState::NotFound)),
            status => Err(unexpected_response(status, &body)),
        }
    }

    async fn parse_notification(&self, headers: &HeaderMap, body: &[u8]) -> Result<Notification, GatewayError> {
        // There is no replay check, because the service may repeat a notification.
        self.secrets
            .verify(headers, "NOTIFICATION", body, self.environment.clock.now())
            .map_err(|error| invalid(&error.to_string()))?;

        Ok(match parse_json(body)? {
            NotificationBody::Trade(trade) => Notification::Trade {
                trade_no: trade.trade_no.clone(),
                trade: trade.into_trade(body),
            },
            NotificationBody::Refund(body) => Notification::Refund {
                refund_no: body.refund_no.clone(),
                refund: refund(body),
            },
        })
    }
}

fn requested_refund(body: RefundBody, refund_no: &str) -> Result<Refund, GatewayError> {
    check_number(&body.refund_no, refund_no, "refund")?;
    Ok(refund(body))
}

pub(crate) fn has_code(body: &[u8], code: &str) -> bool {
    error_body(body).is_some_and(|error| error.code == code)
}

fn error_body(body: &[u8]) -> Option<ErrorBody> {
    serde_json::from_slice(body).ok()
}

fn unexpected_response(status: StatusCode, body: &[u8]) -> GatewayError {
    if status == StatusCode::NOT_FOUND {
        return GatewayError::Misconfigured(
            "HTTP 404 without the code of a missing trade or refund: the URL may be wrong".to_owned(),
        );
    }

    match error_body(body) {
        Some(error) => GatewayError::Rejected {
            code: truncate(&error.code),
            detail: truncate(&error.message.unwrap_or_default()),
        },
        None => GatewayError::Protocol(format!("HTTP {status} without a code")),
    }
}

/// Escapes a segment of a URL path.
pub(crate) fn escape(part: &str) -> String {
    /// Characters that RFC 3986 calls unreserved are not escaped.
    const PATH: AsciiSet = NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
    utf8_percent_encode(part, &PATH).to_string()
}

#[cfg(test)]
mod tests;
