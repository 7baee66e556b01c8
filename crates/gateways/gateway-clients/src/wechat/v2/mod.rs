//! API v2: XML, signed with a shared key (<https://pay.weixin.qq.com/wiki/doc/api/jsapi.php?chapter=9_2>).

mod bill;
mod check;
mod client;
mod message;
mod notification;

use async_trait::async_trait;
use order::{CloseOutcome, Money, Trade, TradeState};

use super::codes::{refund_state, trade_state};
use super::route::{Lookup, Route};
use crate::gateway::parse::{check_number, invalid};
use crate::{GatewayError, Refund, RefundRequest, RefundState, beijing_time};

pub(super) use self::client::Client;
pub use self::client::V2Credentials;
pub use self::message::SignType;
pub(super) use self::message::{Message, is_xml};
pub(super) use self::notification::ACKNOWLEDGEMENT;

#[async_trait]
impl Route for Client {
    async fn query(&self, trade_no: &str) -> Lookup<Trade> {
        let (message, body) = match self.call("/pay/orderquery", &[("out_trade_no", trade_no)]).await? {
            Ok(response) => response,
            Err(rejection) => return rejection.into_query_result(),
        };

        check_number(message.require("out_trade_no")?, trade_no, "trade")?;

        let state = trade_state(message.require("trade_state")?);
        self.trade(&message, state, &body).map(Some)
    }

    async fn close(&self, trade_no: &str) -> Lookup<CloseOutcome> {
        match self.call("/pay/closeorder", &[("out_trade_no", trade_no)]).await? {
            Ok(_) => Ok(Some(CloseOutcome::Accepted)),
            Err(rejection) => rejection.into_close_result(),
        }
    }

    async fn refund(&self, request: &RefundRequest) -> Lookup<Refund> {
        let amount = request.amount.minor.to_string();
        let fields = [
            ("transaction_id", request.transaction_id.as_str()),
            ("out_refund_no", &request.refund_no),
            ("total_fee", &amount),
            ("refund_fee", &amount),
            ("refund_fee_type", &request.amount.currency),
            ("refund_desc", &request.reason),
        ];

        let (message, _) = match self.call_refund(&fields).await? {
            Ok(response) => response,
            Err(rejection) => return rejection.into_refund_result(),
        };

        // The response only confirms that the refund was accepted.
        check_number(message.require("out_refund_no")?, &request.refund_no, "refund")?;
        Ok(Some(Refund::in_state(RefundState::Processing)))
    }

    async fn query_refund(&self, request: &RefundRequest) -> Lookup<Refund> {
        let fields = [("out_refund_no", request.refund_no.as_str())];
        let (message, _) = match self.call("/pay/refundquery", &fields).await? {
            Ok(response) => response,
            Err(rejection) => return rejection.into_refund_result(),
        };

        // The response is a list, whose field names end with an index.
        let index = (0..)
            .map_while(|index| message.get(&format!("out_refund_no_{index}")))
            .position(|number| number == request.refund_no)
            .ok_or_else(|| invalid("it describes another refund"))?;

        // If the number belongs to the refund of another transaction, the requested one was not refunded.
        let transaction_id = message.get("transaction_id");
        if transaction_id.is_some_and(|id| id != request.transaction_id) {
            return Ok(None);
        }

        let state = refund_state(message.require(&format!("refund_status_{index}"))?);
        let succeeded_at = beijing_time::parse(message.get(&format!("refund_success_time_{index}")))?;
        Ok(Some(Refund { state, succeeded_at }))
    }
}

impl Client {
    /// Converts a verified response or notification. The amount is `total_fee`, because `cash_fee` excludes coupons.
    fn trade(&self, message: &Message, state: TradeState, signed_body: &[u8]) -> Result<Trade, GatewayError> {
        let minor = message
            .get("total_fee")
            .map(str::parse)
            .transpose()
            .map_err(|_| invalid("total_fee is not a whole number"))?;
        let currency = message.get("fee_type").unwrap_or("CNY").to_owned();

        Ok(Trade {
            transaction_id: message.get("transaction_id").map(str::to_owned),
            paid_at: beijing_time::parse(message.get("time_end"))?,
            amount: minor.map(|minor| Money { minor, currency }),
            discrepancy: self
                .merchant
                .discrepancy(message.require("mch_id")?, message.get("appid"), &state),
            said: signed_body.to_vec(),
            ..Trade::in_state(state)
        })
    }
}
