//! Combined payments, in which a customer pays several trades together, each with a separate transaction
//! (<https://pay.weixin.qq.com/doc/v3/merchant/4012525080>). Ordinary queries do not find these trades.

use order::{CloseOutcome, Trade, TradeState};
use serde::Deserialize;
use serde_json::json;

use super::bodies::Transaction;
use super::client::Client;
use crate::gateway::parse::{check_number, parse_json};
use crate::wechat::codes::Rejection;
use crate::wechat::number::{combined_trade_no, escape};
use crate::wechat::route::Lookup;
use crate::{GatewayError, NotifiedTrade};

/// A combined payment as queries and notifications describe it.
#[derive(Deserialize)]
pub(super) struct Combined {
    combine_appid: String,
    combine_out_trade_no: String,
    sub_orders: Vec<Transaction>,
}

/// Result of querying a combined payment.
enum QueryResult {
    Found {
        payment: Combined,
        signed_body: Vec<u8>,
    },
    /// The gateway returned an error code, such as "not found", which gives all trades of the payment this state.
    StateOnly(TradeState),
}

impl Combined {
    /// Returns all trades of the payment, for a notification.
    pub(super) fn into_trades(self, client: &Client, signed_body: &[u8]) -> Result<Vec<NotifiedTrade>, GatewayError> {
        let mut trades = Vec::new();

        for part in self.sub_orders {
            let own_no = part.out_trade_no.clone();
            trades.push(NotifiedTrade {
                trade_no: combined_trade_no(&self.combine_out_trade_no, &own_no),
                other_no: Some(own_no),
                trade: client.trade(part.with_application(&self.combine_appid), signed_body)?,
            });
        }

        Ok(trades)
    }
}

/// Queries the trade with the number `own` in the combined payment with the number `combined`.
pub(super) async fn query_part(client: &Client, combined: &str, own: &str) -> Result<Trade, GatewayError> {
    let (payment, signed_body) = match query(client, combined).await? {
        QueryResult::Found { payment, signed_body } => (payment, signed_body),
        QueryResult::StateOnly(state) => return Ok(Trade::in_state(state)),
    };

    let Some(part) = payment.sub_orders.into_iter().find(|part| part.out_trade_no == own) else {
        return Err(GatewayError::Rejected {
            code: "no such part".to_owned(),
            detail: format!("the combined payment {combined} has no trade {own}"),
        });
    };

    client.trade(part.with_application(&payment.combine_appid), &signed_body)
}

/// Closes a combined payment with all its trades, because the gateway cannot close a single one.
pub(super) async fn close(client: &Client, combined: &str) -> Lookup<CloseOutcome> {
    let payment = match query(client, combined).await? {
        QueryResult::Found { payment, .. } => payment,
        QueryResult::StateOnly(TradeState::UserPaying) => return Ok(Some(CloseOutcome::InProgress)),
        QueryResult::StateOnly(TradeState::Closed) => return Ok(Some(CloseOutcome::AlreadyClosed)),
        QueryResult::StateOnly(_) => return Ok(None),
    };

    let parts: Vec<_> = payment
        .sub_orders
        .iter()
        .map(|part| json!({ "mchid": part.mchid, "out_trade_no": part.out_trade_no }))
        .collect();
    let body = json!({ "combine_appid": payment.combine_appid, "sub_orders": parts });
    let path = format!("/v3/combine-transactions/out-trade-no/{}/close", escape(combined));

    match client.post(&path, &body).await? {
        Ok(_) => Ok(Some(CloseOutcome::Accepted)),
        Err(rejection) => rejection.into_close_result(),
    }
}

async fn query(client: &Client, combined: &str) -> Result<QueryResult, GatewayError> {
    let path = format!("/v3/combine-transactions/out-trade-no/{}", escape(combined));

    match client.get(&path).await? {
        Ok(signed_body) => {
            let payment: Combined = parse_json(&signed_body)?;
            check_number(&payment.combine_out_trade_no, combined, "combined payment")?;
            Ok(QueryResult::Found { payment, signed_body })
        }
        Err(Rejection::NotFound) => Ok(QueryResult::StateOnly(TradeState::NotFound)),
        Err(Rejection::UserPaying) => Ok(QueryResult::StateOnly(TradeState::UserPaying)),
        Err(Rejection::Closed) => Ok(QueryResult::StateOnly(TradeState::Closed)),
        Err(rejection) => Err(rejection.into_error()),
    }
}
