//! Payments as gateways report them, whether or not they fit an order.

use order::{OrderId, Receipt, ReportedPayment};

/// Payment that a gateway has reported.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReceivedPayment {
    /// Order for which the money was paid, if one is known.
    pub id: Option<OrderId>,
    /// Name of the gateway.
    pub gateway: String,
    /// Number of the trade at the gateway.
    pub trade_no: String,
    /// Transaction and amount, as the gateway reports them.
    pub money: ReportedPayment,
    /// IDs that a shop may store for the payment instead of its transaction ID.
    pub other_ids: Vec<String>,
}

impl ReceivedPayment {
    /// Returns the receipt of the payment, or `None` if the gateway has reported too little.
    #[must_use]
    pub fn receipt(&self) -> Option<Receipt> {
        let ReportedPayment {
            transaction_id,
            paid_at,
            amount,
            ..
        } = &self.money;
        let transaction_id = transaction_id.clone().filter(|id| order::is_transaction_id(id))?;

        Some(Receipt {
            transaction_id,
            paid_at: *paid_at,
            amount: amount.clone()?,
            combined: false,
        })
    }
}

/// Payment that cannot be credited to an order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnmatchedPayment {
    /// Report of the gateway.
    pub payment: ReceivedPayment,
    /// Reason why the payment cannot be credited.
    pub mismatch: Mismatch,
    /// Details for the operator.
    pub problem: String,
}

/// Reason why a payment cannot be credited.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Mismatch {
    /// The amount or the currency is not that of its orders.
    WrongAmount,
    /// The report is incomplete, or names another merchant, application or gateway.
    Invalid,
    /// The gateway has refunded some or all of the payment, and not at Overdue's request.
    Refunded,
    /// The gateway has refunded all of it, and no order waits for it.
    Returned,
    /// The payment is so old that its records may have been deleted, and no order waits for it.
    Outdated,
    /// The payment is older than its pending order.
    Older,
    /// The order does not exist.
    UnknownOrder,
    /// The order could not be read or changed in time.
    Undecided,
    /// The payment was only authorized, and the close of its trade has cancelled that.
    AuthorizationCancelled,
}
