//! Current outcomes of the payments of an order.

use database::Client;
use order::{Money, OrderId};
use postgres_from_row::FromRow;
use serde::Serialize;

use crate::StoreError;

/// Current outcome of a payment, as the SQL function `overdue_payment_outcome` reports it.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, Serialize, strum::EnumString, strum::IntoStaticStr, strum::VariantArray,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum CurrentOutcome {
    /// The payment pays its order.
    Applied,
    /// Overdue's refund has arrived.
    Refunded,
    /// Overdue's refund is in progress.
    Refunding,
    /// The shop keeps the payment, or refunds it itself.
    LeftToShop,
    /// The payment or its refund waits for an operator.
    Operator,
    /// The payment is within the time limit for its decision.
    Deciding,
    /// No record explains the payment, which fails the audit.
    Unknown,
}

impl CurrentOutcome {
    /// All outcomes.
    pub const ALL: &[Self] = <Self as strum::VariantArray>::VARIANTS;

    /// Returns the name of the outcome in filters and exports, such as `left_to_shop`.
    #[must_use]
    pub fn code(self) -> &'static str {
        self.into()
    }
}

impl From<Option<String>> for CurrentOutcome {
    fn from(code: Option<String>) -> Self {
        code.and_then(|code| code.parse().ok()).unwrap_or(Self::Unknown)
    }
}

/// Payment that a gateway has reported, with its current outcome.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, FromRow)]
pub struct PaymentStatus {
    /// Name of the gateway.
    pub gateway: String,
    /// Number of the trade at the gateway.
    pub trade_no: String,
    /// Transaction, if the gateway has reported it.
    pub transaction_id: Option<String>,
    /// Amount in the smallest unit of the currency, if the gateway has reported it.
    pub amount_minor: Option<i64>,
    /// Currency of the amount.
    pub currency: Option<String>,
    /// Current outcome.
    #[from_row(from = "Option<String>")]
    pub outcome: CurrentOutcome,
    /// Code of the reason for the outcome.
    pub reason: Option<String>,
}

impl PaymentStatus {
    /// Returns the amount, if the gateway has reported it.
    #[must_use]
    pub fn amount(&self) -> Option<Money> {
        Some(Money {
            minor: self.amount_minor?,
            currency: self.currency.clone()?,
        })
    }
}

/// Returns the received payments of an order, including joint ones, the oldest first.
pub async fn payments_of_order(client: &Client, id: &OrderId) -> Result<Vec<PaymentStatus>, StoreError> {
    let list = "
        select m.gateway, m.trade_no, nullif(m.transaction_id, '') as transaction_id, m.amount_minor, m.currency,
               current.outcome, current.reason
        from (select * from received_payments where order_id = $1
              union
              select m.* from payments p
              join received_payments m on m.trade_no = p.trade_no and m.gateway = split_part(p.gateway, '@', 1)
              where p.order_id = $1) m
        left join overdue_payment_outcome(m.trade_no, m.gateway, m.transaction_id, '0') current on true
        where current.outcome is distinct from 'duplicate'
        order by m.received_at";

    Ok(client.query_as(list, &[&id.as_str()]).await?)
}
