//! `overdue watch`: what Overdue would have done while it watched, and the commands that start and end a watch.

pub(crate) mod go_live;
mod start;
pub(crate) mod text;

use crate::diagnosis::Scope;
use crate::failure::Failure;
use crate::output::{print, print_json};
use crate::settings::{DatabaseSettings, HumanDuration, positive};
use crate::watch_report::{Extent, ORDERS_LISTED};
use crate::{servers, watch_report};

#[derive(Debug, clap::Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct Args {
    #[command(subcommand)]
    action: Option<Action>,
    #[command(flatten)]
    scope: Scope,
    /// Compare only the orders of this recent period, for example since you fixed a problem; default: all
    #[arg(long, value_parser = positive, value_name = "DURATION")]
    since: Option<HumanDuration>,
    /// Maximum number of orders to list per difference
    #[arg(long, default_value_t = ORDERS_LISTED, value_name = "COUNT")]
    limit: u32,
    /// Report an earlier watch; the first has the number 1
    #[arg(long)]
    number: Option<i32>,
    /// Output as JSON
    #[arg(long)]
    json: bool,
}

#[derive(Debug, clap::Subcommand)]
enum Action {
    /// Make all processes only watch, now and after restarts, until `overdue go-live`
    Start {
        #[command(flatten)]
        database: DatabaseSettings,
    },
}

pub(crate) async fn run(args: &Args) -> Result<(), Failure> {
    if let Some(Action::Start { database }) = &args.action {
        return start::run(database).await;
    }

    servers::migrated_database(&args.scope.database).await?;
    let extent = Extent {
        number: args.number,
        within: args.since.map(|since| since.0),
        orders_max: args.limit,
    };
    let Some(report) = watch_report::make(&args.scope, extent).await? else {
        return Err(Failure::negative(match args.number {
            Some(number) => format!("there is no watch {number}: `overdue watch` shows the latest one"),
            None => "Overdue has never watched on this database: run `overdue watch start`".to_owned(),
        }));
    };

    if args.json {
        print_json(&report)?;
    } else {
        text::lines(&report).iter().for_each(print);
    }

    match report.blockers.len() {
        0 => Ok(()),
        1 => Err(Failure::negative("1 finding blocks going live")),
        count => Err(Failure::negative(format!("{count} findings block going live"))),
    }
}
