//! `overdue reconcile`: compares the statements of `selection` with the orders of `sources`, and writes the report as
//! `text`, `json` or `csv`. It only reads.

mod progress;
mod selection;
mod sources;

use std::io::{self, BufWriter, ErrorKind, Write, stdout};

use reconcile::output::{csv, json, summary, text};
use reconcile::{Reconciliation, Report, Verdict};
use settings::failure::{Failure, Kind};
use settings::{DatabaseSettings, GatewaySettings, ShopSettings};
use terminal::export::{Format, FormatArgs};
use terminal::output::{print_to_stderr, show_status};
use time::OffsetDateTime;

use self::progress::ProgressLine;
use self::selection::Selection;
use self::sources::Sources;

const EXAMPLES: &str = "Examples (see docs/reconcile.md):
  overdue reconcile --shop-file shop.toml bill.csv
  overdue reconcile --shop-file shop.toml --since 30days";

#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    #[command(flatten)]
    selection: Selection,
    #[command(flatten)]
    format: FormatArgs,
    #[command(flatten)]
    database: DatabaseSettings,
    #[command(flatten)]
    shop: ShopSettings,
    #[command(flatten)]
    gateways: GatewaySettings,
}

pub(crate) async fn run(args: &Args) -> Result<(), Failure> {
    let sources = Sources::open(&args.database, &args.shop, &args.gateways).await?;
    let mut report = compare(&args.selection, &sources).await?;
    let format = args.format.selected();

    // A reader may close the pipe early, as `| head` does. The verdict still decides the exit code.
    if let Err(error) = write_report(&mut report, &sources, format)
        && error.kind() != ErrorKind::BrokenPipe
    {
        return Err(Failure::other(format!("cannot write the whole report: {error}")));
    }

    if format == Format::Csv {
        print_to_stderr(&sources.description);
        summary::coverage(&report).iter().for_each(print_to_stderr);
        summary::gaps(&report).iter().for_each(print_to_stderr);
    }
    if format != Format::Text {
        print_to_stderr(summary::verdict(&report));
    }

    match report.verdict() {
        Verdict::Agrees | Verdict::NotVerified => Ok(()),
        Verdict::Incomplete => Err(Failure::silent(Kind::Unfinished)),
        Verdict::Differs => Err(Failure::silent(Kind::Negative)),
    }
}

async fn compare(selection: &Selection, sources: &Sources) -> Result<Report, Failure> {
    let now = OffsetDateTime::now_utc();
    let schedules: Vec<_> = sources
        .accounts
        .iter()
        .filter_map(|account| account.schedule())
        .collect();
    let line = ProgressLine::new();

    let reconciliation = Reconciliation {
        statements: selection.statements(&schedules, &sources.known_accounts, now)?,
        accounts: &sources.accounts,
        orders: &*sources.orders,
        records: sources.records.as_deref(),
        order_age_max: None,
        now,
        progress: &|progress| line.show(progress),
    };
    let report = reconciliation.run().await;

    show_status("");
    Ok(report?)
}

fn write_report(report: &mut Report, sources: &Sources, format: Format) -> io::Result<()> {
    let mut output = BufWriter::new(stdout());

    match format {
        Format::Text => text::write(&mut output, report, &sources.description)?,
        Format::Json => json::write(&mut output, report, sources.records.is_some())?,
        Format::Csv => csv::write(&mut output, &mut report.items)?,
    }

    output.flush()
}
