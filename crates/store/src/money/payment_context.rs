//! Overdue's records about the order of a refund or entry, which workers compare with the shop and the gateways.

use database::Client;
use postgres_from_row::FromRow;

use crate::StoreError;

/// Records that show whether an order needs a payment.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PaymentContext {
    /// Current ID of the order, which changes if the shop reuses it.
    pub order_id: String,
    /// Decision that has created the refund. It has no meaning for an entry.
    pub origin: RefundOrigin,
    /// True if the order is stored as paid with this payment.
    pub pays_stored_order: bool,
    /// Transaction ID or trade number of the payment that the order names.
    pub paid_with: Option<String>,
    /// Refunded part of this payment according to notifications.
    pub refunded_minor: i64,
    /// Other orders of a joint payment, except those that name another payment.
    pub joint_orders: Vec<String>,
    /// True if the payment was waiting for an operator when the decision table decided about it again.
    pub replaces_entry: bool,
    /// Other payments of the order.
    pub others: Vec<OtherPayment>,
}

/// Decision that has created a refund.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, strum::EnumString)]
#[strum(serialize_all = "snake_case")]
pub enum RefundOrigin {
    /// The order had ended.
    #[default]
    Late,
    /// The order had another payment.
    SecondPayment,
    /// An operator returned the payment of an order that was marked as paid.
    Operator,
    /// An operator returned the payment of an unpaid order.
    OperatorWhileUnpaid,
}

/// Another payment of the same order.
#[derive(Debug, Clone, Default, PartialEq, Eq, FromRow)]
pub struct OtherPayment {
    /// Name of the gateway.
    pub gateway: String,
    /// Number of the trade at the gateway.
    pub trade_no: String,
    /// Transaction that has paid the trade.
    pub transaction_id: String,
    /// True if any process queries this gateway.
    pub is_gateway_registered: bool,
    /// Refunded part of the payment according to notifications.
    pub refunded_minor: i64,
    /// True if Overdue refunds the payment, or has done so.
    pub has_refund: bool,
}

pub(super) async fn load(client: &Client, number: &str, paid_with: Option<&str>) -> Result<PaymentContext, StoreError> {
    let row = client
        .query_one(include_str!("payment_context.sql"), &[&number, &paid_with])
        .await?;
    let paid_with: Option<String> = row.try_get("paid_with")?;
    let others = client
        .query_as(include_str!("other_payments.sql"), &[&number, &paid_with])
        .await?;

    Ok(PaymentContext {
        order_id: row.try_get("order_id")?,
        origin: row.try_get::<_, &str>("origin")?.parse().unwrap_or_default(),
        pays_stored_order: row.try_get("pays_stored_order")?,
        paid_with,
        refunded_minor: row.try_get("refunded_minor")?,
        joint_orders: row.try_get("joint_orders")?,
        replaces_entry: row.try_get("replaces_entry")?,
        others,
    })
}
