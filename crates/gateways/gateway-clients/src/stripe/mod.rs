//! Client for Stripe. A trade is a payment intent or a Checkout Session, and its transaction ID is always that of the
//! intent. Start with `objects`, which maps Stripe's statuses to the states of a trade.

mod amount;
mod client;
mod credentials;
mod objects;
mod refunds;
mod statements;
#[cfg(test)]
mod tests;
mod trades;
mod transfers;
mod webhook;

use std::num::NonZeroU32;
use std::time::Duration;

use async_trait::async_trait;
use gateway_statements::{Period, RowSender, Schedule, Summary};
use http::{HeaderMap, StatusCode};
use order::{CloseOutcome, Trade, TradeState};
use secrecy::{ExposeSecret, SecretString};
use signed_http::Environment;
use support::finding::{Code, Evidence, Finding};
use url::Url;

use self::client::Client;
use crate::capabilities::Capabilities;
use crate::gateway::parse::invalid;
use crate::gateway::{
    GatewayError, Notification, Pacer, PaymentGateway, Refund, RefundRequest, StatementError, call_paced,
};
use crate::report::{CloseReport, LastRequest, TradeReport};

const TRADE_NO_PATTERN: &str = "^(?!.*_secret_)(pi|cs)_[A-Za-z0-9_]{1,252}$";
const TRADE_NO_RULE: &str = "a trade number at Stripe is the ID of a PaymentIntent (pi_…) or Checkout Session (cs_…), \
                             not its client secret; create it first, then record its ID (docs/reference/stripe.md)";

/// A bank can send a refund back for 30 days (<https://docs.stripe.com/refunds#failed-refunds>).
const REFUNDS_REVERSIBLE_FOR: Duration = Duration::from_hours(30 * 24);

/// Settings of an account at Stripe.
#[derive(Clone)]
pub struct StripeSettings {
    /// URL of the API, without `/v1`.
    pub base_url: Url,
    /// ID of the account (`acct_…`).
    pub account: String,
    /// Secret or restricted API key.
    pub key: SecretString,
    /// Signing secret of the webhook endpoint. Without it, all events are rejected.
    pub webhook_secret: Option<SecretString>,
    /// Rate limit. `None` means no limit.
    pub calls_per_second_max: Option<NonZeroU32>,
}

/// Client for Stripe.
pub struct Stripe {
    client: Client,
    account: String,
    webhook_secret: Option<SecretString>,
    calls_per_second_max: Option<NonZeroU32>,
}

impl Stripe {
    /// URL of Stripe's API.
    pub const BASE_URL: &str = "https://api.stripe.com";

    /// Version that every request names, so that the account's default has no influence.
    pub const API_VERSION: &str = client::API_VERSION;

    /// Default rate limit. Stripe allows an account 100 requests per second, and 25 per endpoint, which the shop's
    /// checkout needs too (<https://docs.stripe.com/rate-limits>).
    pub const CALLS_PER_SECOND_MAX: u32 = 10;

    /// Creates a client. It sends nothing yet.
    #[must_use]
    pub fn new(settings: StripeSettings, environment: Environment) -> Self {
        let StripeSettings {
            base_url,
            account,
            key,
            webhook_secret,
            calls_per_second_max,
        } = settings;
        Self {
            client: Client {
                base_url,
                key,
                environment,
            },
            account,
            webhook_secret,
            calls_per_second_max,
        }
    }

    /// Checks that a string can be a trade number. The error describes valid numbers.
    pub fn check_trade_no(trade_no: &str) -> Result<(), String> {
        let rest = trade_no
            .strip_prefix("pi_")
            .or_else(|| trade_no.strip_prefix("cs_"))
            .unwrap_or_default();
        let is_valid = (1..=252).contains(&rest.len())
            && rest.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
            && !trade_no.contains("_secret_");

        if is_valid {
            Ok(())
        } else {
            Err(TRADE_NO_RULE.to_owned())
        }
    }
}

#[async_trait]
impl PaymentGateway for Stripe {
    fn min_close_age(&self) -> Duration {
        Duration::ZERO
    }

    /// The name includes the mode, because each mode has its own trades.
    fn account(&self) -> String {
        let mode = if self.client.is_live() { "live" } else { "test" };
        format!("{} in {mode} mode", self.account)
    }

    fn merchants(&self) -> Vec<String> {
        vec![self.account.clone()]
    }

    fn capabilities(&self) -> Capabilities {
        Capabilities {
            issued_number_prefix: Some("pi_"),
            calls_per_second_max: self.calls_per_second_max,
            refunds_reversible_for: Some(REFUNDS_REVERSIBLE_FOR),
        }
    }

    fn trade_numbers(&self) -> Option<(&'static str, &'static str)> {
        Some((TRADE_NO_PATTERN, TRADE_NO_RULE))
    }

    fn check_trade_no(&self, trade_no: &str) -> Result<(), String> {
        Self::check_trade_no(trade_no)
    }

    async fn query(&self, trade_no: &str) -> Result<Trade, GatewayError> {
        Ok(self.report(trade_no, LastRequest::None).await?.trade)
    }

    async fn report(&self, trade_no: &str, last: LastRequest) -> Result<TradeReport, GatewayError> {
        let error = match trades::query(&self.client, trade_no, last).await? {
            Ok(report) => return Ok(report),
            Err(error) if error.status == StatusCode::NOT_FOUND => error,
            Err(error) => return Err(error.into()),
        };

        match credentials::explain_missing(&self.client, &self.account, trade_no, &error).await {
            Some(error) => Err(error),
            None => Ok(Trade::in_state(TradeState::NotFound).into()),
        }
    }

    async fn close(&self, trade_no: &str) -> Result<CloseOutcome, GatewayError> {
        Ok(self.close_with_report(trade_no).await?.outcome)
    }

    async fn close_with_report(&self, trade_no: &str) -> Result<CloseReport, GatewayError> {
        trades::close(&self.client, trade_no).await
    }

    async fn release(&self, transaction_id: &str) -> Result<CloseReport, GatewayError> {
        trades::release(&self.client, transaction_id).await
    }

    async fn refund(&self, request: &RefundRequest) -> Result<Refund, GatewayError> {
        refunds::request(&self.client, request).await
    }

    async fn query_refund(&self, request: &RefundRequest) -> Result<Refund, GatewayError> {
        refunds::query(&self.client, request).await
    }

    fn statement_schedule(&self) -> Option<Schedule> {
        Some(Schedule::Continuous)
    }

    async fn statement(&self, period: Period, pacer: &dyn Pacer, rows: RowSender) -> Result<Summary, StatementError> {
        call_paced(pacer, || credentials::check_owner(&self.client, &self.account)).await?;

        statements::read(&self.client, period, pacer, rows).await
    }

    async fn check_other_credentials(&self) -> Evidence {
        let mut evidence = credentials::check(&self.client, &self.account).await;

        if self.webhook_secret.is_some() {
            let advice = "send an event from Stripe, and expect the status 204";
            evidence.not_verified.push(Finding::new(
                Code::CredentialUnverified,
                "Stripe's webhook secret",
                "only an event can test it",
                advice,
            ));
        }
        evidence
    }

    async fn parse_notification(&self, headers: &HeaderMap, body: &[u8]) -> Result<Notification, GatewayError> {
        let secret = self
            .webhook_secret
            .as_ref()
            .ok_or_else(|| invalid("OVERDUE_STRIPE_WEBHOOK_SECRET is not set"))?;

        let now = self.client.environment.clock.now();
        webhook::verify(secret.expose_secret(), headers, body, now)?;

        webhook::parse(body)
    }
}
