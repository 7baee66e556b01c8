//! Client for WeChat Pay, API v3, for merchants without sub-merchants
//! (<https://pay.weixin.qq.com/doc/v3/merchant/4013070356>).

mod bodies;
mod client;
mod codes;
mod combined;
mod keys;
mod number;
mod signature;

use std::time::Duration;

use async_trait::async_trait;
use http::HeaderMap;
use order::{CloseOutcome, Money, Trade, TradeState};
use serde_json::{Value, json};
use signed::Environment;

use self::bodies::{NotificationBody, RefundBody, RefundNotice, Transaction};
use self::client::{Client, Replays};
use self::codes::Refusal;
use self::combined::Combined;
use self::number::{TradeNumber, escape};
use crate::gateway::{check_number, parse_json as parse};
use crate::{BadKey, GatewayFault, Language, Notification, PaymentGateway, Refund, RefundRequest, RefundState};

pub use self::client::WeChatSettings;
pub use self::keys::VerificationKey;

/// Client for WeChat Pay.
pub struct WeChatPay {
    client: Client,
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
        let (refund_language, min_close_age) = (settings.refund_language, settings.min_close_age);
        Ok(Self { client: Client::new(settings, environment)?, refund_language, min_close_age })
    }

    /// Checks that a text can be a trade number at WeChat Pay. The error describes valid numbers.
    pub fn check_trade_no(trade_no: &str) -> Result<(), String> {
        TradeNumber::read(trade_no).map(drop)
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
        self.client.appids.iter().map(|appid| format!("merchant {}, application {appid}", self.client.mchid)).collect()
    }

    fn payment_no<'a>(&self, trade_no: &'a str) -> &'a str {
        TradeNumber::read(trade_no).ok().and_then(|number| number.combined).unwrap_or(trade_no)
    }

    fn customers_language(&self) -> Option<Language> {
        Some(self.refund_language)
    }

    fn trade_numbers(&self) -> Option<(&'static str, &'static str)> {
        Some(number::RULE)
    }

    fn check_trade_no(&self, trade_no: &str) -> Result<(), String> {
        WeChatPay::check_trade_no(trade_no)
    }

    async fn query(&self, trade_no: &str) -> Result<Trade, GatewayFault> {
        let number = TradeNumber::read(trade_no).map_err(GatewayFault::Protocol)?;
        if let Some(combined) = number.combined {
            return combined::query_part(&self.client, combined, number.own).await;
        }
        let path =
            format!("/v3/pay/transactions/out-trade-no/{}?mchid={}", escape(trade_no), escape(&self.client.mchid));
        match self.client.get(&path).await? {
            Ok(body) => {
                let transaction: Transaction = parse(&body)?;
                check_number(&transaction.out_trade_no, trade_no, "trade")?;
                self.client.trade(transaction, &body)
            }
            Err(Refusal::NotFound) => Ok(Trade::in_state(TradeState::NotFound)),
            Err(Refusal::UserPaying) => Ok(Trade::in_state(TradeState::UserPaying)),
            Err(refusal) => Err(refusal.into_fault()),
        }
    }

    async fn close(&self, trade_no: &str) -> Result<CloseOutcome, GatewayFault> {
        if let Some(combined) = TradeNumber::read(trade_no).map_err(GatewayFault::Protocol)?.combined {
            return combined::close(&self.client, combined).await;
        }
        let path = format!("/v3/pay/transactions/out-trade-no/{}/close", escape(trade_no));
        let answer = self.client.post(&path, &json!({ "mchid": self.client.mchid })).await?;
        answer.map_or_else(Refusal::of_close, |_| Ok(CloseOutcome::Accepted))
    }

    async fn refund(&self, request: &RefundRequest) -> Result<Refund, GatewayFault> {
        let Money { minor, currency } = &request.amount;
        let body = json!({
            "transaction_id": request.transaction_id,
            "out_refund_no": request.refund_no,
            "reason": request.reason,
            "amount": { "refund": minor, "total": minor, "currency": currency },
        });
        let answer = self.client.post("/v3/refund/domestic/refunds", &body).await?;
        RefundBody::read(&answer.map_err(Refusal::into_fault)?, request)
    }

    async fn query_refund(&self, request: &RefundRequest) -> Result<Refund, GatewayFault> {
        let refund_no = &request.refund_no;
        match self.client.get(&format!("/v3/refund/domestic/refunds/{}", escape(refund_no))).await? {
            Ok(body) => RefundBody::read(&body, request),
            Err(Refusal::NoSuchResource) => Ok(Refund { state: RefundState::NotFound, succeeded_at: None }),
            Err(refusal) => Err(refusal.into_fault()),
        }
    }

    async fn parse_notification(&self, headers: &HeaderMap, body: &[u8]) -> Result<Notification, GatewayFault> {
        self.client.verify(headers, body, Replays::Harmless).await?;
        let notification: NotificationBody = parse(body)?;
        let resource = self.client.open(&notification.resource)?;
        match notification.event_type.split_once('.').map(|(about, _)| about) {
            Some("TRANSACTION") if is_combined(&resource) => {
                let payment: Combined = parse(&resource)?;
                Ok(Notification::Trades(payment.into_trades(&self.client, &resource)?))
            }
            Some("TRANSACTION") => {
                let transaction: Transaction = parse(&resource)?;
                let trade_no = transaction.out_trade_no.clone();
                let trade = self.client.trade(transaction, &resource)?;
                Ok(Notification::Trade { trade_no, trade })
            }
            Some("REFUND") => {
                let notice: RefundNotice = parse(&resource)?;
                let refund = notice.refund()?;
                Ok(Notification::Refund { refund_no: notice.out_refund_no, refund })
            }
            _ => Ok(Notification::Other(notification.event_type)),
        }
    }
}

/// Returns true if a notification describes a combined payment.
fn is_combined(resource: &[u8]) -> bool {
    serde_json::from_slice::<Value>(resource).is_ok_and(|resource| resource.get("combine_out_trade_no").is_some())
}

#[cfg(test)]
mod tests;
