//! Facts about an order as they are stored. The statement for each row is in the `.sql` file of the same topic.

use order::Money;
use postgres_from_row::FromRow;
use shop_types::ShopOrder;
use store::money::group::Group;
use store::money::{CurrentOutcome, OperatorReason};
use time::OffsetDateTime;

/// Input from which the state of an order is derived.
pub(crate) struct OrderFacts {
    pub(crate) context: Context,
    pub(crate) stored: Option<OrderRow>,
    pub(crate) shop: ShopReading,
    pub(crate) trades: Vec<OrderTrade>,
    pub(crate) payments: Vec<PaymentRow>,
    pub(crate) entries: Vec<EntryRow>,
    pub(crate) log: Vec<LogRow>,
    /// Orders and payments that share trades with this order.
    pub(crate) group: Group,
    pub(crate) obstacles: Obstacles,
}

#[derive(FromRow)]
pub(crate) struct Context {
    pub(crate) now: OffsetDateTime,
    pub(crate) is_remote: bool,
    pub(crate) has_shop_file: bool,
    pub(crate) is_dry_run: bool,
    /// Start of the current pause, unless the order closes despite it.
    pub(crate) paused_since: Option<OffsetDateTime>,
    pub(crate) is_deadline_writable: bool,
    pub(crate) has_gateways: bool,
    /// Deadline that the order had when a check found money. A check that only reads stores nothing else.
    pub(crate) payment_found_for: Option<OffsetDateTime>,
    /// Reason why the order would need an operator without the dry run.
    pub(crate) dry_run_problem: Option<String>,
}

#[derive(FromRow)]
pub(crate) struct OrderRow {
    /// True if the row is from a dry run, which stores only status and deadline.
    pub(crate) is_watched: bool,
    pub(crate) status: String,
    pub(crate) amount_minor: Option<i64>,
    pub(crate) currency: Option<String>,
    pub(crate) deadline: OffsetDateTime,
    pub(crate) created_at: Option<OffsetDateTime>,
    pub(crate) paid_at: Option<OffsetDateTime>,
    pub(crate) closed_at: Option<OffsetDateTime>,
    pub(crate) transaction_id: Option<String>,
    pub(crate) read_at: Option<OffsetDateTime>,
}

/// Result of reading the order at the shop.
pub(crate) enum ShopReading {
    /// The orders are in Overdue's database.
    Local,
    Found(Box<ShopOrder>),
    /// Overdue's records may be those of an earlier order with the ID of this one.
    ReusedId(Box<ShopOrder>),
    Missing,
    /// The read has failed with this error.
    Failed(String),
}

/// Trade by which an order can be paid, or could be.
#[derive(Debug, Clone, Default, FromRow)]
pub struct OrderTrade {
    /// Name of the gateway.
    pub gateway: String,
    /// Number of the trade at the gateway.
    pub trade_no: String,
    pub(crate) is_open: bool,
    /// True if the gateway is known to have the trade.
    pub(crate) is_confirmed: bool,
    pub(crate) attempted_at: Option<OffsetDateTime>,
    pub(crate) is_under_way: bool,
    pub(crate) is_verified_unpaid: bool,
}

#[derive(FromRow)]
pub(crate) struct PaymentRow {
    pub(crate) gateway: String,
    pub(crate) trade_no: String,
    pub(crate) transaction_id: Option<String>,
    pub(crate) amount_minor: Option<i64>,
    pub(crate) currency: Option<String>,
    pub(crate) paid_at: Option<OffsetDateTime>,
    pub(crate) known_at: OffsetDateTime,
    pub(crate) is_recovered: bool,
    /// Amount that the gateway has reported as refunded.
    pub(crate) returned_minor: i64,
    #[from_row(from = "Option<String>")]
    pub(crate) outcome: CurrentOutcome,
    pub(crate) reason: Option<String>,
    pub(crate) is_watched: bool,
    pub(crate) is_joint: bool,
    /// True if the gateway has refunded some or all of it outside Overdue.
    pub(crate) went_back: bool,
}

/// Refund, or entry for an operator.
#[derive(FromRow)]
pub(crate) struct EntryRow {
    pub(crate) refund_no: String,
    pub(crate) order_id: String,
    pub(crate) gateway: String,
    pub(crate) trade_no: String,
    pub(crate) transaction_id: Option<String>,
    pub(crate) amount_minor: Option<i64>,
    pub(crate) currency: Option<String>,
    pub(crate) is_refund: bool,
    /// True if the row waits for an operator.
    pub(crate) is_open: bool,
    pub(crate) is_accepted: bool,
    pub(crate) cause: String,
    pub(crate) resolution: Option<String>,
    pub(crate) created_at: OffsetDateTime,
    pub(crate) ended_at: Option<OffsetDateTime>,
    /// Time of a decision that has not ended the row: a retry, or an acceptance that waits for the shop.
    pub(crate) resumed_at: Option<OffsetDateTime>,
    pub(crate) operator: Option<String>,
    pub(crate) note: Option<String>,
    /// Text that includes the note of a decision by command or API.
    pub(crate) stored_text: Option<String>,
}

impl EntryRow {
    pub(crate) fn is_about(&self, payment: &PaymentRow) -> bool {
        self.gateway == payment.gateway
            && self.trade_no == payment.trade_no
            && self.transaction_id == payment.transaction_id
    }

    /// Returns the reason for which an entry was created.
    pub(crate) fn reason(&self) -> Option<OperatorReason> {
        self.cause.parse().ok()
    }
}

#[derive(FromRow)]
pub(crate) struct LogRow {
    pub(crate) at: OffsetDateTime,
    pub(crate) from_status: Option<String>,
    pub(crate) to_status: String,
    pub(crate) is_close_request: bool,
    pub(crate) actor: String,
    pub(crate) operator: Option<String>,
    pub(crate) note: Option<String>,
    pub(crate) stored_text: Option<String>,
}

/// Circumstances that delay a close or a refund. Texts are technical details.
#[derive(Default)]
pub(crate) struct Obstacles {
    pub(crate) is_held: bool,
    pub(crate) parked: Option<ParkedMessage>,
    pub(crate) lacks_worker: bool,
    pub(crate) gateway_fault: Option<String>,
    pub(crate) hook_problem: Option<String>,
    pub(crate) is_postponed: bool,
    pub(crate) last_attempt: Option<String>,
}

pub(crate) struct ParkedMessage {
    pub(crate) id: i64,
    /// True if the gateway has reported a payment that could not be credited.
    pub(crate) is_about_payment: bool,
    pub(crate) detail: String,
}

/// Returns an amount if both of its columns have a value.
pub(crate) fn money(minor: Option<i64>, currency: Option<&str>) -> Option<Money> {
    Some(Money {
        minor: minor?,
        currency: currency?.to_owned(),
    })
}
