//! Chooses the orders that `overdue shop check` closes on trial, which means in a transaction that is rolled back.

use std::collections::BTreeSet;

use connector::{OrderLookup, TableOrder};
use order::{OrderId, OrderStatus};

use super::examination::Check;
use crate::driver::{Cause, SqlError};
use crate::orders::{Columns, Group, Schema, newest_ids, read};

/// Maximum number of orders that are closed on trial, unless their IDs are given.
const TRIALS_MAX: usize = 20;

/// Maximum number of trial orders whose changed rows are reported.
const SHOWN_MAX: usize = 3;

/// Number of findings from which orders that cannot be closed are left out of the report, unless the user named them.
const FINDINGS_MAX: usize = 10;

/// Number of waiting orders among which due ones are sought.
const WAITING_MAX: usize = 500;

/// Orders that are closed on trial.
pub(super) struct ChosenOrders {
    /// Orders whose changes are reported: the given ones, or due ones, or others that wait.
    pub(super) shown: Vec<(OrderId, TableOrder)>,
    /// Further orders, whose trial is reported only if it fails. They may need statements that the shown orders do not,
    /// for example to return a coupon.
    pub(super) others: Vec<(OrderId, TableOrder)>,
}

impl Check<'_> {
    /// Chooses the orders that are closed on trial.
    pub(super) async fn choose_orders(&mut self, columns: Columns, ids: &[OrderId]) -> Result<ChosenOrders, SqlError> {
        let candidates = if ids.is_empty() {
            self.waiting_ids(columns).await?
        } else {
            ids.to_vec()
        };
        let snapshot = read(
            self.connection,
            Schema {
                file: self.file,
                columns,
            },
            &candidates,
        )
        .await?;
        let mut found = snapshot.orders();
        let (mut chosen, mut seen) = (Vec::new(), BTreeSet::new());
        for id in candidates {
            let loaded = found.remove(&id);
            let Some(mut order) = self.closable(&id, loaded, !ids.is_empty()) else {
                continue;
            };
            // Orders with a common trade have the same revision. They are closed in one trial, with their total amount.
            if seen.insert(order.revision.clone()) {
                let group = Group::orders(&order.revision);
                let amounts = group
                    .iter()
                    .filter_map(|id| Some(snapshot.rows.get(id)?.as_ref().ok()?.amount.minor));
                order.amount.minor = amounts.sum();
                chosen.push((id, order));
            }
        }
        if chosen.is_empty() && !self.report.has_faults() {
            let problem = "no order is waiting for payment, so no close could be tested";
            let advice = "place an order in the shop without paying it, and run the check again";
            self.report.fault(Some(self.file.orders.waiting.line), problem, advice);
        }
        let mut others = Vec::new();
        if ids.is_empty() {
            let is_due = |order: &TableOrder| order.deadline.is_past(snapshot.now);
            chosen.sort_by_key(|(_, order)| (!is_due(order), order.times.created_at));
            chosen.truncate(TRIALS_MAX);
            let due = chosen.partition_point(|(_, order)| is_due(order));
            // The first due orders are shown. If none is due, the first of the other waiting orders are shown.
            others = chosen.split_off(SHOWN_MAX.min(if due > 0 { due } else { chosen.len() }));
        }
        Ok(ChosenOrders { shown: chosen, others })
    }

    async fn waiting_ids(&mut self, columns: Columns) -> Result<Vec<OrderId>, SqlError> {
        let waiting = &self.file.orders.waiting;
        match newest_ids(
            self.connection,
            Schema {
                file: self.file,
                columns,
            },
            &waiting.text,
            WAITING_MAX,
        )
        .await
        {
            Err(error) if error.cause == Cause::Timeout => {
                let problem = format!("the search for waiting orders takes too long: {error}");
                self.report
                    .fault(Some(waiting.line), problem, "name orders: overdue shop check FILE ID");
                Ok(Vec::new())
            }
            found => found,
        }
    }

    /// Returns the order if it can be closed, and otherwise reports the reason as a fault. `is_named` is true if the
    /// user gave its ID. Other orders are reported only if they are unusable or blocked, and only up to `FINDINGS_MAX`.
    fn closable(&mut self, id: &OrderId, loaded: Option<OrderLookup>, is_named: bool) -> Option<TableOrder> {
        let (problem, advice) = match loaded {
            Some(OrderLookup::Order(order)) if order.status == OrderStatus::Pending => return Some(order),
            Some(OrderLookup::Unusable(why) | OrderLookup::Blocked(why)) => (
                format!("order {id} cannot be closed: {why}"),
                "correct the file or the order",
            ),
            // The check chose this order itself, and the order was paid or has ended since then.
            _ if !is_named => return None,
            Some(OrderLookup::Order(order)) => {
                let is_paid = order.status == OrderStatus::Paid;
                let met = if is_paid {
                    "meets `paid`"
                } else {
                    "meets neither `waiting` nor `paid`"
                };
                let advice = "name an order that is waiting for payment";
                (format!("order {id} is not waiting for payment: it {met}"), advice)
            }
            None => (format!("there is no order {id}"), "compare `id` in the file"),
        };
        if is_named || self.report.findings.len() < FINDINGS_MAX {
            self.report.fault(None, problem, advice);
        }
        None
    }
}
