//! Client for Alipay, for merchants with an application on the open platform: gateway version 1.0 with RSA2
//! (<https://opendocs.alipay.com/open/291/105974>).
//!
//! Alipay's responses contain no nonce and no time. An attacker who can write into the TLS connection could therefore
//! replay an old response without being detected. The client verifies the signature. It compares the number of the
//! trade or refund with the requested one only in the result of a query.

mod bill;
mod certificates;
mod client;
mod codes;
mod form;
mod notification;

use std::time::Duration;

use async_trait::async_trait;
use gateway_statements::{Period, RowSender, Schedule, Summary};
use http::HeaderMap;
use order::{CloseOutcome, Money, Trade, TradeState};
use serde::Deserialize;
use serde_json::{Value, json};
use signed_http::Environment;
use support::finding::{Code, Evidence, Finding};

use self::bill::BILLS;
use self::client::Client;
use self::codes::{Rejection, trade_state};
use self::form::{format_yuan, parse_yuan};
use self::notification::NotificationForm;
use crate::gateway::parse::{
    check_number, first_text, invalid, parse_json, split_list, truncate, unlisted_application,
};
use crate::{
    Acknowledgement, CloseReport, GatewayError, Language, Notification, Pacer, PaymentGateway, Refund, RefundRequest,
    RefundState, StatementError, beijing_time,
};

pub use self::certificates::AlipayCertificates;
pub use self::client::AlipaySettings;

/// Client for Alipay.
pub struct Alipay {
    client: Client,
    app_ids: Vec<String>,
}

/// Only currency of Alipay, in yuan with two decimals.
const CURRENCY: &str = "CNY";

/// Valid trade numbers (`out_trade_no` in <https://opendocs.alipay.com/open/02ekfp>).
const TRADE_NO_PATTERN: &str = "^[A-Za-z0-9_]{1,64}$";
const TRADE_NO_RULE: &str = "Alipay's trade numbers have 1 to 64 characters of A-Z a-z 0-9 _";

/// Maximum time for which a trade can be paid (`timeout_express`), and its default.
const PAYABLE_FOR: Duration = Duration::from_hours(15 * 24);

impl Alipay {
    /// URL of Alipay's gateway.
    pub const BASE_URL: &str = "https://openapi.alipay.com/gateway.do";

    /// Creates a client. It sends nothing yet.
    #[must_use]
    pub fn new(settings: &AlipaySettings, environment: Environment) -> Self {
        let app_ids = split_list(&settings.app_id);
        let signing_app_id = app_ids.first().cloned().unwrap_or_default();

        Self {
            client: Client::new(signing_app_id, settings, environment),
            app_ids,
        }
    }

    /// Checks that a string can be a trade number at Alipay. The error describes valid numbers.
    pub fn check_trade_no(trade_no: &str) -> Result<(), String> {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_';
        if (1..=64).contains(&trade_no.len()) && trade_no.bytes().all(is_allowed) {
            return Ok(());
        }

        Err(TRADE_NO_RULE.to_owned())
    }

    fn refund_content(request: &RefundRequest) -> Value {
        json!({
            "out_trade_no": request.trade_no,
            "trade_no": request.transaction_id,
            "out_request_no": request.refund_no,
        })
    }
}

/// Response to a query.
#[derive(Deserialize)]
struct TradeBody {
    out_trade_no: String,
    trade_no: Option<String>,
    trade_status: String,
    total_amount: Option<String>,
    send_pay_date: Option<String>,
}

#[derive(Deserialize)]
struct RefundBody {
    fund_change: Option<String>,
}

#[derive(Deserialize)]
struct RefundQueryBody {
    out_request_no: Option<String>,
    refund_status: Option<String>,
}

/// Builds a trade from the fields of a response or notification. Alipay reports a fully refunded trade as closed, so a
/// closed trade with a time of payment counts as refunded.
fn build_trade(
    status: &str,
    transaction_id: Option<&str>,
    amount: Option<&str>,
    paid_at: Option<&str>,
    signed_body: &[u8],
) -> Result<Trade, GatewayError> {
    let paid_at = beijing_time::parse(paid_at)?;
    let amount = amount.map(parse_yuan).transpose()?;
    let (state, refunded_minor) = match trade_state(status) {
        TradeState::Closed if paid_at.is_some() => (TradeState::Refunded, amount.unwrap_or(0)),
        state => (state, 0),
    };

    Ok(Trade {
        transaction_id: transaction_id.filter(|id| !id.is_empty()).map(str::to_owned),
        paid_at,
        amount: amount.map(|minor| Money {
            minor,
            currency: CURRENCY.to_owned(),
        }),
        refunded_minor,
        said: signed_body.to_vec(),
        ..Trade::in_state(state)
    })
}

#[async_trait]
impl PaymentGateway for Alipay {
    fn min_close_age(&self) -> Duration {
        Duration::ZERO
    }

    fn account(&self) -> String {
        format!("application {}", self.client.app_id)
    }

    fn merchants(&self) -> Vec<String> {
        self.app_ids.iter().map(|id| format!("application {id}")).collect()
    }

    fn currencies(&self) -> Option<&'static str> {
        Some("^CNY$")
    }

    fn customers_language(&self) -> Option<Language> {
        Some(Language::Chinese)
    }

    fn payable_for(&self) -> Duration {
        PAYABLE_FOR
    }

    fn has_late_trades(&self) -> bool {
        true
    }

    fn trade_numbers(&self) -> Option<(&'static str, &'static str)> {
        Some((TRADE_NO_PATTERN, TRADE_NO_RULE))
    }

    fn check_trade_no(&self, trade_no: &str) -> Result<(), String> {
        Alipay::check_trade_no(trade_no)
    }

    async fn query(&self, trade_no: &str) -> Result<Trade, GatewayError> {
        let content = json!({ "out_trade_no": trade_no });
        let node = match self.client.call("alipay.trade.query", &content).await? {
            Ok(node) => node,
            Err(Rejection::NotFound(_)) => return Ok(Trade::in_state(TradeState::NotFound)),
            Err(rejection) => return Err(rejection.into_error()),
        };

        let body: TradeBody = parse_json(&node)?;
        check_number(&body.out_trade_no, trade_no, "trade")?;

        build_trade(
            &body.trade_status,
            body.trade_no.as_deref(),
            body.total_amount.as_deref(),
            body.send_pay_date.as_deref(),
            &node,
        )
    }

    /// An application gets either user IDs or open IDs. A response is JSON, and a notification is a form.
    fn payer(&self, trade: &Trade) -> Option<String> {
        if trade.said.starts_with(b"{") {
            return first_text(&trade.said, &["/buyer_user_id", "/buyer_open_id"]);
        }

        let mut form = NotificationForm::parse(&trade.said).ok()?.decode().ok()?;
        form.remove("buyer_id").or_else(|| form.remove("buyer_open_id"))
    }

    async fn close(&self, trade_no: &str) -> Result<CloseOutcome, GatewayError> {
        Ok(self.close_with_report(trade_no).await?.outcome)
    }

    /// Closes the trade with `alipay.trade.close`. The call `alipay.trade.cancel` must never be used, because it
    /// refunds a paid trade.
    async fn close_with_report(&self, trade_no: &str) -> Result<CloseReport, GatewayError> {
        let content = json!({ "out_trade_no": trade_no });

        match self.client.call("alipay.trade.close", &content).await? {
            Ok(_) => Ok(CloseOutcome::Accepted.into()),
            Err(rejection) => rejection.into_close_result(),
        }
    }

    async fn refund(&self, request: &RefundRequest) -> Result<Refund, GatewayError> {
        if request.amount.currency != CURRENCY {
            return Err(GatewayError::Rejected {
                code: "currency".to_owned(),
                detail: format!("Alipay only supports {CURRENCY}"),
            });
        }

        let mut content = Self::refund_content(request);
        content["refund_amount"] = json!(format_yuan(request.amount.minor));
        content["refund_reason"] = json!(request.reason);

        let node = self
            .client
            .call("alipay.trade.refund", &content)
            .await?
            .map_err(Rejection::into_error)?;
        let body: RefundBody = parse_json(&node)?;

        // `N` means that this call moved no money: the refund may have been made before, or may be in progress.
        let state = if body.fund_change.as_deref() == Some("Y") {
            RefundState::Succeeded
        } else {
            RefundState::Processing
        };
        Ok(Refund::in_state(state))
    }

    async fn query_refund(&self, request: &RefundRequest) -> Result<Refund, GatewayError> {
        let content = Self::refund_content(request);
        let node = match self.client.call("alipay.trade.fastpay.refund.query", &content).await? {
            Ok(node) => node,
            Err(Rejection::NotFound(_)) => return Ok(Refund::in_state(RefundState::NotFound)),
            Err(rejection) => return Err(rejection.into_error()),
        };

        let body: RefundQueryBody = parse_json(&node)?;
        if let Some(reported) = &body.out_request_no {
            check_number(reported, &request.refund_no, "refund")?;
        }

        let state = match body.refund_status.as_deref() {
            Some("REFUND_SUCCESS") => RefundState::Succeeded,
            // The refund was not received, or it failed. It is requested again under the same number.
            None | Some("") => RefundState::NotFound,
            Some(other) => RefundState::Unrecognized(truncate(other)),
        };
        Ok(Refund::in_state(state))
    }

    fn statement_schedule(&self) -> Option<Schedule> {
        Some(BILLS.schedule())
    }

    async fn statement(&self, period: Period, pacer: &dyn Pacer, rows: RowSender) -> Result<Summary, StatementError> {
        let now = self.client.environment.clock.now();
        let download = |date| bill::download(&self.client, date, pacer);

        BILLS.read(period, now, pacer, rows, download).await
    }

    async fn check_other_credentials(&self) -> Evidence {
        let mut evidence = Evidence::default();

        if self.client.has_several_keys() {
            evidence.not_verified.push(Finding::new(
                Code::CredentialUnverified,
                "Alipay's public keys",
                "a query tests only the one that signs its response",
                "compare the others with the open platform",
            ));
        }
        evidence
    }

    /// Returns the exact body that Alipay expects; after any other one, it repeats the notification.
    fn acknowledgement(&self, _: &[u8]) -> Acknowledgement {
        Acknowledgement {
            status: 200,
            body: "success",
        }
    }

    async fn parse_notification(&self, _: &HeaderMap, body: &[u8]) -> Result<Notification, GatewayError> {
        let form = NotificationForm::parse(body)?;
        let parameters = form.decode()?;
        let get = |name: &str| parameters.get(name).map(String::as_str);
        let missing = |name: &str| GatewayError::Protocol(format!("{name} is missing"));

        let signature = get("sign").ok_or_else(|| invalid("the signature is missing"))?;
        self.client
            .verify_notification(&form.signing_candidates(), signature)
            .await?;

        let Some(status) = get("trade_status") else {
            return Ok(Notification::Other(get("notify_type").unwrap_or("unknown").to_owned()));
        };

        let trade_no = get("out_trade_no").ok_or_else(|| missing("out_trade_no"))?.to_owned();
        let mut trade = build_trade(status, get("trade_no"), get("total_amount"), get("gmt_payment"), body)?;

        if let Some(refund_fee) = get("refund_fee") {
            trade.refunded_minor = parse_yuan(refund_fee)?;
        }
        if trade.state == TradeState::Paid && trade.refunded_minor > 0 {
            trade.state = TradeState::Refunded;
        }

        let app_id = get("app_id").ok_or_else(|| missing("app_id"))?;
        if !self.app_ids.iter().any(|own| own == app_id) {
            trade.discrepancy = Some(unlisted_application(app_id, &self.app_ids));
        }

        Ok(Notification::Trade { trade_no, trade })
    }
}

#[cfg(test)]
mod tests;
