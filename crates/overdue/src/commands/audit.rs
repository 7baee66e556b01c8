use std::time::Duration;

use comfy_table::{Cell, Table, presets};
use database::Purpose;
use store::Audit;

use crate::failure::Failure;
use crate::output::{print, print_json};
use crate::servers;
use crate::settings::{DatabaseSettings, HumanDuration};

/// Default delay that the audit allows for closing an order and for publishing a timeout.
pub(crate) const GRACE: Duration = Duration::from_secs(10);

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    database: DatabaseSettings,
    /// Delay that is allowed for closing an order and for publishing a timeout
    #[arg(long, default_value_t = HumanDuration(GRACE), value_name = "DURATION")]
    grace: HumanDuration,
    /// Output as JSON
    #[arg(long)]
    json: bool,
}

pub(crate) async fn run(args: &Args) -> Result<(), Failure> {
    servers::migrated_database(&args.database).await?;
    let client = servers::client(&args.database, 1, Purpose::Shop)?;
    servers::check_columns(&client).await?;
    let audit = store::audit(&client, args.grace.0).await?;
    if args.json {
        print_json(&audit)?;
    } else {
        print(table(&audit));
        if audit.is_stock_remote {
            print("The stock was not checked, because the shop stores it.");
        }
    }
    verdict(&audit)
}

/// Fails if a rule is broken.
pub(crate) fn verdict(audit: &Audit) -> Result<(), Failure> {
    match audit.checks.iter().filter(|check| check.violations > 0).count() {
        0 => Ok(()),
        1 => Err(Failure::negative("1 rule is broken".to_owned())),
        broken => Err(Failure::negative(format!("{broken} rules are broken"))),
    }
}

/// Formats the results as a table.
pub(crate) fn table(audit: &Audit) -> Table {
    let mut table = Table::new();
    table.load_preset(presets::UTF8_HORIZONTAL_ONLY).set_header(["rule", "broken by", "for example"]);
    for check in &audit.checks {
        let broken_by = if check.violations == 0 { "-".to_owned() } else { check.violations.to_string() };
        table.add_row([Cell::new(check.rule), Cell::new(broken_by), Cell::new(check.examples.join(" "))]);
    }
    table
}
