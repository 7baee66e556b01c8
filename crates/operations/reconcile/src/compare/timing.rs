//! Learns from the matched payments how the shop's times relate to the gateway's. Whether a statement must list the
//! payment of an order depends on that.

use std::collections::BTreeMap;

use support::both;
use time::Duration;

use super::coverage::{CLOCK_MARGIN, Coverage};
use super::group::Group;
use super::rules;
use crate::inputs::OrderState;
use crate::report::{Certainty, Gap, GapKind, Item, ItemKind};

/// Unit of the offsets between time zones.
const STEP: Duration = Duration::minutes(30);

/// Largest offset between two time zones, in steps.
const STEPS_MAX: i64 = 52;

/// Times of the payments so far. Groups with rows come first, so an order without any is judged with all of them.
#[derive(Default)]
pub(super) struct Timing {
    /// Number of payments by their steps after the creation of their order. Those in time count as 0.
    counts: BTreeMap<i64, u64>,
    /// Longest time, up to a day, by which the payment of a paid order has followed its deadline.
    lateness: Duration,
}

/// Offset that most payments have from their orders.
struct Shift {
    steps: i64,
    payments: u64,
}

impl Timing {
    pub(super) fn observe(&mut self, group: &Group) {
        let ([order], [payment]) = (&group.orders[..], &group.payments[..]) else {
            return;
        };
        let (Some(created_at), Some(payable)) = (order.created_at, order.payable) else {
            return;
        };

        let lateness = payment.row.at - payable.until;
        let steps = (payment.row.at - created_at + CLOCK_MARGIN)
            .whole_seconds()
            .div_euclid(STEP.whole_seconds());

        // A late payment is the usual reason why its order is not paid, and says nothing about the zone.
        let steps = match order.state {
            _ if steps < 0 || lateness <= CLOCK_MARGIN => steps.min(0),
            OrderState::Paid => steps,
            OrderState::Unpaid | OrderState::Cancelled | OrderState::Unclassified => return,
        };
        *self
            .counts
            .entry(steps.clamp(-STEPS_MAX - 1, STEPS_MAX + 1))
            .or_default() += 1;

        if order.state == OrderState::Paid && lateness <= Duration::DAY {
            self.lateness = self.lateness.max(lateness);
        }
    }

    /// Marks a missing payment as not verified if it may belong to another day after all.
    pub(super) fn review(&self, item: &mut Item, group: &Group, coverage: &Coverage) {
        if (item.kind, item.certainty, &item.remark) != (ItemKind::PaymentMissing, Certainty::Statement, &None) {
            return;
        }

        let may_be_later = group.orders.iter().any(|order| {
            let mut trades = order.trades.iter().filter(|trade| !group.is_unpaid(trade));
            trades.any(|trade| !coverage.rules_out_payment(&trade.gateway, order, self.lateness))
        });
        item.remark = match self.shift() {
            Some(_) => Some(both!(
                "the order's time zone seems to be wrong, so its payment may be in another day's statement",
                "订单的时区似乎有误，其付款可能在另一天的账单中",
            )),
            None if may_be_later => Some(rules::IN_ANOTHER_STATEMENT),
            None => return,
        };
        item.certainty = Certainty::NotVerified;
    }

    /// Returns the gap that names a wrong time zone.
    pub(super) fn gap(&self) -> Option<Gap> {
        let Shift { steps, payments } = self.shift()?;
        let all: u64 = self.counts.values().sum();
        let hours = (STEP * i32::try_from(steps.abs()).ok()?) / Duration::HOUR;

        let finding = if steps < 0 {
            both!(
                "{payments} of {all} matched payments are about {hours} h older than their orders",
                "{all} 笔已匹配的付款中，有 {payments} 笔比其订单早约 {hours} 小时",
            )
        } else {
            both!(
                "{payments} of {all} matched payments follow their orders by about {hours} h",
                "{all} 笔已匹配的付款中，有 {payments} 笔比其订单晚约 {hours} 小时",
            )
        };
        let advice = both!(
            ", so the time zone of the orders is probably wrong, and some are compared with the wrong day; set \
             `time_zone` in the shop file to the zone in which the shop writes its times",
            "，订单的时区很可能有误，部分订单会与错误日期的账单核对；请把配置文件中的 `time_zone` 设为商城记录时间所用的时区",
        );
        Some(Gap::new(GapKind::Doubt, finding + advice))
    }

    fn shift(&self) -> Option<Shift> {
        let count = |steps| self.counts.get(&steps).filter(|_| steps != 0).copied().unwrap_or(0);
        let (&steps, _) = self.counts.iter().rev().max_by_key(|(_, count)| **count)?;
        let payments = count(steps) + count(steps + 1);

        // A payment can be late by chance, but not early.
        let is_plausible =
            ((-STEPS_MAX..0).contains(&steps) && payments >= 2) || ((2..=STEPS_MAX).contains(&steps) && payments >= 3);
        (is_plausible && 3 * payments >= 2 * self.counts.values().sum::<u64>()).then_some(Shift { steps, payments })
    }
}
