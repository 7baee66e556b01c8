//! Client for Alipay, for merchants with an application on the open platform: gateway version 1.0 with RSA2
//! (<https://opendocs.alipay.com/open/291/105974>).
//!
//! Alipay's responses contain no nonce and no time. An attacker who can write into the TLS connection could therefore
//! replay an old response without being detected. The client verifies the signature. It compares the number of the
//! trade or refund with the requested one only in the result of a query.

mod codes;
mod form;
mod notice;

use std::collections::BTreeMap;
use std::time::Duration;

use async_trait::async_trait;
use data_encoding::BASE64;
use http::header::CONTENT_TYPE;
use http::{HeaderMap, Method, Request};
use order::{CloseOutcome, Money, Trade, TradeState};
use ring::signature::RsaKeyPair;
use secrecy::{ExposeSecret, SecretString};
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};
use signed::Environment;
use url::Url;

use self::codes::{Refusal, refusal, trade_state};
use self::form::{beijing_text, encoded, instant, minor, text_to_sign, yuan};
use self::notice::Notice;
use crate::gateway::{check_number, foreign_application, invalid, listed, parse_json, unsigned};
use crate::{
    Acknowledgement, BadKey, GatewayFault, Language, Notification, PaymentGateway, Refund, RefundRequest, RefundState,
    rsa,
};

/// Settings of a merchant at Alipay.
#[derive(Clone)]
pub struct AlipaySettings {
    /// URL of the gateway: [`Alipay::BASE_URL`], or a simulator.
    pub base_url: Url,
    /// Application that signs the requests. Further applications of the same merchant may follow, separated by commas;
    /// notifications about their trades are accepted.
    pub app_id: String,
    /// Private key of the application: PKCS#8 or PKCS#1, as PEM or plain base64.
    pub private_key_pem: SecretString,
    /// Public key of Alipay as PEM. Several keys are allowed, if the applications have different ones.
    pub public_key_pem: Vec<u8>,
}

/// Client for Alipay.
pub struct Alipay {
    base_url: Url,
    app_ids: Vec<String>,
    key: RsaKeyPair,
    /// Public keys in DER form, as `RSAPublicKey` of PKCS#1.
    public_keys: Vec<Vec<u8>>,
    environment: Environment,
}

/// Only currency of Alipay, in yuan with two decimals.
const CURRENCY: &str = "CNY";

/// Pattern for trade numbers and its description (`out_trade_no` in <https://opendocs.alipay.com/open/02ekfp>).
const TRADE_NUMBERS: (&str, &str) =
    ("^[A-Za-z0-9_]{1,64}$", "Alipay's trade numbers have 1 to 64 characters of A-Z a-z 0-9 _");

/// Maximum time for which a trade can be paid (`timeout_express`), and its default.
const PAYABLE_FOR: Duration = Duration::from_hours(15 * 24);

impl Alipay {
    /// URL of Alipay's gateway.
    pub const BASE_URL: &str = "https://openapi.alipay.com/gateway.do";

    /// Creates a client. It sends nothing yet.
    pub fn new(settings: &AlipaySettings, environment: Environment) -> Result<Self, BadKey> {
        Ok(Self {
            base_url: settings.base_url.clone(),
            app_ids: listed(&settings.app_id),
            key: rsa::private_key(settings.private_key_pem.expose_secret().as_bytes())?,
            public_keys: rsa::public_keys(&settings.public_key_pem)?,
            environment,
        })
    }

    /// Checks that a text can be a trade number at Alipay. The error describes valid numbers.
    pub fn check_trade_no(trade_no: &str) -> Result<(), String> {
        let legal = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_';
        if (1..=64).contains(&trade_no.len()) && trade_no.bytes().all(legal) {
            return Ok(());
        }
        Err(TRADE_NUMBERS.1.to_owned())
    }

    /// Makes a call. A response about a trade is accepted only if it is signed.
    async fn call(&self, method: &str, content: &Value) -> Result<Answer, GatewayFault> {
        let content = content.to_string();
        let timestamp = beijing_text(self.environment.clock.now());
        let mut parameters = BTreeMap::from([
            ("app_id", self.app_id()),
            ("method", method),
            ("format", "JSON"),
            ("charset", "utf-8"),
            ("sign_type", "RSA2"),
            ("timestamp", &timestamp),
            ("version", "1.0"),
            ("biz_content", &content),
        ]);
        let signature = rsa::sign(&self.key, text_to_sign(&parameters).as_bytes())?;
        // The signature covers all parameters, but `biz_content` is sent in the body, and the others in the URL.
        parameters.remove("biz_content");
        parameters.insert("sign", &signature);
        let mut url = self.base_url.clone();
        url.set_query(Some(&encoded(&parameters)));
        let request = Request::builder()
            .method(Method::POST)
            .uri(url.as_str())
            .header(CONTENT_TYPE, "application/x-www-form-urlencoded;charset=utf-8")
            .body(encoded(&BTreeMap::from([("biz_content", content.as_str())])).into_bytes())
            .map_err(|error| GatewayFault::Misconfigured(format!("the request is not valid: {error}")))?;
        let response = self.environment.transport.send(request).await?;
        match response.status().as_u16() {
            200 => match self.read(method, response.body())? {
                Err(Refusal::Fault(fault)) => Err(fault.with_clock(response.headers(), self.environment.clock.now())),
                answer => Ok(answer),
            },
            429 => Err(GatewayFault::RateLimited("HTTP 429".to_owned())),
            status @ (408 | 500..=599) => Err(GatewayFault::Transient(format!("HTTP {status}"))),
            status => Err(GatewayFault::Protocol(format!("HTTP {status}"))),
        }
    }

    /// Verifies and reads a response. The response is a JSON object with `sign` and a member (node) named after the
    /// method, such as `alipay_trade_query_response`, that holds the result. The signature covers the exact bytes of
    /// that node, so it is kept as raw JSON.
    fn read(&self, method: &str, body: &[u8]) -> Result<Answer, GatewayFault> {
        let nodes: BTreeMap<String, Box<RawValue>> = parse_json(body)?;
        let name = format!("{}_response", method.replace('.', "_"));
        let node = nodes.get(&name).or_else(|| nodes.get("error_response"));
        let node = node.ok_or_else(|| GatewayFault::Protocol(format!("{name} is missing")))?.get();
        let signature = nodes.get("sign").and_then(|sign| serde_json::from_str::<String>(sign.get()).ok());
        let verified = match signature.as_deref() {
            // Alipay's own SDKs also accept a signature of the text without escaped slashes.
            Some(signature) => self.verify(&[node.as_bytes(), node.replace("\\/", "/").as_bytes()], signature),
            None => Err(invalid("the signature is missing")),
        };
        let head: Head = parse_json(node.as_bytes())?;
        if head.code == SUCCESS {
            verified?;
            return Ok(Ok(node.as_bytes().to_vec()));
        }
        let (sub_code, detail) = (head.sub_code.unwrap_or_default(), head.sub_msg.or(head.msg).unwrap_or_default());
        let refusal = refusal(&head.code, &sub_code, &detail);
        // An unsigned error about the state of a trade may come from a proxy, so it is not accepted. Other errors
        // change no order, and Alipay does not sign all of them.
        match signature {
            Some(_) => verified?,
            None if matches!(refusal, Refusal::Fault(_)) => {}
            None => return Err(unsigned(&refusal)),
        }
        Ok(Err(refusal))
    }

    /// Returns the application that signs the requests.
    fn app_id(&self) -> &str {
        self.app_ids.first().map_or("", String::as_str)
    }

    /// Checks that one of these texts was signed with one of the gateway's keys.
    fn verify(&self, messages: &[&[u8]], signature: &str) -> Result<(), GatewayFault> {
        let signature = BASE64.decode(signature.as_bytes()).map_err(|_| invalid("the signature is not base64"))?;
        let is_signed =
            |message: &&[u8]| self.public_keys.iter().any(|key| rsa::verify(key, message, &signature).is_ok());
        if messages.iter().any(is_signed) { Ok(()) } else { Err(invalid(WRONG_SIGNATURE)) }
    }

    fn refund_content(request: &RefundRequest) -> Value {
        json!({
            "out_trade_no": request.trade_no,
            "trade_no": request.transaction_id,
            "out_request_no": request.refund_no,
        })
    }
}

/// Error message that covers a common mistake: the application's own public key instead of Alipay's.
const WRONG_SIGNATURE: &str = "the signature is wrong, \
    or OVERDUE_ALIPAY_PUBLIC_KEY_FILE does not contain Alipay's public key (but perhaps the application's)";

/// Code of a successful call.
const SUCCESS: &str = "10000";

/// Verified response: the signed node with the result, or the error.
type Answer = Result<Vec<u8>, Refusal>;

/// Fields of every result, which show whether the call has succeeded.
#[derive(Deserialize)]
struct Head {
    code: String,
    msg: Option<String>,
    sub_code: Option<String>,
    sub_msg: Option<String>,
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
fn trade(
    status: &str,
    transaction_id: Option<&str>,
    amount: Option<&str>,
    paid_at: Option<&str>,
    signed_body: &[u8],
) -> Result<Trade, GatewayFault> {
    let paid_at = instant(paid_at)?;
    let amount = amount.map(minor).transpose()?;
    let (state, refunded_minor) = match trade_state(status) {
        TradeState::Closed if paid_at.is_some() => (TradeState::Refunded, amount.unwrap_or(0)),
        state => (state, 0),
    };
    Ok(Trade {
        transaction_id: transaction_id.filter(|id| !id.is_empty()).map(str::to_owned),
        paid_at,
        amount: amount.map(|minor| Money { minor, currency: CURRENCY.to_owned() }),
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
        format!("application {}", self.app_id())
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
        Some(TRADE_NUMBERS)
    }

    fn check_trade_no(&self, trade_no: &str) -> Result<(), String> {
        Alipay::check_trade_no(trade_no)
    }

    async fn query(&self, trade_no: &str) -> Result<Trade, GatewayFault> {
        match self.call("alipay.trade.query", &json!({ "out_trade_no": trade_no })).await? {
            Ok(node) => {
                let body: TradeBody = parse_json(&node)?;
                check_number(&body.out_trade_no, trade_no, "trade")?;
                let (id, amount) = (body.trade_no.as_deref(), body.total_amount.as_deref());
                trade(&body.trade_status, id, amount, body.send_pay_date.as_deref(), &node)
            }
            Err(Refusal::NotFound) => Ok(Trade::in_state(TradeState::NotFound)),
            Err(refusal) => Err(refusal.into_fault()),
        }
    }

    /// Closes the trade with `alipay.trade.close`. The call `alipay.trade.cancel` must never be used, because it
    /// refunds a paid trade.
    async fn close(&self, trade_no: &str) -> Result<CloseOutcome, GatewayFault> {
        let answer = self.call("alipay.trade.close", &json!({ "out_trade_no": trade_no })).await?;
        answer.map_or_else(Refusal::of_close, |_| Ok(CloseOutcome::Accepted))
    }

    async fn refund(&self, request: &RefundRequest) -> Result<Refund, GatewayFault> {
        if request.amount.currency != CURRENCY {
            let (code, detail) = ("currency".to_owned(), format!("Alipay only supports {CURRENCY}"));
            return Err(GatewayFault::Rejected { code, detail });
        }
        let mut content = Self::refund_content(request);
        content["refund_amount"] = json!(yuan(request.amount.minor));
        content["refund_reason"] = json!(request.reason);
        let node = self.call("alipay.trade.refund", &content).await?.map_err(Refusal::into_fault)?;
        let body: RefundBody = parse_json(&node)?;
        // `N` means that this call moved no money: the refund may have been made before, or may be in progress.
        let moved = body.fund_change.as_deref() == Some("Y");
        let state = if moved { RefundState::Succeeded } else { RefundState::Processing };
        Ok(Refund { state, succeeded_at: None })
    }

    async fn query_refund(&self, request: &RefundRequest) -> Result<Refund, GatewayFault> {
        match self.call("alipay.trade.fastpay.refund.query", &Self::refund_content(request)).await? {
            Ok(node) => {
                let body: RefundQueryBody = parse_json(&node)?;
                if let Some(reported) = &body.out_request_no {
                    check_number(reported, &request.refund_no, "refund")?;
                }
                let state = match body.refund_status.as_deref() {
                    Some("REFUND_SUCCESS") => RefundState::Succeeded,
                    // The refund was not received, or it failed. It is requested again under the same number.
                    None | Some("") => RefundState::NotFound,
                    Some(other) => RefundState::Unrecognized(crate::gateway::shortened(other)),
                };
                Ok(Refund { state, succeeded_at: None })
            }
            Err(Refusal::NotFound) => Ok(Refund { state: RefundState::NotFound, succeeded_at: None }),
            Err(refusal) => Err(refusal.into_fault()),
        }
    }

    /// Returns the exact body that Alipay expects; after any other one, it repeats the notification.
    fn acknowledgement(&self) -> Acknowledgement {
        Acknowledgement { status: 200, body: "success" }
    }

    async fn parse_notification(&self, _: &HeaderMap, body: &[u8]) -> Result<Notification, GatewayFault> {
        let notice = Notice::read(body)?;
        let parameters = notice.texts()?;
        let get = |name: &str| parameters.get(name).map(String::as_str);
        let missing = |name: &str| GatewayFault::Protocol(format!("{name} is missing"));
        let signature = get("sign").ok_or_else(|| invalid("the signature is missing"))?;
        self.verify(&notice.texts_to_sign().each_ref().map(Vec::as_slice), signature)?;
        let Some(status) = get("trade_status") else {
            return Ok(Notification::Other(get("notify_type").unwrap_or("unknown").to_owned()));
        };
        let trade_no = get("out_trade_no").ok_or_else(|| missing("out_trade_no"))?.to_owned();
        let mut trade = trade(status, get("trade_no"), get("total_amount"), get("gmt_payment"), body)?;
        trade.refunded_minor = get("refund_fee").map(minor).transpose()?.unwrap_or(trade.refunded_minor);
        if trade.state == TradeState::Paid && trade.refunded_minor > 0 {
            trade.state = TradeState::Refunded;
        }
        let app_id = get("app_id").ok_or_else(|| missing("app_id"))?;
        if !self.app_ids.iter().any(|own| own == app_id) {
            trade.discrepancy = Some(foreign_application(app_id, &self.app_ids));
        }
        Ok(Notification::Trade { trade_no, trade })
    }
}

#[cfg(test)]
mod tests;
