//! Trades and payments of a shop's orders.

use std::fmt;

use order::{OrderId, Prepay};
use time::OffsetDateTime;

use crate::gateway_name::GatewayName;

/// Trade at a payment gateway, by which a customer may pay an order.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize)]
pub struct Trade {
    /// Name of the gateway.
    pub gateway: String,
    /// Number that the shop has given the gateway.
    pub trade_no: String,
}

impl Trade {
    /// Returns false for the trade of a [placeholder](PaymentAttempt::without_gateway).
    #[must_use]
    pub fn has_gateway(&self) -> bool {
        self.gateway != GatewayName::NONE
    }

    /// Returns the gateway's name as the shop has it, without the suffix `@account` of a replaced merchant account.
    #[must_use]
    pub fn gateway_without_account(&self) -> &str {
        GatewayName(&self.gateway).current()
    }
}

/// Payment that a customer has started.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PaymentAttempt {
    /// Trade by which the customer pays.
    pub trade: Trade,
    /// Progress of the shop's call that creates the trade.
    pub prepay: Prepay,
    /// Start of the payment, if the shop reports it.
    pub begun_at: Option<OffsetDateTime>,
}

impl PaymentAttempt {
    /// Returns an attempt of which only the trade is known. The gateway may or may not have that trade.
    #[must_use]
    pub fn of(trade: Trade) -> Self {
        Self {
            trade,
            prepay: Prepay::Attempted,
            begun_at: None,
        }
    }

    /// Returns the placeholder for an order that needs no query, not even at the default gateway.
    #[must_use]
    pub fn without_gateway(id: &OrderId) -> Self {
        Self::of(Trade {
            gateway: GatewayName::NONE.to_owned(),
            trade_no: id.to_string(),
        })
    }

    /// Returns false for the [placeholder](Self::without_gateway).
    #[must_use]
    pub fn has_gateway(&self) -> bool {
        self.trade.has_gateway()
    }
}

/// Payment that a gateway has received.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MissedPayment {
    /// Order that was paid.
    pub id: OrderId,
    /// Trade that was paid. All waiting orders of the trade are paid by it.
    pub trade: Trade,
    /// Gateway's own number of the payment.
    pub transaction_id: String,
    /// Time of the payment. `None` means now.
    pub paid_at: Option<OffsetDateTime>,
    /// Amount in the smallest unit of the currency.
    pub amount_minor: i64,
}

/// Gateway's ID of the customer who has paid. It is personal data that only passes through to the shop's hook, so it
/// cannot be serialized, and `Debug` hides it.
#[derive(Clone, PartialEq, Eq)]
pub struct PayerId(pub String);

impl fmt::Debug for PayerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("PayerId(…)")
    }
}

/// Result of recording a [`MissedPayment`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Recording {
    /// These orders of the trade were still waiting, and are now paid.
    Paid(Vec<OrderId>),
    /// Nothing has changed, because a waiting order of the trade does not meet `only` in the shop file.
    Excluded,
}
