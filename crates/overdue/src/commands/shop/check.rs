//! `overdue shop check`: tests a shop file against its database, its hooks and its gateways, and changes nothing.

use std::path::Path;

use connector::{Connector, PlannedStatement, Profile, Report, SampleDetail, Severity, Trial};
use doctor::gateway_checks::{Accounts, find_unrecorded_payments, verify_paid_orders};
use order::{Deadline, OrderId};
use runtime::gateways::gateways;
use runtime::order_location::check_amounts;
use settings::failure::Failure;
use settings::{GatewaySettings, ShopHookSettings};
use shop_types::ShopOrder;
use support::finding::{Evidence, Finding};
use support::plural::counted;
use terminal::evidence_text;
use terminal::output::{escape, print};

use super::row_table::row_table;
use super::status_table::status_table;

pub(super) async fn run(
    shop: &dyn Connector,
    file: &Path,
    ids: &[OrderId],
    hook: &ShopHookSettings,
    settings: &GatewaySettings,
) -> Result<(), Failure> {
    let gateways = gateways(settings)?;
    check_amounts(Some(shop), &gateways)?;
    let hooks = hook.hooks(shop.profile())?;
    let report = shop.check(ids, &gateways.names()).await?;

    let profile = shop.profile();
    print(format_args!("{} at {}", escape(&report.server), profile.address));
    for (ids, order) in &report.hook_orders {
        print_order(&report, ids, order, "would be closed by the hook.");
        print_queries(order, &profile.unqueried_gateways);
    }
    for trial in &report.trials {
        print_trial(&report, trial, &profile.unqueried_gateways);
    }
    print_plan(&report.plan);
    print_notes(&report, profile);

    let mut evidence = report.evidence();
    evidence.merge(hooks.ping().await);

    let (accounts, credentials) = Accounts::probe(&gateways).await;
    evidence.merge(credentials);

    // The report has a time only if the file's queries have run.
    if report.now.is_some() {
        let command = format!("overdue shop check {}", file.display());
        evidence.merge(verify_paid_orders(shop, &accounts, &command).await?);
        evidence.merge(examine_statuses(shop, &accounts).await);
    }
    evidence_text::lines(&evidence).iter().for_each(print);

    match evidence.failed.len() {
        0 => {
            print("\nNo test failed. Verify the remaining points before you go live.");
            Ok(())
        }
        count => Err(Failure::negative(format!(
            "the check found {}",
            counted(count, "problem")
        ))),
    }
}

/// Prints the classes of recent orders, and returns the evidence about them.
async fn examine_statuses(shop: &dyn Connector, accounts: &Accounts) -> Evidence {
    let sample = match shop.sample(SampleDetail::Full).await {
        Ok(sample) => sample,
        Err(error) => return dry_run::unreadable_sample(&error),
    };

    if !sample.orders.is_empty() {
        print(format_args!(
            "\nThe file classifies the newest orders as follows:\n{}",
            status_table(&sample, shop.profile())
        ));
    }

    let mut evidence = dry_run::examine_sample(&sample, shop.profile());
    evidence.merge(find_unrecorded_payments(&sample, shop.profile(), accounts).await);
    evidence
}

/// Prints a trial: the rows that a close or a payment changed in a transaction that was rolled back. `unqueried` names
/// the gateways that are not queried before a close.
fn print_trial(report: &Report, trial: &Trial, unqueried: &[String]) {
    if trial.is_payment {
        print_order(report, &trial.ids, &trial.order, "is recorded as paid as follows:");
    } else {
        print_order(report, &trial.ids, &trial.order, "closes as follows:");
        print_queries(&trial.order, unqueried);
    }

    print(row_table(&trial.changes));
    if !report.has_incomplete_rollback {
        print("Nothing was changed: the transaction was rolled back.");
    }
}

/// Prints a sentence with the times and amount of an order, or of the orders of one trade.
fn print_order(report: &Report, ids: &[OrderId], order: &ShopOrder, ending: &str) {
    let ids: Vec<String> = ids.iter().map(|id| escape(id.as_str())).collect();
    let is_due = report.now.is_some_and(|now| order.deadline.is_past(now));

    let mut facts = vec![format!("created {}", Deadline::at(order.times().created_at))];
    facts.push(match order.deadline {
        deadline if deadline.is_never() => "without a deadline".to_owned(),
        deadline if is_due => format!("due since {deadline}"),
        deadline => format!("not due before {deadline}"),
    });
    if order.amount.is_known() {
        facts.push(order.amount.readable());
    }

    print(format_args!(
        "\nOrder {}, {}, {ending}",
        ids.join(" and "),
        facts.join(", ")
    ));
}

/// Prints the trades that are queried before an order closes.
fn print_queries(order: &ShopOrder, unqueried: &[String]) {
    for trade in order.trades().filter(|trade| !unqueried.contains(&trade.gateway)) {
        let trade_no = escape(&trade.trade_no);
        let gateway = escape(&trade.gateway);
        print(format_args!(
            "   (first, {gateway} is queried for the payment {trade_no})"
        ));
    }
}

/// Prints which statements are batched.
fn print_plan(plan: &[PlannedStatement]) {
    if plan.is_empty() {
        return;
    }

    print("\nWhen several orders close together:");
    for statement in plan {
        let PlannedStatement { line, key, .. } = statement;
        let mode = match &statement.unbatched_because {
            Some(reason) => format!("order by order: {}", escape(reason)),
            None => "batched".to_owned(),
        };
        print(format_args!("   line {line:<4} {key:<12} {mode}"));
    }
    print("");
}

fn print_notes(report: &Report, profile: &Profile) {
    for (severity, Finding { problem, advice, .. }) in &report.findings {
        if *severity == Severity::Note {
            print(format_args!("- note: {}\n  -> {advice}", escape(problem)));
        }
    }

    if !profile.records_payments && profile.payment_service.is_none() && profile.payment_hook.is_none() {
        print("- note: the file has no [payment], so payments that the shop misses will need attention");
        print(match profile.close_hook {
            Some(_) => "  -> let the hook record them too, and add the section with its URL (docs/reference/hooks.md)",
            None => "  -> add the section; `overdue shop compare --payment FILE` shows how the shop records a payment",
        });
    }

    if let Some(advice) = &profile.own_timeout {
        print("- note: when you go live, stop the shop's own timeout, because it does not query the gateway");
        print(format_args!("  -> {}", escape(advice)));
    }
}
