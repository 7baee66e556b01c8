//! Chooses the orders that `overdue shop check` closes on trial, which means in a transaction that is rolled back.

use std::collections::BTreeSet;

use connector::Lookup;
use order::OrderId;
use shop_types::{ShopOrder, ShopStatus};
use support::finding::Code;
use time::OffsetDateTime;

use super::examination::Check;
use crate::driver::{Cause, SqlError};
use crate::orders::{Columns, GroupState, newest_ids, read};

/// Maximum number of orders that are closed on trial, unless their IDs are given.
const TRIALS_MAX: usize = 20;

/// Maximum number of trial orders whose changed rows are reported.
const SHOWN_MAX: usize = 3;

/// Number of findings from which orders that cannot be closed are left out of the report, unless the user named them.
const FINDINGS_MAX: usize = 10;

/// Number of waiting orders among which due ones are sought.
const WAITING_MAX: usize = 500;

/// Orders among which those for the trial are chosen.
#[derive(Clone, Copy)]
pub(crate) enum Candidates<'a> {
    /// Orders that the user has named. Each of them is tried.
    Named(&'a [OrderId]),
    /// All waiting orders, oldest first.
    Waiting(&'a [OrderId]),
    /// The waiting orders are unknown, and finding them may read every row.
    WholeTable,
}

/// Orders that are closed on trial.
pub(super) struct ChosenOrders {
    /// Orders whose changes are reported: the given ones, or due ones, or others that wait.
    pub(super) shown: Vec<(OrderId, ShopOrder)>,
    /// Further orders, whose trial is reported only if it fails. They may need statements that the shown orders do not,
    /// for example to return a coupon.
    pub(super) others: Vec<(OrderId, ShopOrder)>,
}

impl ChosenOrders {
    /// Picks the oldest orders, due ones first. Orders that are not due are shown only if none is due.
    fn sample(mut orders: Vec<(OrderId, ShopOrder)>, now: OffsetDateTime) -> Self {
        let is_due = |order: &ShopOrder| order.deadline.is_past(now);
        orders.sort_by_key(|(_, order)| (!is_due(order), order.times().created_at));
        orders.truncate(TRIALS_MAX);

        let due_count = orders.partition_point(|(_, order)| is_due(order));
        let eligible_count = if due_count > 0 { due_count } else { orders.len() };
        let others = orders.split_off(eligible_count.min(SHOWN_MAX));

        Self { shown: orders, others }
    }
}

impl Check<'_> {
    /// Chooses the orders that are closed on trial.
    pub(super) async fn choose_orders(
        &mut self,
        columns: Columns,
        candidates: Candidates<'_>,
    ) -> Result<ChosenOrders, SqlError> {
        let are_named = matches!(candidates, Candidates::Named(_));
        let candidates = match candidates {
            Candidates::Named(ids) => ids.to_vec(),
            Candidates::Waiting(ids) => ids.iter().rev().take(WAITING_MAX).cloned().collect(),
            Candidates::WholeTable => self.waiting_ids(columns).await?,
        };

        let schema = self.schema(columns);
        let snapshot = read(self.connection, schema, &candidates).await?;
        let mut found = snapshot.orders();

        let mut chosen = Vec::new();
        let mut seen_revisions = BTreeSet::new();
        for id in candidates {
            let loaded = found.remove(&id);
            let Some(mut order) = self.closable(&id, loaded, are_named) else {
                continue;
            };

            if order.deadline.is_never() && !are_named {
                continue;
            }

            // Orders with a common trade have the same revision. They are closed in one trial, with their total amount.
            if seen_revisions.insert(order.revision.clone()) {
                order.amount.minor = GroupState::order_ids(&order.revision)
                    .iter()
                    .filter_map(|id| snapshot.valid_row(id))
                    .map(|row| row.amount.minor)
                    .sum();
                chosen.push((id, order));
            }
        }

        if chosen.is_empty() && !self.report.has_errors() {
            let problem = match self.file.close.hook() {
                Some(_) => "no order is waiting for payment, so no deadline or amount could be tested",
                None => "no order is waiting for payment, so no close could be tested",
            };
            let advice = "place an order in the shop without paying it, and run the check again";
            self.report.error(
                Code::NoWaitingOrder,
                Some(self.file.orders.waiting.line),
                problem,
                advice,
            );
        }

        if are_named {
            Ok(ChosenOrders {
                shown: chosen,
                others: Vec::new(),
            })
        } else {
            Ok(ChosenOrders::sample(chosen, snapshot.now))
        }
    }

    async fn waiting_ids(&mut self, columns: Columns) -> Result<Vec<OrderId>, SqlError> {
        let waiting = &self.file.orders.waiting;
        let schema = self.schema(columns);

        match newest_ids(self.connection, schema, &waiting.text, WAITING_MAX).await {
            Err(error) if error.cause == Cause::Timeout => {
                let problem = format!("the search for pending orders takes too long: {error}");
                self.report.error(
                    Code::CheckFailed,
                    Some(waiting.line),
                    problem,
                    "name orders: overdue shop check FILE ID",
                );
                Ok(Vec::new())
            }
            found => found,
        }
    }

    /// Returns the order if it can be closed, and otherwise reports the reason as an error. `is_named` is true if the
    /// user gave its ID. Other orders are reported only if they are unusable or blocked, and only up to `FINDINGS_MAX`.
    fn closable(&mut self, id: &OrderId, loaded: Option<Lookup>, is_named: bool) -> Option<ShopOrder> {
        let (problem, advice) = match loaded {
            Some(Ok(order)) if order.status == ShopStatus::Pending => return Some(order),
            Some(Err(error)) => (
                format!("order {id} cannot be closed: {error}"),
                "correct the file or the order",
            ),
            // The check chose this order itself, and the order was paid or has ended since then.
            _ if !is_named => return None,
            Some(Ok(order)) => {
                let class = order.status.class();
                let advice = "name an order that is waiting for payment";
                (format!("order {id} is not waiting for payment: it is {class}"), advice)
            }
            None => (format!("there is no order {id}"), "compare `id` in the file"),
        };

        if is_named || self.report.findings.len() < FINDINGS_MAX {
            self.report.error(Code::OrderUnusable, None, problem, advice);
        }

        None
    }
}
