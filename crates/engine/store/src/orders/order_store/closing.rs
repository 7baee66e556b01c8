//! Types for closing an order. `Orders::sync` returns a `LoadedOrder`, the worker builds a `CloseRequest` from it,
//! and `Orders::close` returns a `ClosedOrder`.

use std::time::Duration;

use order::{Deadline, Operator, OrderFacts, OrderId, PaymentFacts};
use shop_types::{Revision, ShopOrder, ShopStatus};
use time::OffsetDateTime;

use super::creation::Creation;

/// Order as it was loaded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LoadedOrder {
    /// Facts for the decision.
    pub facts: OrderFacts,
    /// Creation of the order, if its time is known.
    pub creation: Option<Creation>,
    /// Version of the order, which a [`CloseRequest`] must repeat. Stores that compare deadline and payments instead
    /// use `None`.
    pub revision: Option<Revision>,
    /// Reason why the order is on hold, if it is. It then stays open until an operator runs `overdue order close-old`.
    pub hold: Option<Hold>,
    /// True if the order is pending, and a pause keeps it and its trades open.
    pub is_paused: bool,
    /// True if the order meets no condition of the shop file. `facts` then has the status cancelled.
    pub is_unclassified: bool,
    /// Time before which the trades of an order that does not wait must not be closed, because it or another order of
    /// these trades is unclassified.
    pub trades_open_until: Option<Deadline>,
    /// Trades of the order that are on record.
    pub trades: Vec<RecordedTrade>,
}

impl LoadedOrder {
    /// Returns a shop's order with these payments, without a hold or recorded trades.
    #[must_use]
    pub fn of_shop(order: &ShopOrder, payments: Vec<PaymentFacts>) -> Self {
        Self {
            facts: OrderFacts {
                status: order.status.order_status(),
                deadline: order.deadline,
                payments,
            },
            creation: order
                .created_at
                .map(|at| Creation::with_converted_deadline(at, order.deadline)),
            revision: Some(order.revision.clone()),
            hold: None,
            is_paused: order.safeguards.is_paused,
            is_unclassified: order.status == ShopStatus::Unclassified,
            trades_open_until: order.safeguards.trades_open_until,
            trades: Vec::new(),
        }
    }

    /// Returns the status of the order, which may be unclassified.
    #[must_use]
    pub fn shop_status(&self) -> ShopStatus {
        if self.is_unclassified {
            ShopStatus::Unclassified
        } else {
            self.facts.status.into()
        }
    }

    /// Returns true if the trades must stay payable at this time although the order does not wait.
    #[must_use]
    pub fn keeps_trades_open(&self, now: OffsetDateTime) -> bool {
        self.trades_open_until.is_some_and(|until| !until.is_past(now))
    }

    /// Returns true if the order waits for a payment that is under way or authorized.
    #[must_use]
    pub fn has_payment_under_way(&self) -> bool {
        self.trades.iter().any(|trade| trade.is_under_way)
    }
}

/// Reason why an old order stays open.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Hold {
    /// The order was overdue before Overdue first ran here. The sweep skips it, but a timeout message for it closes it.
    FirstStart,
    /// The order was long overdue when a dry run ended. Neither the sweep nor a timeout message closes it, because the
    /// message may date from the dry run.
    Switch,
}

/// Trade at a gateway that is on record.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RecordedTrade {
    /// Name of the gateway.
    pub gateway: String,
    /// Number of the trade.
    pub trade_no: String,
    /// True if the gateway has reported the trade.
    pub is_seen: bool,
    /// Payment that was received under this trade number, even if it is not decided.
    pub transaction_id: Option<String>,
    /// True if the last report was that its payment is under way or authorized.
    pub is_under_way: bool,
    /// True if the trade is open, and all its orders have certainly ended without being paid.
    pub is_abandoned: bool,
}

/// Request to close an order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CloseRequest {
    /// ID of the order.
    pub id: OrderId,
    /// Deadline as it was loaded. An order with another deadline is not closed.
    pub deadline: Deadline,
    /// Revision as it was loaded.
    pub revision: Option<Revision>,
    /// Trades that cannot be paid, as their gateways have confirmed. If the order has an open trade that is not listed
    /// here, it is not closed.
    pub payments: Vec<PaymentFacts>,
    /// Time from the close to one more query of the trades, which the store schedules along with the close.
    pub recheck: Option<Duration>,
}

impl CloseRequest {
    /// Returns the key that all attempts to close this order on this deadline share. A batch has no key, because
    /// another attempt may divide the orders differently.
    #[must_use]
    pub fn idempotency_key(&self) -> String {
        format!("payment-timeout:{}:{}", self.id, self.deadline)
    }
}

/// Author of changes, as the order log stores it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Actor {
    /// Component, such as `worker`.
    pub name: String,
    /// Reason for closing orders, such as `payment timeout`.
    pub reason: String,
    /// Operator who requested the change, if any.
    pub operator: Option<Operator>,
}

impl Actor {
    /// Returns the author for a component that closes orders because their deadline has passed.
    #[must_use]
    pub fn on_timeout(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            reason: "payment timeout".to_owned(),
            operator: None,
        }
    }
}

/// Result of closing an order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClosedOrder {
    /// Time from the deadline to the close, by the store's clock.
    pub lateness: Duration,
    /// SKUs whose stock was not returned, because the SKU does not exist or the quantity is not positive. `None` means
    /// that all stock was returned.
    pub without_stock: Option<String>,
}
