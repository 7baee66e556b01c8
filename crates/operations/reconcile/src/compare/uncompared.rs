//! Counts the orders and rows that the rules cannot judge.

use std::collections::BTreeMap;

use support::both;

use super::coverage::Coverage;
use super::group::Group;
use super::rules::{self, Unlisted};
use crate::report::{Gap, GapKind, Report};

#[derive(Default)]
pub(super) struct Uncompared {
    orders: BTreeMap<Unlisted, u64>,
    conflicting_rows: u64,
    unclear_orders: usize,
}

impl Uncompared {
    pub(super) fn count(&mut self, group: &Group, coverage: &Coverage) {
        self.conflicting_rows += group.conflicting_rows;
        if group.has_unclear_row && group.payments.is_empty() {
            self.unclear_orders += group.orders.len();
        }

        for cause in rules::unlisted_orders(group, coverage) {
            *self.orders.entry(cause).or_default() += 1;
        }
    }

    /// Adds the counts as gaps to a report that has its totals and items.
    pub(super) fn add_to(self, report: &mut Report) {
        report
            .gaps
            .extend(self.orders.iter().map(|(cause, count)| unlisted_gap(cause, *count)));

        if report.matches_nothing() && self.orders.contains_key(&Unlisted::NoTrade) {
            let reason = both!(
                "no payment matches an order; check that paid orders keep their trade numbers",
                "没有付款能匹配到订单；请检查已付款的订单是否保留了交易号",
            );
            report.gaps.push(Gap::new(GapKind::Doubt, reason));
        }

        if let count @ 1.. = self.conflicting_rows {
            let reason = both!(
                "rows that are repeated with another amount: {count}; download the statements again",
                "重复出现但金额不同的记录：{count} 条；请重新下载账单",
            );
            report.gaps.push(Gap::new(GapKind::Doubt, reason));
        }

        if let count @ 1.. = self.unclear_orders {
            let reason = both!(
                "orders with a row of an unknown type, which may be a payment: {count}; use the trade bill or --since",
                "账单中有类型未知、可能是付款的记录的订单：{count} 个；请使用交易账单或 --since",
            );
            report.gaps.push(Gap::new(GapKind::Doubt, reason));
        }
    }
}

fn unlisted_gap(cause: &Unlisted, count: u64) -> Gap {
    match cause {
        Unlisted::NoTrade => {
            let reason = both!(
                "paid orders without a trade number: {count}",
                "没有交易号的已付款订单：{count} 个"
            );
            Gap::new(GapKind::OutOfScope, reason)
        }
        Unlisted::Gateway(name) => {
            let reason = both!(
                "paid orders for which no list of this gateway's payments was read: {count}",
                "未读取到该支付网关对应账单的已付款订单：{count} 个",
            );
            Gap::new(GapKind::OutOfScope, reason).at(name)
        }
        Unlisted::Skipped(name) => {
            let reason = both!(
                "paid orders of the days between the statements: {count}; add those days, because if they had no \
                 trades, these orders have no payment",
                "落在各账单之间日期的已付款订单：{count} 个；请补上这些日期的账单，如果当日没有交易，则这些订单并未收到款",
            );
            Gap::new(GapKind::Doubt, reason).at(name)
        }
    }
}
