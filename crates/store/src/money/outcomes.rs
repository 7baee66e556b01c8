//! Current outcomes of the payments of an order.

use database::Client;
use order::{Money, OrderId};
use postgres_from_row::FromRow;

use crate::StoreError;

/// Payment that a gateway has reported, with its current outcome.
#[derive(Debug, Clone, PartialEq, Eq, FromRow)]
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
    /// `applied`, `refunded`, `refunding`, `left_to_shop`, `operator` or `deciding`. `None` fails the audit.
    pub outcome: Option<String>,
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
