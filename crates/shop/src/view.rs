//! An order as the HTTP API and the command line return it. `docs/api.openapi.json` is generated from these types,
//! including their comments.

use order::{Deadline, OrderId};
use serde::ser::SerializeStruct;
use serde::{Deserialize, Serialize, Serializer};
use time::OffsetDateTime;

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
#[derive(Debug, Clone, PartialEq, Eq)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct OrderView {
    /// ID of the order.
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub id: OrderId,
    /// Status: `pending`, `paid`, `cancelled` or `closed`. A shop's own tables may have other ones.
    pub status: String,
    /// Amount in the smallest unit of the currency.
    pub amount_minor: i64,
    /// ISO 4217 code of the currency.
    pub currency: String,
    /// Payment deadline. In JSON, it is null if the order has none.
    #[cfg_attr(feature = "schema", schema(value_type = Option<String>))]
    pub payment_deadline: OffsetDateTime,
    /// True if the order has a deadline. Otherwise `payment_deadline` is in the year 9000.
    #[cfg_attr(feature = "schema", schema(ignore))]
    pub has_deadline: bool,
    /// True if the order is still pending although its deadline has passed. Overdue will soon close it, or record its
    /// payment.
    pub overdue: bool,
    /// Time of creation.
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub created_at: OffsetDateTime,
    /// Time of payment.
    #[cfg_attr(feature = "schema", schema(value_type = Option<String>))]
    pub paid_at: Option<OffsetDateTime>,
    /// Time at which the order was closed.
    #[cfg_attr(feature = "schema", schema(value_type = Option<String>))]
    pub closed_at: Option<OffsetDateTime>,
    /// ID of the payment at the gateway.
    pub transaction_id: Option<String>,
    /// Attempts to pay the order at gateways, oldest first.
    pub payments: Vec<PaymentView>,
    /// Ordered items.
    pub items: Vec<Item>,
    /// Changes of the order's status, oldest first.
    pub log: Vec<LogRow>,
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
    /// Time of the payment, according to the gateway.
    #[serde(skip)]
    pub paid_at: Option<OffsetDateTime>,
    /// Time of the next query that no message causes, if the trade is open.
    #[serde(skip)]
    pub ask_at: OffsetDateTime,
}

/// Entry in the log of an order.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(as = LogEntry))]
pub struct LogRow {
    /// Time of the change, by the database's clock.
    #[serde(serialize_with = "rfc3339")]
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub at: OffsetDateTime,
    /// Status before the change; null for the creation.
    #[serde(rename = "from")]
    pub from_status: Option<String>,
    /// Status after the change.
    #[serde(rename = "to")]
    pub to_status: String,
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
    /// succeeded`, `entry opened`, `entry resolved`, `trade not found`, `timer armed`, `timer fired` or
    /// `timer cancelled`.
    pub what: String,
    /// Reason or further details.
    pub detail: String,
    /// Part of Overdue, service or gateway that caused the entry; `timers` for a timer.
    pub actor: String,
    /// Person who requested the change, if there was one, such as `merchant alice`.
    pub operator: Option<String>,
}

/// `Serialize` is not derived, because the JSON field `payment_deadline` depends on two fields of the struct.
impl Serialize for OrderView {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let text = |at| Deadline::at(at).to_string();

        let mut order = serializer.serialize_struct("OrderView", 13)?;
        order.serialize_field("id", self.id.as_str())?;
        order.serialize_field("status", &self.status)?;
        order.serialize_field("amount_minor", &self.amount_minor)?;
        order.serialize_field("currency", &self.currency)?;
        order.serialize_field(
            "payment_deadline",
            &self.has_deadline.then(|| text(self.payment_deadline)),
        )?;
        order.serialize_field("overdue", &self.overdue)?;
        order.serialize_field("created_at", &text(self.created_at))?;
        order.serialize_field("paid_at", &self.paid_at.map(text))?;
        order.serialize_field("closed_at", &self.closed_at.map(text))?;
        order.serialize_field("transaction_id", &self.transaction_id)?;
        order.serialize_field("payments", &self.payments)?;
        order.serialize_field("items", &self.items)?;
        order.serialize_field("log", &self.log)?;

        order.end()
    }
}

fn rfc3339<S: Serializer>(at: &OffsetDateTime, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(&Deadline::at(*at))
}
