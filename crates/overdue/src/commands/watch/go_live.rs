//! `overdue go-live`: shows the blockers and the consequences, and ends the dry run.

use std::io::{IsTerminal as _, stdin, stdout};

use database::Client;
use dry_run::text;
use runtime::diagnosis::Scope;
use runtime::order_location::OrderLocation;
use runtime::servers;
use runtime::watch_report::{self, Extent};
use settings::failure::Failure;
use settings::{HumanDuration, positive};
use store::mode::Mode;
use store::monitoring::Processes;
use support::finding::{Code, Finding};
use terminal::evidence_text;
use terminal::output::print;

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Consider only the orders of this recent period, for example since you fixed a problem; default: all
    #[arg(long, value_parser = positive, value_name = "DURATION")]
    since: Option<HumanDuration>,
    /// Go live despite blockers
    #[arg(long)]
    force: bool,
    /// Confirm that paid orders have no payment at their gateway, after you have checked them. Neither --force nor
    /// --yes confirms that
    #[arg(long)]
    accept_missing_payments: bool,
    /// Do not ask for the final confirmation in a terminal
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    scope: Scope,
}

pub(crate) async fn run(args: &Args) -> Result<(), Failure> {
    let client = servers::migrated_client(&args.scope.database).await?;
    let extent = Extent {
        within: args.since.map(|since| since.0),
        ..Extent::default()
    };

    let report = watch_report::make(&args.scope, extent).await?;
    let Some(mut report) = report.filter(|report| report.period.mode() == Mode::Watching) else {
        print("Overdue is live already. `overdue watch start` starts a dry run.");
        return Ok(());
    };

    // Unlike the report, this fails without the key of a hook, whose pings must not be skipped here.
    let orders = OrderLocation::of(&args.scope.shop)?;

    report.blockers.extend(processes_with_watch_flag(&client).await?);
    print(text::decision(&report).join("\n").trim_start());

    if !report.blockers.is_empty() && !args.force {
        let mut advice = "the dry run continues: fix the findings above, or accept them with --force".to_owned();
        if dry_run::has_order_blockers(&report.comparison, &report.paid_orders) {
            advice = format!("{advice}\n{}", since_advice(&client, &orders).await);
        }
        return Err(Failure::negative(advice));
    }
    if !args.accept_missing_payments {
        confirm_missing_payments(&report.missing_payments)?;
    }
    // Scripts need no final confirmation.
    if !args.yes && is_interactive() && !is_confirmed("Go live?") {
        return Err(Failure::negative("the dry run continues"));
    }

    store::mode::set_mode(&client, Mode::Closing).await?;
    print("\nOverdue is live. Running processes follow within seconds. To go back, run `overdue watch start`.");
    Ok(())
}

/// Reports the running processes that have `--watch`. They would exit instead of going live, and would start another
/// watch if they restarted alone.
async fn processes_with_watch_flag(client: &Client) -> Result<Vec<Finding>, Failure> {
    let mut findings = Vec::new();

    for process in Processes::new(client.clone()).all().await? {
        if !process.is_silent() && !process.heartbeat.follows_mode {
            findings.push(Finding::new(
                Code::DryRunFlagSet,
                format!("process {} on {}", process.heartbeat.pid, process.heartbeat.host),
                "has --watch (OVERDUE_WATCH), so it would exit instead of closing orders",
                "run `overdue watch start`, then restart the process without that setting",
            ));
        }
    }

    Ok(findings)
}

/// Explains how to leave out the orders that block, with a value for `--since` if there is one that does so.
async fn since_advice(client: &Client, orders: &OrderLocation) -> String {
    let action = match dry_run::period_without_order_blockers(client, orders.tables()).await {
        Ok(Some(period)) => format!(
            "leave them out with `overdue go-live --since {}`",
            HumanDuration(period)
        ),
        // The value is optional, so an error of the search does not change the command's result.
        Ok(None) | Err(_) => "wait until newer orders come due, then leave out the older ones with --since".to_owned(),
    };

    format!("Orders from before a fix still count. If you have fixed the cause, {action}")
}

/// Fails if paid orders lack their payment, unless the operator accepts that in a terminal.
fn confirm_missing_payments(findings: &[Finding]) -> Result<(), Failure> {
    if findings.is_empty() {
        return Ok(());
    }

    print(evidence_text::items(findings).join("\n"));
    if is_interactive() && is_confirmed("Were these orders paid outside the gateways, and not at another account?") {
        return Ok(());
    }

    Err(Failure::negative(
        "the dry run continues, because paid orders have no payment at their gateway, probably because of another \
         merchant account. If you have checked that they were paid in another way, add --accept-missing-payments",
    ))
}

fn is_interactive() -> bool {
    stdin().is_terminal() && stdout().is_terminal()
}

fn is_confirmed(question: &str) -> bool {
    print(format_args!("\n{question} [y/N]"));

    let mut reply = String::new();
    stdin().read_line(&mut reply).is_ok() && matches!(reply.trim().to_lowercase().as_str(), "y" | "yes")
}
