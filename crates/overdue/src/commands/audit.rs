//! `overdue audit`: prints each consistency rule of `store::check::audit` with the number of its violations, and the
//! balance of the payments.

use order::Money;
use runtime::servers;
use settings::failure::Failure;
use settings::{DatabaseSettings, HumanDuration};
use store::check::{AUDIT_GRACE, Balance, BalancePeriod, Check};
use store::reconciliation::StatementCoverage;
use support::plural::counted_as;
use terminal::output::{escape, print, print_json, table, timestamp};

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    database: DatabaseSettings,
    /// Delay that is allowed for closing an order and for publishing a timeout
    #[arg(long, default_value_t = HumanDuration(AUDIT_GRACE), value_name = "DURATION")]
    grace: HumanDuration,
    /// Output as JSON
    #[arg(long)]
    json: bool,
}

pub(crate) async fn run(args: &Args) -> Result<(), Failure> {
    let client = servers::migrated_client(&args.database).await?;
    servers::check_columns(&client).await?;
    let audit = store::check::audit(&client, args.grace.0).await?;

    if args.json {
        print_json(&audit)?;
    } else {
        let header = ["rule", "broken by", "for example"];
        print(table(&header, audit.checks.iter().map(check_row)));

        print_balances(&audit.balances, &audit.balance_period);
        audit.statements.iter().for_each(print_coverage);
        if audit.is_stock_remote {
            print("The stock was not checked, because the shop stores it.");
        }
    }

    match audit.checks.iter().filter(|check| check.violations > 0).count() {
        0 => Ok(()),
        broken => Err(Failure::negative(format!(
            "{} broken",
            counted_as(broken, "rule is", "rules are")
        ))),
    }
}

fn check_row(check: &Check) -> [String; 3] {
    let broken_by = if check.violations == 0 {
        "-".to_owned()
    } else {
        check.violations.to_string()
    };
    [check.rule.to_owned(), broken_by, check.examples.join(" ")]
}

fn print_balances(balances: &[Balance], period: &BalancePeriod) {
    if balances.is_empty() && !period.is_pruned {
        return;
    }

    let (since, until) = (timestamp(period.since), timestamp(period.until));
    if balances.is_empty() {
        print(format_args!("\nNo payments from {since} until {until}."));
    } else {
        print(format_args!("\nPayments from {since} until {until}:"));
        print(table(&BALANCE_HEADER, balances.iter().map(balance_row)));
    }

    if period.is_pruned {
        print("Earlier payments are not counted, because old orders were pruned.");
    }
    if period.older_payments > 0 {
        print(format_args!(
            "`overdue payments list --until {since}` shows the {} still stored.",
            period.older_payments
        ));
    }
    if let Some(live_since) = period.live_since.filter(|live_since| period.since < *live_since) {
        print(format_args!(
            "Overdue went live at {}, and may not have seen all payments before that.",
            timestamp(live_since)
        ));
    }
}

fn print_coverage(coverage: &StatementCoverage) {
    let gateway = escape(&coverage.gateway);

    if let Some(agreement) = coverage.agreement() {
        print(format_args!("Verified: {}.", escape(&agreement)));
    }
    if let Some(reason) = &coverage.not_verified {
        print(format_args!(
            "Not verified against the statements of {gateway}: {}.",
            escape(reason)
        ));
    }
    if coverage.unknown_payments > 0 {
        print(format_args!(
            "Unknown payments at {gateway}: {}; see `overdue payments unknown`.",
            coverage.unknown_payments
        ));
    }
}

const BALANCE_HEADER: [&str; 9] = [
    "gateway",
    "received",
    "applied to orders",
    "refunded",
    "being refunded",
    "left to the shop",
    "waiting for an operator",
    "being decided",
    "remainder",
];

fn balance_row(balance: &Balance) -> [String; 9] {
    let amount = |minor| match balance.currency.clone() {
        Some(currency) => Money { minor, currency }.readable(),
        None => "unknown".to_owned(),
    };

    [
        balance.gateway.clone(),
        amount(balance.received_minor),
        amount(balance.applied_minor),
        amount(balance.refunded_minor),
        amount(balance.refunding_minor),
        amount(balance.left_to_shop_minor),
        amount(balance.operator_minor),
        amount(balance.deciding_minor),
        amount(balance.remainder_minor),
    ]
}
