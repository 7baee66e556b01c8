//! `overdue prune`: deletes old settled orders once. The leader of the sweep does the same regularly.

use order::Deadline;
use runtime::servers;
use settings::failure::Failure;
use settings::{DatabaseSettings, RetentionSettings};
use store::orders::pruning::{PruneReport, Pruning};
use support::plural::{counted_as, plural};
use terminal::output::{escape, print, print_json};

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    database: DatabaseSettings,
    #[command(flatten)]
    retention: RetentionSettings,
    /// Only count the rows, and delete none
    #[arg(long)]
    dry_run: bool,
    /// Output as JSON
    #[arg(long)]
    json: bool,
}

pub(crate) async fn run(args: &Args) -> Result<(), Failure> {
    let missing = || Failure::settings("set --keep-orders (OVERDUE_KEEP_ORDERS), for example to 90days");
    let keep = args.retention.keep_orders.ok_or_else(missing)?;

    let client = servers::migrated_client(&args.database).await?;
    if !args.dry_run {
        servers::reject_watch(&client).await?;
    }

    let mut pruning = Pruning::begin(&client, keep.0, args.dry_run).await?;
    // Each call prunes one page of orders.
    while pruning.next_page(|| {}).await?.is_some() {}

    if args.json {
        return Ok(print_json(pruning.report())?);
    }

    let PruneReport {
        ended_before,
        rows,
        refused,
        refusal,
    } = pruning.report();
    let verb = if args.dry_run { "Would delete" } else { "Deleted" };
    let ended_before = Deadline::at(ended_before.truncate_to_second());
    print(format_args!(
        "{verb} these rows of orders that ended before {ended_before}:"
    ));

    for (table, count) in rows {
        print(format_args!("{count:>10} {table}"));
    }

    if !rows.contains_key("orders") {
        print("`orders` is a view, so the shop's own orders and items stay.");
    }
    if let Some(error) = refusal {
        print(format_args!(
            "{}, because the database rejects {} deletion: {}",
            counted_as(refused, "order stays", "orders stay"),
            plural(refused, "its", "their"),
            escape(error)
        ));
    }
    Ok(())
}
