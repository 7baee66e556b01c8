//! API v3: JSON with RSA signatures (<https://pay.weixin.qq.com/doc/v3/merchant/4013070356>).

mod bodies;
mod check;
mod client;
mod combined;
mod keys;
mod signature;

use async_trait::async_trait;
use http::HeaderMap;
use order::{CloseOutcome, Money, Trade};
use serde_json::{Value, json};

use self::bodies::{NotificationBody, RefundBody, RefundNotice, Transaction};
use self::client::Replays;
use self::combined::Combined;
use super::codes::Refusal;
use super::number::{TradeNumber, escape};
use super::route::{Lookup, Route};
use crate::gateway::{check_number, parse_json as parse};
use crate::{GatewayFault, Notification, Refund, RefundRequest};

pub(super) use self::client::Client;
pub use self::client::V3Credentials;
pub use self::keys::VerificationKey;

#[async_trait]
impl Route for Client {
    async fn query(&self, trade_no: &str) -> Lookup<Trade> {
        let number = TradeNumber::read(trade_no).map_err(GatewayFault::Protocol)?;
        if let Some(combined) = number.combined {
            return combined::query_part(self, combined, number.own).await.map(Some);
        }
        match self.get(&self.query_path(trade_no)).await? {
            Ok(body) => {
                let transaction: Transaction = parse(&body)?;
                check_number(&transaction.out_trade_no, trade_no, "trade")?;
                self.trade(transaction, &body).map(Some)
            }
            Err(refusal) => refusal.of_query(),
        }
    }

    async fn close(&self, trade_no: &str) -> Lookup<CloseOutcome> {
        if let Some(combined) = TradeNumber::read(trade_no).map_err(GatewayFault::Protocol)?.combined {
            return combined::close(self, combined).await;
        }
        let path = format!("/v3/pay/transactions/out-trade-no/{}/close", escape(trade_no));
        let answer = self.post(&path, &json!({ "mchid": self.merchant.mchid })).await?;
        answer.map_or_else(Refusal::of_close, |_| Ok(Some(CloseOutcome::Accepted)))
    }

    async fn refund(&self, request: &RefundRequest) -> Lookup<Refund> {
        let Money { minor, currency } = &request.amount;
        let body = json!({
            "transaction_id": request.transaction_id,
            "out_refund_no": request.refund_no,
            "reason": request.reason,
            "amount": { "refund": minor, "total": minor, "currency": currency },
        });
        let answer = self.post("/v3/refund/domestic/refunds", &body).await?;
        answer.map_or_else(Refusal::of_refund, |body| RefundBody::read(&body, request).map(Some))
    }

    async fn query_refund(&self, request: &RefundRequest) -> Lookup<Refund> {
        let refund_no = &request.refund_no;
        let answer = self
            .get(&format!("/v3/refund/domestic/refunds/{}", escape(refund_no)))
            .await?;
        answer.map_or_else(Refusal::of_refund, |body| RefundBody::read(&body, request).map(Some))
    }
}

impl Client {
    fn query_path(&self, trade_no: &str) -> String {
        format!(
            "/v3/pay/transactions/out-trade-no/{}?mchid={}",
            escape(trade_no),
            escape(&self.merchant.mchid)
        )
    }

    pub(super) async fn parse_notification(
        &self,
        headers: &HeaderMap,
        body: &[u8],
    ) -> Result<Notification, GatewayFault> {
        self.verify(headers, body, Replays::Harmless).await?;
        let notification: NotificationBody = parse(body)?;
        let resource = self.open(&notification.resource)?;
        match notification.event_type.split_once('.').map(|(about, _)| about) {
            Some("TRANSACTION") if is_combined(&resource) => {
                let payment: Combined = parse(&resource)?;
                Ok(Notification::Trades(payment.into_trades(self, &resource)?))
            }
            Some("TRANSACTION") => {
                let transaction: Transaction = parse(&resource)?;
                let trade_no = transaction.out_trade_no.clone();
                let trade = self.trade(transaction, &resource)?;
                Ok(Notification::Trade { trade_no, trade })
            }
            Some("REFUND") => {
                let notice: RefundNotice = parse(&resource)?;
                let refund = notice.refund()?;
                Ok(Notification::Refund {
                    refund_no: notice.out_refund_no,
                    refund,
                })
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
pub(super) mod tests;
