//! Combined payments, in which a customer pays several trades at once, each with a transaction of its own
//! (<https://pay.weixin.qq.com/doc/v3/merchant/4012525080>). Ordinary queries do not find these trades.

use order::{CloseOutcome, Trade, TradeState};
use serde::Deserialize;
use serde_json::json;

use super::bodies::Transaction;
use super::client::Client;
use crate::gateway::{check_number, parse_json};
use crate::wechat::codes::Refusal;
use crate::wechat::number::{escape, of_combined};
use crate::wechat::route::Lookup;
use crate::{GatewayFault, NotifiedTrade};

/// A combined payment as queries and notifications describe it.
#[derive(Deserialize)]
pub(super) struct Combined {
    combine_appid: String,
    combine_out_trade_no: String,
    sub_orders: Vec<Transaction>,
}

impl Combined {
    /// Returns all trades of the payment, for a notification.
    pub(super) fn into_trades(self, client: &Client, signed_body: &[u8]) -> Result<Vec<NotifiedTrade>, GatewayFault> {
        let Self {
            combine_appid,
            combine_out_trade_no,
            sub_orders,
        } = self;
        let trade = |part: Transaction| {
            let own = part.out_trade_no.clone();
            let trade = client.trade(part.of_application(&combine_appid), signed_body)?;
            Ok(NotifiedTrade {
                trade_no: of_combined(&combine_out_trade_no, &own),
                other_no: Some(own),
                trade,
            })
        };
        sub_orders.into_iter().map(trade).collect()
    }
}

/// Queries the trade with the number `own` in the combined payment with the number `combined`.
pub(super) async fn query_part(client: &Client, combined: &str, own: &str) -> Result<Trade, GatewayFault> {
    let (
        Combined {
            combine_appid,
            sub_orders,
            ..
        },
        signed_body,
    ) = match query(client, combined).await? {
        Ok(payment) => payment,
        Err(state) => return Ok(Trade::in_state(state)),
    };
    let part = sub_orders.into_iter().find(|part| part.out_trade_no == own);
    let missing = || GatewayFault::Rejected {
        code: "no such part".to_owned(),
        detail: format!("the combined payment {combined} has no trade {own}"),
    };
    client.trade(part.ok_or_else(missing)?.of_application(&combine_appid), &signed_body)
}

/// Closes a combined payment with all its trades, because the gateway cannot close a single one.
pub(super) async fn close(client: &Client, combined: &str) -> Lookup<CloseOutcome> {
    let (
        Combined {
            combine_appid,
            sub_orders,
            ..
        },
        _,
    ) = match query(client, combined).await? {
        Ok(payment) => payment,
        Err(TradeState::UserPaying) => return Ok(Some(CloseOutcome::InProgress)),
        Err(TradeState::Closed) => return Ok(Some(CloseOutcome::AlreadyClosed)),
        Err(_) => return Ok(None),
    };
    let part = |part: &Transaction| json!({ "mchid": part.mchid, "out_trade_no": part.out_trade_no });
    let parts: Vec<_> = sub_orders.iter().map(part).collect();
    let path = format!("/v3/combine-transactions/out-trade-no/{}/close", escape(combined));
    let answer = client
        .post(&path, &json!({ "combine_appid": combine_appid, "sub_orders": parts }))
        .await?;
    answer.map_or_else(Refusal::of_close, |_| Ok(Some(CloseOutcome::Accepted)))
}

/// Queries a combined payment, and returns it with the signed body of the response. The inner `Err` is the state that
/// applies to all its trades if the gateway responds with an error code instead, such as "not found".
async fn query(client: &Client, combined: &str) -> Result<Result<(Combined, Vec<u8>), TradeState>, GatewayFault> {
    match client
        .get(&format!("/v3/combine-transactions/out-trade-no/{}", escape(combined)))
        .await?
    {
        Ok(body) => {
            let payment: Combined = parse_json(&body)?;
            check_number(&payment.combine_out_trade_no, combined, "combined payment")?;
            Ok(Ok((payment, body)))
        }
        Err(Refusal::NotFound) => Ok(Err(TradeState::NotFound)),
        Err(Refusal::UserPaying) => Ok(Err(TradeState::UserPaying)),
        Err(Refusal::Closed) => Ok(Err(TradeState::Closed)),
        Err(refusal) => Err(refusal.into_fault()),
    }
}
