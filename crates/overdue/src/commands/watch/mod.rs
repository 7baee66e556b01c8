//! `overdue watch`: what Overdue would have done while it watched.

pub(crate) mod text;

use crate::doctor::Scope;
use crate::failure::Failure;
use crate::output::{print, print_json};
use crate::settings::{HumanDuration, positive};
use crate::watch_report::ORDERS_LISTED;
use crate::{servers, watch_report};

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    scope: Scope,
    /// Compare only the orders of this time up to now, for example since you have corrected a fault; default: all
    #[arg(long, value_parser = positive, value_name = "DURATION")]
    since: Option<HumanDuration>,
    /// Maximum number of orders to list per difference
    #[arg(long, default_value_t = ORDERS_LISTED, value_name = "COUNT")]
    limit: u32,
    /// Output as JSON
    #[arg(long)]
    json: bool,
}

pub(crate) async fn run(args: &Args) -> Result<(), Failure> {
    servers::migrated_database(&args.scope.database).await?;
    let Some(report) = watch_report::make(&args.scope, args.since.map(|since| since.0), args.limit).await? else {
        let advice = "Overdue has never watched on this database: start its processes with OVERDUE_WATCH=true";
        return Err(Failure::negative(advice));
    };
    if args.json {
        print_json(&report)?;
    } else {
        text::lines(&report).iter().for_each(print);
    }
    match report.obstacles.len() {
        0 => Ok(()),
        1 => Err(Failure::negative("1 finding speaks against switching over")),
        count => Err(Failure::negative(format!("{count} findings speak against switching over"))),
    }
}
