//! `overdue watch`: the report of a dry run, and the commands that start and end one.

pub(crate) mod go_live;
mod start;

use dry_run::text;
use runtime::diagnosis::Scope;
use runtime::servers;
use runtime::watch_report::{self, Extent, ORDERS_LISTED};
use settings::failure::Failure;
use settings::{DatabaseSettings, HumanDuration, positive};
use support::plural::counted_as;
use terminal::output::{print, print_json};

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
    /// Report an earlier dry run; the first has the number 1
    #[arg(long)]
    number: Option<i32>,
    /// Output as JSON
    #[arg(long)]
    json: bool,
}

#[derive(Debug, clap::Subcommand)]
enum Action {
    /// Start a dry run for all processes. It lasts, also across restarts, until `overdue go-live`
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
            Some(number) => format!("there is no dry run {number}: `overdue watch` shows the latest one"),
            None => "this database has had no dry run: run `overdue watch start`".to_owned(),
        }));
    };

    if args.json {
        print_json(&report)?;
    } else {
        text::lines(&report).iter().for_each(print);
    }

    match report.blockers.len() {
        0 => Ok(()),
        count => Err(Failure::negative(format!(
            "{} going live",
            counted_as(count, "finding blocks", "findings block")
        ))),
    }
}
