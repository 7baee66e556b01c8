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
use support::language::Language;
use terminal::export::{Format, FormatArgs};
use terminal::output::{escape, print_to_stderr, show_status};
use time::OffsetDateTime;

use self::progress::ProgressLine;
use self::selection::Selection;
use self::sources::Sources;

const EXAMPLES: &str = "Examples (see docs/reference/reconciliation.md):
  overdue reconcile --shop-file shop.toml bill.csv
  overdue reconcile --shop-file shop.toml --since 30days --language zh";

#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    #[command(flatten)]
    selection: Selection,
    #[command(flatten)]
    format: FormatArgs,
    /// Language of the text: en or zh; default: that of the locale (LANG). JSON and CSV are always in English
    #[arg(long, value_parser = parse_language, value_name = "LANGUAGE")]
    language: Option<Language>,
    #[command(flatten)]
    database: DatabaseSettings,
    #[command(flatten)]
    shop: ShopSettings,
    #[command(flatten)]
    gateways: GatewaySettings,
}

pub(crate) async fn run(args: &Args) -> Result<(), Failure> {
    let format = args.format.selected();
    let language = args.language.unwrap_or_else(|| match format {
        Format::Text => Language::of_locale(|name| std::env::var(name).ok()),
        Format::Json | Format::Csv => Language::English,
    });

    let sources = Sources::open(&args.database, &args.shop, &args.gateways).await?;
    let mut report = compare(&args.selection, &sources, language).await?;

    // A reader may close the pipe early, as `| head` does. The verdict still decides the exit code.
    if let Err(error) = write_report(&mut report, &sources, format, language)
        && error.kind() != ErrorKind::BrokenPipe
    {
        return Err(Failure::other(format!("cannot write the whole report: {error}")));
    }

    if format == Format::Csv {
        print_to_stderr(sources.description.get(language));
        summary::coverage(&report, language).iter().for_each(print_to_stderr);
        summary::gaps(&report, language).iter().for_each(print_to_stderr);
    }
    if format != Format::Text {
        print_to_stderr(summary::verdict(&report, language));
    }

    match report.verdict() {
        Verdict::Agrees | Verdict::NotVerified => Ok(()),
        Verdict::Incomplete => Err(Failure::silent(Kind::Unfinished)),
        Verdict::Differs => Err(Failure::silent(Kind::Negative)),
    }
}

/// Accepts a code in any case, with or without a region, such as `zh-CN`.
fn parse_language(text: &str) -> Result<Language, &'static str> {
    let code = text.split(['-', '_']).next().unwrap_or_default();

    Language::parse(&code.to_lowercase()).ok_or("expected en or zh")
}

async fn compare(selection: &Selection, sources: &Sources, language: Language) -> Result<Report, Failure> {
    let now = OffsetDateTime::now_utc();
    let schedules: Vec<_> = sources
        .accounts
        .iter()
        .filter_map(|account| account.schedule())
        .collect();
    let line = ProgressLine::new(language);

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
    report.map_err(|error| match error.file_problem() {
        Some(problem) => Failure::settings(escape(problem.get(language))),
        None => error.into(),
    })
}

fn write_report(report: &mut Report, sources: &Sources, format: Format, language: Language) -> io::Result<()> {
    let mut output = BufWriter::new(stdout());

    match format {
        Format::Text => text::write(&mut output, report, sources.description.get(language), language)?,
        Format::Json => json::write(&mut output, report, sources.records.is_some())?,
        Format::Csv => csv::write(&mut output, &mut report.items)?,
    }

    output.flush()
}
