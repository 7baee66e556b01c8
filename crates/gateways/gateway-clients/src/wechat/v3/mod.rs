//! API v3: JSON with RSA signatures (<https://pay.weixin.qq.com/doc/v3/merchant/4013070356>).

mod bill;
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

use self::bodies::{NotificationBody, RefundBody, RefundNotification, Transaction};
use self::client::Replays;
use self::combined::Combined;
use super::number::{TradeNumber, escape};
use super::route::{Lookup, Route};
use crate::gateway::parse::{check_number, parse_json};
use crate::{GatewayError, Notification, Refund, RefundRequest};

pub(super) use self::client::Client;
pub use self::client::V3Credentials;
pub use self::keys::VerificationKey;

#[async_trait]
impl Route for Client {
    async fn query(&self, trade_no: &str) -> Lookup<Trade> {
        let number = TradeNumber::parse(trade_no).map_err(GatewayError::Protocol)?;
        if let Some(combined) = number.combined {
            return combined::query_part(self, combined, number.own).await.map(Some);
        }

        match self.get(&self.query_path(trade_no)).await? {
            Ok(body) => {
                let transaction: Transaction = parse_json(&body)?;
                check_number(&transaction.out_trade_no, trade_no, "trade")?;
                self.trade(transaction, &body).map(Some)
            }
            Err(rejection) => rejection.into_query_result(),
        }
    }

    async fn close(&self, trade_no: &str) -> Lookup<CloseOutcome> {
        let number = TradeNumber::parse(trade_no).map_err(GatewayError::Protocol)?;
        if let Some(combined) = number.combined {
            return combined::close(self, combined).await;
        }

        let path = format!("/v3/pay/transactions/out-trade-no/{}/close", escape(trade_no));
        match self.post(&path, &json!({ "mchid": self.merchant.mchid })).await? {
            Ok(_) => Ok(Some(CloseOutcome::Accepted)),
            Err(rejection) => rejection.into_close_result(),
        }
    }

    async fn refund(&self, request: &RefundRequest) -> Lookup<Refund> {
        let Money { minor, currency } = &request.amount;
        let body = json!({
            "transaction_id": request.transaction_id,
            "out_refund_no": request.refund_no,
            "reason": request.reason,
            "amount": { "refund": minor, "total": minor, "currency": currency },
        });

        match self.post("/v3/refund/domestic/refunds", &body).await? {
            Ok(body) => RefundBody::parse(&body, request).map(Some),
            Err(rejection) => rejection.into_refund_result(),
        }
    }

    async fn query_refund(&self, request: &RefundRequest) -> Lookup<Refund> {
        let path = format!("/v3/refund/domestic/refunds/{}", escape(&request.refund_no));

        match self.get(&path).await? {
            Ok(body) => RefundBody::parse(&body, request).map(Some),
            Err(rejection) => rejection.into_refund_result(),
        }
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
    ) -> Result<Notification, GatewayError> {
        self.verify(headers, body, Replays::Allow).await?;

        let notification: NotificationBody = parse_json(body)?;
        let resource = self.decrypt(&notification.resource)?;

        match notification.event_type.split_once('.').map(|(category, _)| category) {
            Some("TRANSACTION") if is_combined(&resource) => {
                let payment: Combined = parse_json(&resource)?;
                Ok(Notification::Trades(payment.into_trades(self, &resource)?))
            }
            Some("TRANSACTION") => {
                let transaction: Transaction = parse_json(&resource)?;
                let trade_no = transaction.out_trade_no.clone();
                let trade = self.trade(transaction, &resource)?;
                Ok(Notification::Trade { trade_no, trade })
            }
            Some("REFUND") => {
                let content: RefundNotification = parse_json(&resource)?;
                let refund = content.refund()?;
                Ok(Notification::Refund {
                    refund_no: content.out_refund_no,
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
