//! One row of the report.

use gateway_statements::MoneyFields;
use order::Money;
use serde::{Deserialize, Serialize};
use support::bilingual::Bilingual;
use time::OffsetDateTime;

use crate::inputs::{Handling, ListedOrder, OrderState, Subject};

/// Payment, order or refund that needs attention.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Item {
    /// Class of the problem.
    pub kind: ItemKind,
    /// Identity, which includes the transaction ID or refund number.
    pub subject: Subject,
    /// Strength of the evidence.
    pub certainty: Certainty,
    /// Detail that the other fields lack, such as the part that is not verified. It is in lower case.
    pub remark: Option<Bilingual>,
    /// Name of the gateway; for an order without a payment, that of its first trade.
    pub gateway: String,
    /// [Name](crate::Account::name) of the account that has the payment, if a download or query has shown it.
    pub account: Option<String>,
    /// Number of the trade; for an order without a payment, that of its first trade.
    pub trade_no: String,
    /// Time of the payment or refund, or else of the order's creation.
    pub at: OffsetDateTime,
    /// Amount of the payment or refund, or else of the order.
    #[serde(with = "MoneyFields")]
    pub amount: Money,
    /// Part of the payment that is known to be refunded.
    pub refunded_minor: i64,
    /// Part of the amount that needs attention, and that the report sums up. It excludes refunds, and the shares of a
    /// joint payment that belong to paid orders.
    pub open_minor: i64,
    /// Orders concerned. An unknown payment has none, and a refund has none if its order was deleted.
    pub orders: Vec<ItemOrder>,
    /// Orders to which an unknown payment may belong, the most likely first.
    pub candidates: Vec<Candidate>,
    /// Action that Overdue has already taken.
    pub handling: Option<Handling>,
}

impl Item {
    /// Returns an unverified item about the whole amount, without orders.
    pub(crate) fn new(
        kind: ItemKind,
        subject: Subject,
        (gateway, trade_no): (&str, &str),
        at: OffsetDateTime,
        amount: &Money,
    ) -> Self {
        Self {
            kind,
            subject,
            certainty: Certainty::NotVerified,
            remark: None,
            gateway: gateway.to_owned(),
            account: None,
            trade_no: trade_no.to_owned(),
            at,
            amount: amount.clone(),
            refunded_minor: 0,
            open_minor: amount.minor,
            orders: Vec::new(),
            candidates: Vec::new(),
            handling: None,
        }
    }
}

/// Class of an item, in the sequence of the report.
#[derive(
    Debug,
    Clone,
    Copy,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    strum::IntoStaticStr,
    strum::VariantArray,
)]
#[strum(serialize_all = "snake_case")]
pub enum ItemKind {
    /// The gateway has the money, but the order is cancelled.
    PaidButCancelled,
    /// The gateway has the money, but the order is unpaid or unclassified.
    PaidButUnpaid,
    /// The paid order has another payment too.
    PaidTwice,
    /// The amount or currency is not that of the paid order.
    WrongAmount,
    /// The order is paid, but none of its trades is, or its payment was reversed.
    PaymentMissing,
    /// The gateway lacks a refund that Overdue has recorded.
    RefundMissing,
    /// No order has the number of the payment. This alone is not a difference.
    UnknownPayment,
}

/// Strength of the evidence for an item.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Certainty {
    /// A query has confirmed it, and the order was read again afterwards.
    Confirmed,
    /// The statement shows it, but no query was made, so events after the period are not verified.
    Statement,
    /// The item may have an ordinary explanation, and does not count as a difference.
    NotVerified,
}

/// Order that an item names.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ItemOrder {
    /// ID of the order.
    pub id: String,
    /// State at the shop.
    pub state: OrderState,
    /// Amount to be paid.
    #[serde(with = "MoneyFields")]
    pub amount: Money,
}

impl From<&ListedOrder> for ItemOrder {
    fn from(order: &ListedOrder) -> Self {
        Self {
            id: order.id.clone(),
            state: order.state,
            amount: order.amount.clone(),
        }
    }
}

/// Order to which an unknown payment may belong.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Candidate {
    /// The order.
    pub order: ItemOrder,
    /// Reason for suggesting it.
    pub reason: CandidateReason,
}

/// Reason for suggesting an order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum CandidateReason {
    /// The payment's metadata or trade number is the order's ID, or its trade number at another gateway.
    Named,
    /// The order has the same amount, and was created shortly before the payment.
    AmountAndTime,
}
