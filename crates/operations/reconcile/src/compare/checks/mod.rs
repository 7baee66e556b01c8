//! Checks suspect groups against the current state. The gateway is queried first and the order is read afterwards, so
//! that a payment which the shop has recorded meanwhile is not reported.

mod later_refunds;
mod queries;
mod reread;

use futures_util::future::join_all;
use support::both;

use self::later_refunds::LaterRefunds;
use self::queries::Queries;
use super::coverage::Coverage;
use super::group::Group;
use super::request::{Progress, Reconciliation};
use super::rules;
use super::timing::Timing;
use crate::error::ReconcileError;
use crate::report::{Gap, GapKind, Item, ItemKind};

/// Number of new differences after which no further batch is queried. More than this suggest a wrong shop file, and
/// would use up the gateway's quota.
const QUERIED_ITEMS_MAX: usize = 2000;

/// Maximum number of groups that are queried only for a second payment. A shop may have a trade at every gateway for
/// every order.
const PRECAUTIONS_MAX: usize = 2000;

/// Number of groups that are queried at the same time.
const CONCURRENT_GROUPS: usize = 4;

/// State of the checks of one reconciliation.
pub(super) struct Checks<'a> {
    request: &'a Reconciliation<'a>,
    coverage: &'a Coverage,
    queries: Queries<'a>,
    later_refunds: LaterRefunds<'a>,
    new_items: usize,
    /// Groups that are queried only for a second payment.
    precautions: usize,
    skipped_precautions: usize,
    queried_groups: u64,
    skipped_groups: usize,
}

impl<'a> Checks<'a> {
    pub(super) fn new(request: &'a Reconciliation<'a>, coverage: &'a Coverage) -> Self {
        Self {
            request,
            coverage,
            queries: Queries::new(request.accounts, coverage),
            later_refunds: LaterRefunds::new(request, coverage),
            new_items: 0,
            precautions: 0,
            skipped_precautions: 0,
            queried_groups: 0,
            skipped_groups: 0,
        }
    }

    /// Returns true if the group must be passed to [`Self::run`].
    pub(super) fn admit(&mut self, group: &Group) -> bool {
        if !rules::judge(group, self.coverage).is_empty() {
            return true;
        }
        if rules::uncovered_trades(group, self.coverage).next().is_none() {
            return false;
        }

        let is_admitted = self.precautions < PRECAUTIONS_MAX && self.needs_queries(group);
        if is_admitted {
            self.precautions += 1;
        } else {
            self.skipped_precautions += 1;
        }
        is_admitted
    }

    /// Returns each group with the items that remain after the checks.
    pub(super) async fn run(
        &mut self,
        mut groups: Vec<Group>,
        timing: &Timing,
    ) -> Result<Vec<(Group, Vec<Item>)>, ReconcileError> {
        reread::handling(self.request.records, &mut groups).await?;
        self.query(&mut groups).await?;

        if reread::orders(self.request.orders, &mut groups).await? {
            reread::handling(self.request.records, &mut groups).await?;
        }

        let mut judged = Vec::new();
        for group in groups {
            let mut items = rules::judge(&group, self.coverage);
            for item in &mut items {
                timing.review(item, &group, self.coverage);
            }

            let is_new = |item: &&Item| {
                item.kind != ItemKind::UnknownPayment && item.handling.is_none() && self.has_account(&item.gateway)
            };

            self.new_items += items.iter().filter(is_new).count();
            judged.push((group, items));
        }

        Ok(judged)
    }

    async fn query(&mut self, groups: &mut [Group]) -> Result<(), ReconcileError> {
        let mut groups: Vec<_> = groups.iter_mut().collect();
        groups.retain(|group| self.needs_queries(group));
        if self.new_items >= QUERIED_ITEMS_MAX {
            self.skipped_groups += groups.len();
            return Ok(());
        }

        for chunk in groups.chunks_mut(CONCURRENT_GROUPS) {
            join_all(chunk.iter_mut().map(|group| self.queries.update(group))).await;

            self.queried_groups += chunk.len() as u64;
            (self.request.progress)(Progress::Checks(self.queried_groups));
        }

        for group in groups {
            self.later_refunds.update(group).await?;
        }
        Ok(())
    }

    fn needs_queries(&self, group: &Group) -> bool {
        rules::gateways_to_query(group, self.coverage).any(|gateway| self.has_account(&gateway))
            || rules::uncovered_trades(group, self.coverage).any(|trade| self.has_account(&trade.gateway))
    }

    fn has_account(&self, gateway: &str) -> bool {
        self.request.accounts.iter().any(|account| account.gateway() == gateway)
    }

    /// Returns the gaps for queries that have failed or were skipped.
    pub(super) fn into_gaps(self) -> Vec<Gap> {
        let mut gaps = self.queries.into_gaps();

        if let count @ 1.. = self.skipped_precautions {
            let reason = both!(
                "paid orders with a further trade that these statements do not cover: {count}",
                "另有交易不在这些账单范围内的已付款订单：{count} 个",
            );
            gaps.push(Gap::new(GapKind::OutOfScope, reason));
        }
        if let count @ 1.. = self.skipped_groups {
            let reason = both!(
                "trades that were not queried, because at least {QUERIED_ITEMS_MAX} other rows need attention: {count}",
                "因已有至少 {QUERIED_ITEMS_MAX} 条记录需要处理而未查询的交易：{count} 笔",
            );
            gaps.push(Gap::new(GapKind::Doubt, reason));
        }
        gaps
    }
}
