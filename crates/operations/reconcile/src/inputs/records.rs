//! Read access to the refunds and entries of a deployment.

use std::collections::HashMap;

use async_trait::async_trait;
use gateway_statements::{MoneyFields, Period};
use order::Money;
use serde::{Deserialize, Serialize};

use crate::error::ReconcileError;

/// Overdue's own records about money.
#[async_trait]
pub trait Records: Send + Sync {
    /// Returns a page of Overdue's refunds that a gateway has accepted and whose [`RecordedRefund::requested`] overlaps
    /// the period. They are sorted by number, and follow `after`. The page after the last is empty.
    async fn refunds(&self, period: Period, after: Option<&str>) -> Result<Vec<RecordedRefund>, ReconcileError>;

    /// Returns the handling of those subjects that have one.
    async fn handling(&self, subjects: &[Subject]) -> Result<HashMap<Subject, Handling>, ReconcileError>;
}

/// Refund that Overdue has requested.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedRefund {
    /// Number that the gateway was given.
    pub refund_no: String,
    /// Order of the payment.
    pub order_id: String,
    /// Name of the gateway, without the suffix of a replaced account.
    pub gateway: String,
    /// Number of the trade.
    pub trade_no: String,
    /// Gateway's own number of the payment.
    pub transaction_id: String,
    /// Amount of the refund.
    #[serde(with = "MoneyFields")]
    pub amount: Money,
    /// Span in which the gateway accepted the request.
    pub requested: Period,
}

/// Identity of a difference, which is the same in every run.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Subject {
    /// A payment.
    Payment {
        /// Name of the gateway, without the suffix of a replaced account.
        gateway: String,
        /// Number of the trade as its order has it, or else as the statement has it.
        trade_no: String,
        /// Gateway's own number of the payment.
        transaction_id: String,
    },
    /// ID of a paid order without a payment.
    Order(String),
    /// Number of a refund that the gateway lacks.
    Refund(String),
}

/// Action of Overdue or an operator on a subject.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Handling {
    /// Overdue is deciding about the payment, or is about to request its refund.
    InProgress,
    /// The gateway has accepted Overdue's refund of the payment.
    Refunded,
    /// An entry waits for an operator.
    Open,
    /// An operator has accepted the payment or resolved the entry.
    Resolved,
    /// The payment was accepted, and has paid its waiting order.
    Applied,
    /// The payment was dismissed or has found its order, but no operator has decided about a difference.
    Explained,
}
