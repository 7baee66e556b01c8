//! A group of orders, with all that its customer, the staff and the operator have done.

use tests::Random;

use super::oracle::Fault;

/// Amount of every order, in minor units.
pub(super) const PRICE: i64 = 1999;

/// Orders that one customer may pay together.
#[derive(Default)]
pub(super) struct Group {
    pub(super) orders: Vec<Order>,
    pub(super) payments: Vec<Payment>,
    pub(super) history: Vec<String>,
    /// First fault, after which the group takes no further step.
    pub(super) fault: Option<Fault>,
}

/// Row of the shop's table, as of the last reading.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Order {
    pub(super) id: i64,
    pub(super) status: String,
    pub(super) paid_with: Option<String>,
    /// Payment with which Overdue has marked the order as paid.
    pub(super) recorded_with: Option<String>,
    /// True if an operator has confirmed that the order needs none of its payments.
    pub(super) is_excused: bool,
}

/// Paid trade.
#[derive(Debug, Default)]
pub(super) struct Payment {
    pub(super) trade_no: String,
    pub(super) orders: Vec<i64>,
    pub(super) amount_minor: i64,
    /// Operator's last decision to keep the money.
    pub(super) decision: Option<Kept>,
    /// True if its entry was resolved in an earlier round. Within a round, Overdue may record it first.
    pub(super) was_resolved: bool,
    /// True if the operator who accepted it was shown that another payment of its order has changed.
    pub(super) is_kept_in_addition: bool,
    /// True if staff have refunded it while it needed no decision, as they do for returned goods.
    pub(super) has_ordinary_refund: bool,
    /// True if one of its orders was cancelled after it had been paid.
    pub(super) is_left_to_shop: bool,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Kept {
    Accepted,
    Resolved,
}

impl Group {
    /// Returns groups with this number of waiting orders.
    pub(super) fn draw_all(random: &mut Random, orders: usize) -> Vec<Self> {
        let mut waiting = (1..).take(orders).map(|id| Order {
            id,
            status: "UNPAID".to_owned(),
            ..Order::default()
        });

        let mut groups = Vec::new();
        while let Some(first) = waiting.next() {
            let second = random.percent_chance(30).then(|| waiting.next()).flatten();
            groups.push(Self {
                orders: [first].into_iter().chain(second).collect(),
                ..Self::default()
            });
        }
        groups
    }

    pub(super) fn ids(&self) -> Vec<i64> {
        self.orders.iter().map(|order| order.id).collect()
    }
}

impl Order {
    pub(super) fn is_paid(&self) -> bool {
        self.status == "PAID"
    }

    /// Returns true if the order is paid, and not in cash.
    pub(super) fn needs_money(&self, names_payments: bool) -> bool {
        let is_online = self.paid_with.as_ref().is_some_and(|name| name.starts_with("pi_"));
        self.is_paid() && (is_online || !names_payments)
    }
}
