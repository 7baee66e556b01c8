//! Bodies of WeChat Pay's responses and notifications.

use http::Response;
use order::{Money, Trade};
use serde::Deserialize;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use super::keys::Encrypted;
use crate::gateway::parse::{check_number, invalid, minor_units, parse_json, truncate};
use crate::wechat::codes::{Rejection, classify, refund_state, trade_state};
use crate::wechat::merchant::Merchant;
use crate::{GatewayError, Refund, RefundRequest, RefundState};

#[derive(Deserialize, Default)]
pub(super) struct ErrorBody {
    code: Option<String>,
    message: Option<String>,
}

/// A trade as queries and notifications describe it.
#[derive(Deserialize)]
pub(super) struct Transaction {
    pub(super) mchid: String,
    pub(super) out_trade_no: String,
    trade_state: String,
    appid: Option<String>,
    transaction_id: Option<String>,
    success_time: Option<String>,
    amount: Option<Amount>,
}

#[derive(Deserialize)]
struct Amount {
    /// Trades of combined payments use another name for this field.
    #[serde(alias = "total_amount", deserialize_with = "minor_units")]
    total: i64,
    #[serde(default = "cny")]
    currency: String,
}

/// Response to a refund, and to the query of a refund.
#[derive(Deserialize)]
pub(super) struct RefundBody {
    out_refund_no: String,
    transaction_id: Option<String>,
    status: String,
    success_time: Option<String>,
}

/// Decrypted content of a notification about a refund.
#[derive(Deserialize)]
pub(super) struct RefundNotification {
    pub(super) out_refund_no: String,
    refund_status: String,
    success_time: Option<String>,
}

#[derive(Deserialize)]
pub(super) struct NotificationBody {
    pub(super) event_type: String,
    pub(super) resource: Encrypted,
}

impl ErrorBody {
    /// Returns the meaning of an error response. A body in another form has no code.
    pub(super) fn rejection(response: &Response<Vec<u8>>) -> Rejection {
        let Self { code, message } = serde_json::from_slice(response.body()).unwrap_or_default();
        let code = code.as_deref().map(truncate);
        let message = truncate(&message.unwrap_or_default());

        classify(response.status().as_u16(), code.as_deref(), &message)
    }
}

impl Transaction {
    /// Adds the application of the combined payment that the trade is part of.
    pub(super) fn with_application(self, appid: &str) -> Self {
        Self {
            appid: Some(appid.to_owned()),
            ..self
        }
    }

    /// Converts the trade. `signed_body` is the gateway's message, which the trade keeps.
    pub(super) fn into_trade(self, merchant: &Merchant, signed_body: &[u8]) -> Result<Trade, GatewayError> {
        let state = trade_state(&self.trade_state);
        let discrepancy = merchant.discrepancy(&self.mchid, self.appid.as_deref(), &state);

        Ok(Trade {
            state,
            transaction_id: self.transaction_id.filter(|id| !id.is_empty()),
            paid_at: parse_time(self.success_time.as_deref())?,
            amount: self.amount.map(|amount| Money {
                minor: amount.total,
                currency: amount.currency,
            }),
            combined: false,
            // No amount is needed, because the state is `REFUND` as soon as any part was refunded.
            refunded_minor: 0,
            discrepancy,
            said: signed_body.to_vec(),
        })
    }
}

impl RefundBody {
    /// Reads the response about a refund, which must have the request's refund number. If that number belongs to the
    /// refund of another transaction, the result is `NotFound`, because the requested transaction was not refunded.
    pub(super) fn parse(body: &[u8], request: &RefundRequest) -> Result<Refund, GatewayError> {
        let body: Self = parse_json(body)?;
        check_number(&body.out_refund_no, &request.refund_no, "refund")?;

        if body.transaction_id.is_some_and(|id| id != request.transaction_id) {
            return Ok(Refund::in_state(RefundState::NotFound));
        }

        Ok(Refund {
            state: refund_state(&body.status),
            succeeded_at: parse_time(body.success_time.as_deref())?,
        })
    }
}

impl RefundNotification {
    pub(super) fn refund(&self) -> Result<Refund, GatewayError> {
        let succeeded_at = parse_time(self.success_time.as_deref())?;
        Ok(Refund {
            state: refund_state(&self.refund_status),
            succeeded_at,
        })
    }
}

fn cny() -> String {
    "CNY".to_owned()
}

/// Parses an optional time, which may also be empty.
fn parse_time(text: Option<&str>) -> Result<Option<OffsetDateTime>, GatewayError> {
    let Some(text) = text.filter(|text| !text.is_empty()) else {
        return Ok(None);
    };

    let time = OffsetDateTime::parse(text, &Rfc3339).map_err(|_| invalid("a time is not in RFC 3339 form"))?;
    Ok(Some(time))
}
