//! Payments and other reports of gateways, as they are recorded.

use std::time::Duration;

use order::{OrderId, Receipt};
use shop_types::PayerId;

/// Payment that a gateway has confirmed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Payment {
    /// Order that was paid.
    pub id: OrderId,
    /// Gateway that confirmed the payment.
    pub gateway: String,
    /// Number of the trade at the gateway.
    pub trade_no: String,
    /// Receipt from the gateway.
    pub receipt: Receipt,
    /// Refund number, used if the payment must be refunded.
    pub refund_no: String,
    /// Customer who has paid, if the gateway reports one. It is never stored.
    pub payer: Option<PayerId>,
    /// True if an operator has accepted the payment. It then need not wait for the pause after a failed call of a hook.
    pub is_accepted: bool,
}

impl Payment {
    /// Returns the key that all attempts to record this payment share.
    #[must_use]
    pub fn idempotency_key(&self) -> String {
        format!("payment:{}:{}", self.id, self.receipt.transaction_id)
    }
}

/// Result of recording a payment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PaymentOutcome {
    /// The order was pending and is now paid.
    Paid,
    /// The order was closed, and is paid now, because it accepts late payments and its stock was available.
    Revived,
    /// The order was closed or cancelled before, so the payment is refunded.
    Late,
    /// The payment was recorded before, as a payment or as a refund.
    AlreadyRecorded,
    /// Another payment at a gateway paid the order before, so this one is refunded.
    Duplicate,
    /// The payment is neither certainly the order's nor certainly surplus. An operator finds it among the refunds.
    Disputed,
    /// The order is still pending at the shop, but its own notification or a retry may change that.
    Awaited,
    /// The order stays pending at the shop, which has not recorded the payment. An operator finds it among the refunds.
    Missed,
    /// The order stays pending, because an operator has decided about the payment, or has to.
    Released,
    /// The order is unclassified. An operator decides, unless the shop records the payment.
    Unclassified,
    /// The transaction is recorded for another trade, and the gateway does not report that it pays both. An operator
    /// finds it among the refunds.
    Shared,
    /// A part of the payment was refunded at the gateway by hand. An operator finds it among the refunds.
    PartlyReturned,
    /// The order stayed pending although the store accepted the payment.
    Unchanged,
}

impl PaymentOutcome {
    /// Returns the outcome as a phrase.
    #[must_use]
    pub fn description(self) -> &'static str {
        match self {
            Self::Paid => "the order is paid",
            Self::Revived => "the order had closed, and is paid now",
            Self::Late => "the order had ended, so the payment is refunded",
            Self::AlreadyRecorded => "the payment was recorded before",
            Self::Duplicate => "the order was paid before, so the payment is refunded",
            Self::Disputed => "the order was paid in another way or had ended, so an operator must decide",
            Self::Awaited => "the shop has not recorded it yet",
            Self::Missed => "the shop has missed it",
            Self::Released => "the order stays pending until an operator settles it",
            Self::Unclassified => "the order is unclassified, so an operator must decide unless the shop records it",
            Self::Shared => "the transaction is recorded for another trade, so an operator must decide",
            Self::PartlyReturned => "a part of it was refunded by hand, so an operator must decide",
            Self::Unchanged => "the order stayed pending",
        }
    }
}

/// Report of a gateway about a trade that is not paid.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TradeNote {
    /// ID of the order.
    pub id: OrderId,
    /// Name of the gateway.
    pub gateway: String,
    /// Number of the trade at the gateway.
    pub trade_no: String,
    /// State of the trade.
    pub finding: TradeFinding,
    /// True if the gateway has reported that it has the trade.
    pub exists: bool,
    /// Time until the sweep queries the trade again. `None` means the usual schedule.
    pub next_query: Option<Duration>,
}

/// State of a trade that has not paid its order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TradeFinding {
    /// The trade can no longer be paid.
    Gone,
    /// The trade was paid, but its money cannot be credited to the order, and is stored for an operator.
    Misplaced,
    /// The gateway has no such trade, and none can appear later. The trade counts as closed, unless another query has
    /// found it in the meantime.
    Absent,
    /// The gateway has no such trade yet.
    NotFound,
    /// The gateway has no such trade, and the order has just been closed on this report.
    Missed,
    /// The trade exists. If the gateway denies that later, an operator must decide.
    Exists,
    /// The trade exists, and its payment is under way or authorized. The sweep queries it until that ends.
    UnderWay,
}

impl TradeFinding {
    /// Returns the name of the finding, as `trade_notes.sql` and the contract with the shop's service use it. Neither
    /// has a name for `Misplaced`, so it shares `gone`: such a trade cannot be paid again either.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Gone | Self::Misplaced => "gone",
            Self::Absent => "absent",
            Self::NotFound => "not_found",
            Self::Missed => "missed",
            Self::Exists | Self::UnderWay => "exists",
        }
    }
}
