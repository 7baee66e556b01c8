//! Bodies and IDs of the requests to a shop's hook.

use connector::{HookAction, KnownTrade};
use order::OrderId;
use serde_json::{Value, json};
use time::format_description::well_known::Rfc3339;
use time::{OffsetDateTime, UtcOffset};
use webhook::short_hash;

/// JSON body, and the ID that it contains.
pub(crate) struct Request {
    pub(crate) id: String,
    pub(crate) body: String,
}

/// Signature with which a request is sent. Only pings have invalid ones.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Signature {
    Valid,
    /// A well-formed signature of another body.
    Wrong,
    Missing,
}

impl Request {
    /// Returns the request for an order of this table.
    pub(crate) fn for_order(table: &str, order: &OrderId, action: &HookAction) -> Self {
        let mut body = json!({ "action": action.name(), "order_id": order.as_str() });

        let occasion = match action {
            HookAction::Close(deadline, trades) => {
                body["trades"] = trades.iter().map(describe_trade).collect();
                json!(deadline.instant().unix_timestamp_nanos().to_string())
            }
            HookAction::Pay(trade, receipt, payer) => {
                let gateway = trade.gateway_without_account();
                body["receipt"] = json!({
                    "gateway": gateway,
                    "trade_no": trade.trade_no,
                    "transaction_id": receipt.transaction_id,
                    "paid_at": receipt.paid_at.and_then(rfc3339_utc),
                    "amount_minor": receipt.amount.minor,
                    "currency": receipt.amount.currency,
                    "payer_id": payer.as_ref().map(|payer| &payer.0),
                });
                json!([gateway, receipt.transaction_id])
            }
        };

        Self::new(&json!([table, action.name(), order.as_str(), occasion]), body)
    }

    /// Returns a ping. Each has its own ID, so that a hook that skips duplicates still verifies it.
    pub(crate) fn ping(signature: Signature, now: OffsetDateTime) -> Self {
        let identity = json!([signature as u8, now.unix_timestamp_nanos().to_string()]);
        Self::new(&identity, json!({ "action": "ping" }))
    }

    fn new(identity: &Value, mut body: Value) -> Self {
        let id = format!("msg_{}", short_hash(&identity.to_string()));
        body["id"] = json!(id);

        Self {
            id,
            body: body.to_string(),
        }
    }
}

fn describe_trade(KnownTrade { trade, is_checked }: &KnownTrade) -> Value {
    json!({ "gateway": trade.gateway, "trade_no": trade.trade_no, "checked": is_checked })
}

/// Formats a time in UTC, so that a retry has the same body whether the time comes from a gateway or the database.
fn rfc3339_utc(time: OffsetDateTime) -> Option<String> {
    time.checked_to_offset(UtcOffset::UTC)?.format(&Rfc3339).ok()
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use order::{Money, Receipt};
    use shop_types::Trade;
    use time::macros::datetime;

    use super::*;

    fn request(table: &str, order: &str, action: &HookAction) -> Request {
        Request::for_order(table, &order.parse().unwrap(), action)
    }

    fn pay(gateway: &str, transaction_id: &str) -> HookAction {
        let trade = Trade {
            gateway: gateway.to_owned(),
            trade_no: "T-42".to_owned(),
        };
        let receipt = Receipt {
            transaction_id: transaction_id.to_owned(),
            paid_at: Some(datetime!(2026-11-22 16:30 +8)),
            amount: Money {
                minor: 1999,
                currency: "USD".to_owned(),
            },
            combined: false,
        };
        HookAction::Pay(trade, receipt, None)
    }

    #[test]
    fn payment_keeps_its_id_and_receipt_when_the_account_is_replaced() {
        let expected = json!({
            "id": request("orders", "42", &pay("stripe", "pi_1")).id, "action": "pay", "order_id": "42",
            "receipt": {
                "gateway": "stripe", "trade_no": "T-42", "transaction_id": "pi_1",
                "paid_at": "2026-11-22T08:30:00Z", "amount_minor": 1999, "currency": "USD", "payer_id": null,
            },
        });

        let body = request("orders", "42", &pay("stripe@acct_1", "pi_1")).body;
        assert_eq!(body.parse::<Value>().unwrap(), expected);
    }

    #[test]
    fn different_calls_have_different_ids() {
        let close = HookAction::Close("2026-11-22T08:30:00Z".parse().unwrap(), Vec::new());
        let later_close = HookAction::Close("2026-11-22T09:30:00Z".parse().unwrap(), Vec::new());
        let requests = [
            request("orders", "42", &close),
            request("orders", "43", &close),
            request("others", "42", &close),
            request("orders", "42", &later_close),
            request("orders", "42", &pay("stripe", "1")),
            request("orders", "42", &pay("stripe", "2")),
            request("orders", "42", &pay("alipay", "1")),
        ];

        let ids: HashSet<_> = requests.iter().map(|request| &request.id).collect();
        assert_eq!(ids.len(), requests.len());
    }
}
