//! Payments that the shop has missed during a dry run.

use order::Money;
use postgres_from_row::FromRow;
use time::OffsetDateTime;

/// Payment that the shop had not recorded when a dry run last read its order.
#[derive(Debug, Clone, PartialEq, Eq, FromRow)]
pub struct UnrecordedPayment {
    /// ID of the order, or of the first order of a joint payment.
    pub order_id: String,
    /// True if the order was closed, cancelled or deleted.
    pub has_order_ended: bool,
    /// Name of the gateway.
    pub gateway: String,
    /// Number of the trade.
    pub trade_no: String,
    /// Gateway's own number of the payment.
    pub transaction_id: String,
    /// Time of the payment, or at which it was found.
    pub paid_at: OffsetDateTime,
    amount_minor: Option<i64>,
    currency: Option<String>,
}

impl UnrecordedPayment {
    /// Returns the amount, if the gateway has reported it.
    #[must_use]
    pub fn amount(&self) -> Option<Money> {
        Some(Money {
            minor: self.amount_minor?,
            currency: self.currency.clone()?,
        })
    }
}
