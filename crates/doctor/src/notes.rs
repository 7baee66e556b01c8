//! Facts about a deployment that are not problems, but that its operator should know.

use store::{LatePaymentRule, Mode};
use support::finding::{Code, Finding};

use crate::deployment::Deployment;

/// Number of settled orders from which a note suggests setting `OVERDUE_KEEP_ORDERS`.
const MANY_ORDERS: i64 = 1_000_000;

/// Returns the notes about a database. Errors are ignored, because `postgresql.rs` reports them as findings.
pub(crate) async fn of_deployment(deployment: &Deployment<'_>) -> Vec<Finding> {
    let client = &deployment.client;
    let mut notes = Vec::new();

    if Mode::of(client).await == Ok(Mode::Watching) {
        notes.push(Finding::new(
            Code::DryRun,
            "deployment",
            "is in a dry run, and closes no order",
            "see `overdue watch`",
        ));
    }

    if let Ok((registered, _)) = LatePaymentRule::registered(client).await
        && registered != deployment.late_payments
    {
        let describe = deployment.describe_rule;
        let problem = format!(
            "follow {}, not {}",
            describe(registered),
            describe(deployment.late_payments)
        );
        let advice = "a process with these settings starts only if no other runs, and then changes the rule";
        notes.push(Finding::new(
            Code::LatePaymentRuleDiffers,
            "late payments",
            problem,
            advice,
        ));
    }

    if !deployment.has_retention && store::keeps_settled_orders(client, MANY_ORDERS).await == Ok(true) {
        let advice =
            "set OVERDUE_KEEP_ORDERS for the sweep; `overdue prune --dry-run --keep-orders 90days` counts first";
        notes.push(Finding::new(
            Code::RetentionMissing,
            "orders",
            "a million or more are settled, and are kept for ever",
            advice,
        ));
    }

    notes
}
