//! The steps of a reconciliation: read the `statements`, add the `listing` of the orders, and `join` them into groups
//! that share trades. The `rules` judge each group, and a group that seems to differ gets `checks` against the current
//! state of gateway and shop.

mod candidates;
mod checks;
mod copies;
mod coverage;
mod file_accounts;
mod group;
mod join;
mod ledger;
mod listing;
mod request;
mod rules;
mod statements;
#[cfg(test)]
mod tests;
mod timing;
mod uncompared;

use support::boxed;

use self::checks::Checks;
use self::coverage::Coverage;
pub use self::file_accounts::FileAccounts;
use self::group::Group;
use self::join::Join;
pub use self::request::{Progress, Reconciliation, Statements};
use self::timing::Timing;
use self::uncompared::Uncompared;
use crate::error::ReconcileError;
use crate::inputs::Handling;
use crate::report::{Item, ItemKind, Report};

/// Number of groups whose orders and records are read again together.
const BATCH_GROUPS: usize = 500;

impl Reconciliation<'_> {
    /// Compares the statements with the orders, and changes nothing.
    #[boxed]
    pub async fn run(&self) -> Result<Report, ReconcileError> {
        let mut join = Join::new(self.may_have_copies());
        let mut report = Report::default();

        let coverage = statements::read(self, &mut join, &mut report.gaps).await?;
        report.periods = coverage.periods();
        let Some(span) = coverage.span() else {
            return Ok(report);
        };

        join.end_rows();
        listing::add_orders(self, &coverage, span, &mut join, &mut report.gaps).await?;
        listing::add_refunds(self, span, &mut join).await?;
        join.end_orders();

        self.judge_groups(&mut join, &coverage, &mut report).await?;
        Ok(report)
    }

    async fn judge_groups(
        &self,
        join: &mut Join,
        coverage: &Coverage,
        report: &mut Report,
    ) -> Result<(), ReconcileError> {
        let mut checks = Checks::new(self, coverage);
        let mut uncompared = Uncompared::default();
        let mut timing = Timing::default();
        let mut suspects = Vec::new();

        while let Some(group) = join.next_group()? {
            group.add_to(&mut report.totals);
            uncompared.count(&group, coverage);
            timing.observe(&group);

            if checks.admit(&group) {
                suspects.push(group);
            }
            if suspects.len() == BATCH_GROUPS {
                let judged = checks.run(std::mem::take(&mut suspects), &timing).await?;
                add_items(judged, join, report)?;
            }

            // The daily run shares its threads with the other loops.
            tokio::task::consume_budget().await;
        }
        add_items(checks.run(suspects, &timing).await?, join, report)?;

        report.gaps.extend(timing.gap());
        report.gaps.extend(checks.into_gaps());
        uncompared.add_to(report);
        Ok(())
    }
}

/// Adds the items that remain after the checks.
fn add_items(judged: Vec<(Group, Vec<Item>)>, join: &mut Join, report: &mut Report) -> Result<(), ReconcileError> {
    for (group, items) in judged {
        for mut item in items {
            if item.handling == Some(Handling::Resolved) {
                report.resolved += 1;
                continue;
            }

            if item.kind == ItemKind::UnknownPayment {
                item.candidates = candidates::find(&item, group.order_hints(&item), join)?;
            }
            report.items.push(&item)?;
        }
    }

    Ok(())
}
