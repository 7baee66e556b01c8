//! Read access to the orders, wherever they are stored.

use async_trait::async_trait;
use gateway_clients::WeChatPay;
use gateway_statements::{MoneyFields, Period};
use order::Money;
use serde::{Deserialize, Serialize};
pub use shop_types::CreationRange;
use support::bilingual::Bilingual;
use time::OffsetDateTime;

use crate::error::ReconcileError;

/// List of a shop's orders. No method locks or changes anything.
#[async_trait]
pub trait OrderSource: Send + Sync {
    /// Returns the first page of the orders of any status that were created in this range, or the page at a position
    /// from [`OrderPage::next`]. Orders outside the range and repeated ones are harmless.
    async fn page(&self, range: CreationRange, position: Option<&str>) -> Result<OrderPage, ReconcileError>;

    /// Returns the current state of these orders, and of those that share a trade with them. Orders that do not exist
    /// or are unreadable are left out.
    async fn current(&self, ids: &[String]) -> Result<Vec<ListedOrder>, ReconcileError>;

    /// Returns a sentence for each class of the period's orders that the list lacks, such as pruned ones.
    async fn omissions(&self, period: Period) -> Result<Vec<Bilingual>, ReconcileError>;
}

/// Part of a list of orders, with up to some twenty thousand.
#[derive(Debug, Clone, Default)]
pub struct OrderPage {
    /// Orders. A page may be empty without being the last.
    pub orders: Vec<ListedOrder>,
    /// IDs of rows that are not valid orders, each with the reason.
    pub unreadable: Vec<(String, String)>,
    /// Position of the next page, unless this is the last.
    pub next: Option<String>,
}

/// Order with the facts that a reconciliation compares.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListedOrder {
    /// ID of the order.
    pub id: String,
    /// State at the shop.
    pub state: OrderState,
    /// Amount to be paid.
    #[serde(with = "MoneyFields")]
    pub amount: Money,
    /// Time from the creation to the deadline, or to the payment if that time is known. A cart may have none.
    pub payable: Option<Period>,
    /// Time of creation, if it is known.
    pub created_at: Option<OffsetDateTime>,
    /// Time at which the order was recorded as paid, if it is known.
    pub paid_at: Option<OffsetDateTime>,
    /// Trades that the shop names, and those that Overdue remembers.
    pub trades: Vec<ListedTrade>,
    /// Trade number or transaction ID of the payment that the shop has recorded. [`OrderSource::page`] may omit it.
    pub paid_with: Option<String>,
}

/// State of an order at the shop.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum OrderState {
    /// The order waits for its payment.
    Unpaid,
    /// The order was paid.
    Paid,
    /// The order was closed or cancelled.
    Cancelled,
    /// The order meets no condition of the shop file.
    Unclassified,
}

/// Trade of an order.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListedTrade {
    /// Name of the gateway, without the suffix of a replaced account.
    pub gateway: String,
    /// Number by which the trade is queried.
    pub trade_no: String,
    /// False if the shop file lists the gateway as unqueried, and for the placeholder `none`.
    pub is_queried: bool,
}

impl ListedTrade {
    /// Returns the gateway and number as a statement has them.
    pub(crate) fn key(&self) -> TradeKey<'_> {
        trade_key(&self.gateway, &self.trade_no)
    }
}

/// Gateway and number of a trade, as a statement has them.
pub(crate) type TradeKey<'a> = (&'a str, &'a str);

/// Returns the key of a recorded trade.
pub(crate) fn trade_key<'a>(gateway: &'a str, trade_no: &'a str) -> TradeKey<'a> {
    (gateway, WeChatPay::listed_trade_no(trade_no))
}
