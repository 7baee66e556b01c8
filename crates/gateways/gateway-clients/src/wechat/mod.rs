//! Client for WeChat Pay, for merchants without sub-merchants. It uses API v2, v3 or both; `route.rs` explains how.

mod codes;
mod merchant;
mod number;
mod route;
mod v2;
mod v3;

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures_util::future::join_all;
use gateway_statements::{Period, RowSender, Schedule, Summary};
use http::HeaderMap;
use order::{CloseOutcome, Trade, TradeState};
use signed_http::{Clock, Environment};
use support::finding::{Code, Evidence, Finding};
use url::Url;

use self::merchant::Merchant;
use self::number::TradeNumber;
use self::route::{Route, first_found, search};
use crate::download::bills::Bills;
use crate::gateway::parse::{first_text, invalid, split_list};
use crate::{
    Acknowledgement, BadKey, GatewayError, Language, Notification, Pacer, PaymentGateway, Refund, RefundRequest,
    RefundState, StatementError,
};

pub use self::v2::{SignType, V2Credentials};
pub use self::v3::{V3Credentials, VerificationKey};

const BILLS: Bills = Bills {
    gateway: "wechat",
    ready_after: time::Duration::hours(10),
    kept_for: time::Duration::days(90),
    may_be_late_for: time::Duration::ZERO,
};

/// Settings of a merchant at WeChat Pay.
#[derive(Clone)]
pub struct WeChatSettings {
    /// URL of the API: [`WeChatPay::BASE_URL`], or a simulator.
    pub base_url: Url,
    /// Number of the merchant.
    pub mchid: String,
    /// Application that the trades belong to. Several are separated by commas.
    pub appid: String,
    /// Credentials for API v2.
    pub v2: Option<V2Credentials>,
    /// Credentials for API v3.
    pub v3: Option<V3Credentials>,
    /// Minimum age at which a trade is closed. WeChat Pay recommends five minutes.
    pub min_close_age: Duration,
    /// Language of the refund reason that customers see.
    pub refund_language: Language,
}

/// Client for WeChat Pay.
pub struct WeChatPay {
    merchant: Merchant,
    /// One client per application, or none without the credentials.
    v2: Vec<v2::Client>,
    v3: Option<v3::Client>,
    clock: Arc<dyn Clock>,
    refund_language: Language,
    min_close_age: Duration,
}

impl WeChatPay {
    /// URL of WeChat Pay's API.
    pub const BASE_URL: &str = "https://api.mch.weixin.qq.com";

    /// Default minimum age at which a trade is closed, as WeChat Pay recommends.
    pub const MIN_CLOSE_AGE: Duration = Duration::from_mins(5);

    /// Creates a client. It sends nothing yet.
    pub fn new(settings: WeChatSettings, environment: Environment) -> Result<Self, BadKey> {
        let WeChatSettings {
            base_url,
            mchid,
            appid,
            v2,
            v3,
            min_close_age,
            refund_language,
        } = settings;
        let merchant = Merchant {
            base_url,
            mchid,
            appids: split_list(&appid),
        };
        if merchant.appids.is_empty() || (v2.is_none() && v3.is_none()) {
            return Err(BadKey(
                "WeChat Pay needs an application ID, and credentials for API v2 or v3".to_owned(),
            ));
        }

        let clock = Arc::clone(&environment.clock);
        let v2 = v2.map(|credentials| v2::Client::per_application(&merchant, &credentials, &environment));
        let v3 = v3.map(|credentials| v3::Client::new(merchant.clone(), credentials, environment));

        Ok(Self {
            merchant,
            v2: v2.unwrap_or_default(),
            v3,
            clock,
            refund_language,
            min_close_age,
        })
    }

    /// Checks that a string can be a trade number at WeChat Pay. The error describes valid numbers.
    pub fn check_trade_no(trade_no: &str) -> Result<(), String> {
        TradeNumber::parse(trade_no).map(drop)
    }

    /// Returns the number under which a statement lists a trade, which omits that of a combined payment.
    #[must_use]
    pub fn listed_trade_no(trade_no: &str) -> &str {
        if !trade_no.contains(':') {
            return trade_no;
        }

        TradeNumber::parse(trade_no).map_or(trade_no, |number| number.own)
    }

    /// Prepares a call on each route that can have this trade, at least one. API v3 comes first, because merchants with
    /// both versions are moving to it.
    fn route_calls<'a, F>(&'a self, trade_no: &str, call: impl Fn(&'a dyn Route) -> F) -> Result<Vec<F>, GatewayError> {
        let is_combined = TradeNumber::parse(trade_no).is_ok_and(|number| number.combined.is_some());
        if is_combined && self.v3.is_none() {
            return Err(GatewayError::MissingCredential(
                "combined payments need credentials for API v3".to_owned(),
            ));
        }

        let mut route_calls = Vec::new();
        if let Some(client) = &self.v3 {
            route_calls.push(call(client));
        }
        if !is_combined {
            route_calls.extend(self.v2.iter().map(|client| call(client)));
        }

        Ok(route_calls)
    }

    /// Returns a merchant as [`PaymentGateway::merchants`] names it.
    #[must_use]
    pub fn merchant_name(mchid: &str) -> String {
        format!("merchant {mchid}")
    }
}

#[async_trait]
impl PaymentGateway for WeChatPay {
    fn min_close_age(&self) -> Duration {
        self.min_close_age
    }

    fn account(&self) -> String {
        self.accounts().swap_remove(0)
    }

    /// Returns one name per application, because another process may have registered any of them.
    fn accounts(&self) -> Vec<String> {
        self.merchant
            .appids
            .iter()
            .map(|appid| format!("{}, application {appid}", Self::merchant_name(&self.merchant.mchid)))
            .collect()
    }

    fn merchants(&self) -> Vec<String> {
        vec![Self::merchant_name(&self.merchant.mchid)]
    }

    fn payment_no<'a>(&self, trade_no: &'a str) -> &'a str {
        TradeNumber::parse(trade_no)
            .ok()
            .and_then(|number| number.combined)
            .unwrap_or(trade_no)
    }

    fn customers_language(&self) -> Option<Language> {
        Some(self.refund_language)
    }

    fn trade_numbers(&self) -> Option<(&'static str, &'static str)> {
        Some((number::PATTERN, number::RULE))
    }

    fn check_trade_no(&self, trade_no: &str) -> Result<(), String> {
        WeChatPay::check_trade_no(trade_no)
    }

    async fn query(&self, trade_no: &str) -> Result<Trade, GatewayError> {
        Self::check_trade_no(trade_no).map_err(GatewayError::Protocol)?;

        let queries = self.route_calls(trade_no, |route| route.query(trade_no))?;
        let trade = search(queries).await?;
        Ok(trade.unwrap_or_else(|| Trade::in_state(TradeState::NotFound)))
    }

    fn payer(&self, trade: &Trade) -> Option<String> {
        if v2::is_xml(&trade.said) {
            return v2::Message::parse(&trade.said).ok()?.get("openid").map(str::to_owned);
        }
        first_text(&trade.said, &["/payer/openid", "/combine_payer_info/openid"])
    }

    /// Closes the trade on all routes, because a route may accept the close of a trade that it cannot reach.
    async fn close(&self, trade_no: &str) -> Result<CloseOutcome, GatewayError> {
        Self::check_trade_no(trade_no).map_err(GatewayError::Protocol)?;

        let closes = self.route_calls(trade_no, |route| route.close(trade_no))?;
        let results = join_all(closes).await;
        Ok(first_found(results)?.unwrap_or(CloseOutcome::NotFound))
    }

    /// Requests a refund. Two routes cannot both pay it, because each request has the same number and the whole amount.
    async fn refund(&self, request: &RefundRequest) -> Result<Refund, GatewayError> {
        let requests = self.route_calls(&request.trade_no, |route| route.refund(request))?;
        let refund = search(requests).await?;

        refund.ok_or_else(|| GatewayError::Rejected {
            code: "ORDER_NOT_EXIST".to_owned(),
            detail: "the payment was not found".to_owned(),
        })
    }

    async fn query_refund(&self, request: &RefundRequest) -> Result<Refund, GatewayError> {
        let queries = self.route_calls(&request.trade_no, |route| route.query_refund(request))?;
        let refund = search(queries).await?;

        Ok(refund.unwrap_or(Refund::in_state(RefundState::NotFound)))
    }

    fn statement_schedule(&self) -> Option<Schedule> {
        Some(BILLS.schedule())
    }

    async fn statement(&self, period: Period, pacer: &dyn Pacer, rows: RowSender) -> Result<Summary, StatementError> {
        // A bill has all trades of the merchant, so one route is enough. `new` ensures that there is one.
        let download = |date| async move {
            match &self.v3 {
                Some(client) => client.download_bill(date, pacer).await,
                None => self.v2[0].download_bill(date).await,
            }
        };

        BILLS.read(period, self.clock.now(), pacer, rows, download).await
    }

    async fn check_other_credentials(&self) -> Evidence {
        let mut evidence = Evidence::default();
        let missing = |version: &str| {
            let advice = "add them if the shop creates trades with that version (docs/reference/wechat-pay.md)";
            Finding::new(
                Code::CredentialMissing,
                format!("WeChat Pay's API {version}"),
                "has no credentials",
                advice,
            )
        };

        match self.v2.first() {
            Some(client) => evidence.merge(client.check_certificate().await),
            None => evidence.not_verified.push(missing("v2")),
        }

        match &self.v3 {
            Some(client) => {
                evidence.merge(client.check_api_key().await);
                evidence.not_verified.extend(client.untested_public_key().await);
            }
            None => evidence.not_verified.push(missing("v3")),
        }

        evidence
    }

    fn acknowledgement(&self, notification: &[u8]) -> Acknowledgement {
        if v2::is_xml(notification) {
            v2::ACKNOWLEDGEMENT
        } else {
            Acknowledgement::EMPTY
        }
    }

    async fn parse_notification(&self, headers: &HeaderMap, body: &[u8]) -> Result<Notification, GatewayError> {
        if v2::is_xml(body) {
            let client = self
                .v2
                .first()
                .ok_or_else(|| invalid("it is XML, as in API v2, but OVERDUE_WECHAT_API_V2_KEY is not set"))?;
            return client.parse_notification(body);
        }

        let client = self
            .v3
            .as_ref()
            .ok_or_else(|| invalid("it is not XML, and there are no credentials for API v3"))?;
        client.parse_notification(headers, body).await
    }
}

#[cfg(test)]
mod tests;
