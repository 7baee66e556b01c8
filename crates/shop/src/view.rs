//! An order as the HTTP API and the command line return it. `docs/api.openapi.json` is generated from these types,
//! including their comments.

use order::Deadline;
use serde::{Deserialize, Serialize, Serializer};
use time::OffsetDateTime;
use time::macros::datetime;

/// Quantity of one SKU.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Item {
    /// Stock-keeping unit.
    #[cfg_attr(feature = "schema", schema(min_length = 1))]
    pub sku: String,
    /// Quantity; at least 1.
    #[cfg_attr(feature = "schema", schema(minimum = 1))]
    pub quantity: i64,
}

/// Order with its payments, items and log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct OrderView {
    /// ID of the order.
    pub id: String,
    /// Status: `pending`, `paid`, `cancelled` or `closed`. A shop's own tables may have other ones.
    pub status: String,
    /// Amount in the smallest unit of the currency.
    pub amount_minor: i64,
    /// ISO 4217 code of the currency.
    pub currency: String,
    /// Payment deadline; null if the order has none.
    #[serde(serialize_with = "optional_rfc3339")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<String>))]
    pub payment_deadline: Option<OffsetDateTime>,
    /// True if the order is still pending although its deadline has passed. Overdue will soon close it, or record its
    /// payment.
    pub overdue: bool,
    /// Time of creation.
    #[serde(serialize_with = "rfc3339")]
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub created_at: OffsetDateTime,
    /// Time of payment.
    #[serde(serialize_with = "optional_rfc3339")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<String>))]
    pub paid_at: Option<OffsetDateTime>,
    /// Time at which the order was closed.
    #[serde(serialize_with = "optional_rfc3339")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<String>))]
    pub closed_at: Option<OffsetDateTime>,
    /// ID of the payment at the gateway.
    pub transaction_id: Option<String>,
    /// Attempts to pay the order at gateways, oldest first.
    pub payments: Vec<PaymentView>,
    /// Ordered items.
    pub items: Vec<Item>,
    /// Changes of the order's status, oldest first.
    pub log: Vec<LogEntry>,
}

/// Attempt to pay an order at a gateway.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct PaymentView {
    /// Name of the gateway.
    pub gateway: String,
    /// Number of the trade at the gateway.
    pub trade_no: String,
    /// Progress of creating the trade at the gateway: `none` (the gateway was not called), `attempted` (it may have
    /// been called) or `created` (it has confirmed the trade).
    pub prepay: String,
    /// State of the payment: `open`, `paid` or `closed`.
    pub state: String,
    /// ID that the gateway gave the payment; null if the trade was not paid.
    pub transaction_id: Option<String>,
    /// State of the refund, if the payment is refunded: `requested`, `processing`, `succeeded` or `needs_person`.
    pub refund: Option<String>,
    /// Time at which the payment was started.
    #[serde(skip)]
    pub begun_at: OffsetDateTime,
    /// Time of the sweep's next query, if the trade is open after its order has ended.
    #[serde(skip)]
    pub next_query_at: OffsetDateTime,
}

/// Entry in the log of an order.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct LogEntry {
    /// Time of the change, by the database's clock.
    #[serde(serialize_with = "rfc3339")]
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub at: OffsetDateTime,
    /// Status before the change; null for the creation.
    pub from: Option<String>,
    /// Status after the change.
    pub to: String,
    /// Reason for the change.
    pub reason: String,
    /// Part of Overdue, or service, that made the change.
    pub actor: String,
    /// Role of the person who requested the change, such as `merchant`, `customer` or `support`.
    pub operator_type: Option<String>,
    /// Person who requested the change.
    pub operator: Option<String>,
}

/// Entry in the history of an order.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct TimelineEntry {
    /// Time of the entry, by the database's clock.
    #[serde(serialize_with = "rfc3339")]
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub at: OffsetDateTime,
    /// Type of the entry: `created`, `deadline moved`, `paid`, `cancelled`, `closed`, `refund recorded`, `refund
    /// succeeded`, `trade not found`, `timer armed`, `timer fired` or `timer cancelled`.
    pub what: String,
    /// Reason or further details.
    pub detail: String,
    /// Part of Overdue, service or gateway that caused the entry; `timers` for a timer.
    pub actor: String,
    /// Person who requested the change, if there was one, such as `merchant alice`.
    pub operator: Option<String>,
}

impl OrderView {
    /// Returns the payment deadline. The year 9000 stands for an order without one.
    #[must_use]
    pub fn due_at(&self) -> OffsetDateTime {
        self.payment_deadline.unwrap_or(datetime!(9000-01-01 0:00 UTC))
    }
}

fn rfc3339<S: Serializer>(at: &OffsetDateTime, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(&Deadline::at(*at))
}

fn optional_rfc3339<S: Serializer>(at: &Option<OffsetDateTime>, serializer: S) -> Result<S::Ok, S::Error> {
    at.map(|at| Deadline::at(at).to_string()).serialize(serializer)
}
