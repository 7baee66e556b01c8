//! The order itself, merged from the shop's response and Overdue's row.

use order::{Deadline, Money};
use shop_types::{ShopOrder, ShopStatus};
use time::OffsetDateTime;

use super::facts::{OrderFacts, OrderRow, OrderTrade, ShopReading, money};

/// Status of an order, or the reason why it has none.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Standing {
    /// The order waits for its payment.
    Pending,
    /// The order is marked as paid.
    Paid,
    /// Overdue has closed the order.
    Closed,
    /// The shop or the customer has ended the order.
    Cancelled,
    /// The order has a status of the shop's own.
    Unclassified,
    /// The order existed, and is gone.
    Deleted,
    /// No order has the ID.
    #[default]
    Missing,
    /// The shop cannot be read, and Overdue has no copy.
    Unknown,
}

/// Order according to the best available source.
#[derive(Debug, Clone, Default)]
pub struct CurrentOrder {
    /// Status of the order.
    pub standing: Standing,
    /// Amount to be paid.
    pub amount: Option<Money>,
    /// Payment deadline, if the order has one.
    pub deadline: Option<OffsetDateTime>,
    /// Time of creation.
    pub created_at: Option<OffsetDateTime>,
    /// Time of Overdue's close.
    pub closed_at: Option<OffsetDateTime>,
    /// Transaction that the order names as its payment.
    pub transaction_id: Option<String>,
    /// True if the order is pending past its deadline, and has no time left.
    pub is_overdue: bool,
    /// True if a pause has stopped the order's time to pay, so that the deadline does not apply.
    pub is_paused: bool,
}

impl CurrentOrder {
    pub(super) fn of(facts: &OrderFacts) -> Self {
        let mut order = facts.stored.as_ref().map(Self::stored).unwrap_or_default();
        let has_existed = facts.stored.is_some() || !facts.log.is_empty();

        match &facts.shop {
            ShopReading::Found(reported) => order = order.updated(reported, facts),
            ShopReading::ReusedId(reported) => order = Self::default().updated(reported, facts),
            ShopReading::Failed(_) if facts.stored.is_none() => order.standing = Standing::Unknown,
            ShopReading::Local | ShopReading::Failed(_) if facts.stored.is_some() => {}
            _ if has_existed => order.standing = Standing::Deleted,
            _ => {}
        }

        order.deadline = order.deadline.filter(|at| !Deadline::at(*at).is_never());
        if let Some(deadline) = order.deadline.filter(|_| order.is_pending()) {
            let had_time_left = facts.context.paused_since.is_some_and(|since| since < deadline);
            order.is_paused = had_time_left && !facts.obstacles.is_held;
            order.is_overdue = deadline <= facts.context.now && !order.is_paused;
        }
        order
    }

    /// Returns true if the order is known to exist.
    #[must_use]
    pub fn exists(&self) -> bool {
        !matches!(self.standing, Standing::Deleted | Standing::Missing | Standing::Unknown)
    }

    /// Returns true if the order waits for its payment.
    #[must_use]
    pub fn is_pending(&self) -> bool {
        self.standing == Standing::Pending
    }

    /// Returns the time at which the customer began to pay by this trade, if there is evidence of that. A shop file
    /// and the default gateway assume a trade for every order, and date it at the order's creation.
    pub(super) fn start_of(&self, trade: &OrderTrade, facts: &OrderFacts) -> Option<OffsetDateTime> {
        let is_assumed = facts.context.has_shop_file || trade.attempted_at <= self.created_at;
        trade.attempted_at.filter(|_| !is_assumed)
    }

    fn stored(row: &OrderRow) -> Self {
        Self {
            standing: standing(row.status.parse().unwrap_or(ShopStatus::Unclassified), !row.is_watched),
            amount: money(row.amount_minor, row.currency.as_deref()).filter(Money::is_known),
            deadline: Some(row.deadline),
            created_at: row.created_at,
            closed_at: row.closed_at,
            transaction_id: row.transaction_id.clone(),
            is_overdue: false,
            is_paused: false,
        }
    }

    fn updated(self, reported: &ShopOrder, facts: &OrderFacts) -> Self {
        Self {
            standing: standing(reported.status, self.standing == Standing::Closed),
            amount: Some(reported.amount.clone()).filter(Money::is_known),
            deadline: Some(self.deadline_in_effect(reported, facts)),
            created_at: reported.created_at,
            ..self
        }
    }

    /// Chooses between the shop's deadline and that of the copy, which has Overdue's own changes: extensions, requested
    /// closes, and the time for a row that was reopened or whose time zone is in doubt.
    fn deadline_in_effect(&self, reported: &ShopOrder, facts: &OrderFacts) -> OffsetDateTime {
        let stated = reported.deadline.instant();
        let is_copy_current =
            reported.status != ShopStatus::Pending || (facts.context.has_shop_file && self.is_pending());
        let last_change = facts.log.iter().rfind(|row| row.to_status == "pending");

        match self.deadline.filter(|_| is_copy_current) {
            Some(copied) if last_change.is_some_and(|row| row.is_close_request) => copied,
            Some(copied) => copied.max(stated),
            None => stated,
        }
    }
}

/// Converts a status. A shop's table reports every ended order as closed, whoever has ended it.
fn standing(status: ShopStatus, is_own_close: bool) -> Standing {
    match status {
        ShopStatus::Pending => Standing::Pending,
        ShopStatus::Paid => Standing::Paid,
        ShopStatus::Closed if is_own_close => Standing::Closed,
        ShopStatus::Closed | ShopStatus::Cancelled => Standing::Cancelled,
        ShopStatus::Unclassified => Standing::Unclassified,
    }
}
