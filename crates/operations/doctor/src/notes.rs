//! Facts about a deployment that are not problems, but that its operator should know.

use store::mode::Mode;
use store::money::{EarlySchedule, LatePaymentRule};
use support::finding::{Code, Finding};

use crate::backlog;
use crate::deployment::Deployment;

/// Number of settled orders from which a note suggests setting `OVERDUE_KEEP_ORDERS`.
const MANY_ORDERS: i64 = 1_000_000;

/// Returns the notes about a database. Errors are ignored, because `postgresql.rs` reports them as findings.
pub(crate) async fn of_deployment(deployment: &Deployment<'_>) -> Vec<Finding> {
    let client = &deployment.client;
    let mut notes = Vec::new();

    let is_dry_run = Mode::of(client).await == Ok(Mode::Watching);
    if is_dry_run {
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

    // A dry run deletes no orders, and each of its reports would repeat the count.
    if !is_dry_run
        && !deployment.has_retention
        && store::orders::pruning::keeps_settled_orders(client, MANY_ORDERS).await == Ok(true)
    {
        let advice =
            "set OVERDUE_KEEP_ORDERS for the sweep; `overdue prune --dry-run --keep-orders 90days` counts first";
        notes.push(Finding::new(
            Code::RetentionMissing,
            "orders",
            "a million or more are settled, and are kept for ever",
            advice,
        ));
    }

    notes.extend(backlog::note(client).await.unwrap_or_default());
    notes.extend(early_queries(deployment).await);
    notes
}

/// Returns a note if lost notifications go unnoticed until the deadline, unless the operator has chosen that.
async fn early_queries(deployment: &Deployment<'_>) -> Option<Finding> {
    let gateways = store::money::gateways::registered_gateways(&deployment.client)
        .await
        .ok()?;
    let assumes_trades = gateways.iter().any(|gateway| gateway.is_default) && !deployment.orders.location.is_remote();

    let (code, problem, advice) = match EarlySchedule::registered(&deployment.client).await.ok()? {
        None => (
            Code::EarlyQueriesUndecided,
            "are off since an upgrade, so a paid order whose notification is lost stays pending until its deadline",
            "make sure that your payment callback accepts an order that is paid already (docs/reference/contract.md), \
             then start the workers with OVERDUE_EARLY_QUERIES=on; `off` removes this note",
        ),
        Some(schedule) if schedule != EarlySchedule::Off && assumes_trades => (
            Code::EarlyQueriesIncomplete,
            "skip orders that have no row in `payments`, and are only assumed to be paid at the default gateway",
            "record each attempt with `overdue_begin_payment` (docs/reference/payments.md)",
        ),
        Some(_) => return None,
    };
    Some(Finding::new(code, "early queries", problem, advice))
}
