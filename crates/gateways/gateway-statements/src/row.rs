//! One payment or refund of a statement.

use order::Money;
use serde::{Deserialize, Serialize};
use time::OffsetDateTime;

/// Channel for the rows of a statement, in batches of up to about a thousand. Reading stops when the receiver is
/// dropped.
pub type RowSender = tokio::sync::mpsc::Sender<Vec<Row>>;

/// Payment that has succeeded, or a refund that has not failed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Row {
    /// Name of the gateway. A statement has that of the plain account, such as `wechat`.
    pub gateway: String,
    /// Merchant number at WeChat Pay, if a file has it.
    #[serde(skip)]
    pub merchant: Option<u64>,
    /// Number of the trade. A refund repeats that of its payment.
    pub trade_no: String,
    /// Gateway's own number of the payment, as a query reports it. A refund repeats that of its payment.
    pub transaction_id: String,
    /// Time by which the gateway assigns the row to a period.
    pub at: OffsetDateTime,
    /// Amount before vouchers and fees, which is not negative.
    #[serde(with = "MoneyFields")]
    pub amount: Money,
    /// True for an entry of Alipay's ledger. Its amount may exclude the merchant's vouchers, and as a refund it has no
    /// number that a trade bill would repeat.
    pub is_from_ledger: bool,
    /// Details of the payment or refund.
    pub kind: RowKind,
}

/// Direction of a row, with its details.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RowKind {
    /// The customer has paid.
    Payment {
        /// Further numbers under which a shop may have recorded the trade, such as that of a Checkout Session.
        other_numbers: Vec<String>,
        /// Values that the shop has attached to name its order. They are hints, and prove nothing.
        order_hints: Vec<String>,
        /// Sum of all refunds until the statement was read, if the gateway lists it.
        refunded_minor: Option<i64>,
    },
    /// Money has gone back.
    Refund {
        /// Merchant's number of the refund, or else the gateway's. It is unique among the refunds of one payment.
        refund_no: String,
    },
    /// The payment was cancelled, as by a till, so the shop has no money for it.
    Reversal,
    /// The row has a trade number, but its type is unknown. It may be a payment or a refund.
    Unclear,
}

/// Serialization of [`Money`], for `#[serde(with)]`.
#[derive(Serialize, Deserialize)]
#[serde(remote = "Money")]
pub struct MoneyFields {
    minor: i64,
    currency: String,
}
