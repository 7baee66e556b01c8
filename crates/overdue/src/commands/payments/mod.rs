//! `overdue payments`: lists the received payments with their outcomes, in one of the formats of `writer`.
//! `unknown` has the commands for payments without an order.

mod unknown;
mod writer;

use std::io::{self, BufWriter, ErrorKind, stdout};

use clap::Subcommand;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use database::Client;
use runtime::servers;
use settings::failure::Failure;
use settings::{DatabaseSettings, check_period, point_in_time};
use store::StoreError;
use store::check::AUDIT_GRACE;
use store::money::{CurrentOutcome, PaymentFilter, PaymentListSummary};
use support::plural::counted;
use terminal::export::{Format, FormatArgs};
use terminal::output::{print, print_to_stderr, timestamp};
use time::OffsetDateTime;

use self::writer::PaymentWriter;

#[derive(Debug, Subcommand)]
pub(crate) enum Args {
    /// List all payments with their outcomes, oldest first. Times are in UTC
    List(ListArgs),
    /// List the payments for which the daily reconciliation has found no order
    Unknown(unknown::UnknownArgs),
    /// Assign an unknown payment to an order. This lists it in `overdue attention`, and refunds nothing
    Assign(Box<unknown::AssignArgs>),
    /// Dismiss the unknown payments of a day, because they do not belong to this shop
    Dismiss(unknown::DismissArgs),
}

#[derive(Debug, clap::Args)]
pub(crate) struct ListArgs {
    #[command(flatten)]
    database: DatabaseSettings,
    /// Outcomes to list, separated by commas; default: all
    #[arg(long, value_delimiter = ',', value_parser = outcome_parser())]
    outcome: Vec<CurrentOutcome>,
    /// List payments from this time on: 2026-11-01, '2026-11-01 08:30+08:00', or a duration before now such as 7days.
    /// Without an offset, the time zone is UTC
    #[arg(long, value_parser = point_in_time, value_name = "TIME")]
    since: Option<OffsetDateTime>,
    /// List payments before this time. A date means the start of that day, so November ends with 2026-12-01
    #[arg(long, value_parser = point_in_time, value_name = "TIME")]
    until: Option<OffsetDateTime>,
    #[command(flatten)]
    format: FormatArgs,
}

/// Reason why a list is incomplete.
#[derive(Debug, thiserror::Error)]
enum ListError {
    #[error(transparent)]
    Read(#[from] StoreError),
    #[error(transparent)]
    Write(#[from] io::Error),
}

pub(crate) async fn run(args: Args) -> Result<(), Failure> {
    match args {
        Args::List(args) => list(args).await,
        Args::Unknown(args) => unknown::list(args).await,
        Args::Assign(args) => unknown::assign(&args).await,
        Args::Dismiss(args) => unknown::dismiss(args).await,
    }
}

async fn list(args: ListArgs) -> Result<(), Failure> {
    let filter = args.filter()?;
    let client = servers::migrated_client(&args.database).await?;
    servers::check_columns(&client).await?;

    let summary = match write_list(&client, &filter, args.format.selected()).await {
        Ok(summary) => summary,
        // The reader needs no more rows, as with `| head`.
        Err(ListError::Write(error)) if error.kind() == ErrorKind::BrokenPipe => return Ok(()),
        Err(ListError::Write(error)) => return Err(Failure::other(format!("the list is incomplete: {error}"))),
        Err(ListError::Read(error)) => return Err(Failure::from(error).with_advice("The list is incomplete.")),
    };

    if args.format.selected() == Format::Text {
        print(footer(summary.payments, &filter));
    }
    if let Some(cutoff) = summary.incomplete_before.map(timestamp) {
        print_to_stderr(format_args!(
            "warning: payments before {cutoff} may be missing, because old orders were pruned; \
             `--since {cutoff}` selects the period of the audit's balance"
        ));
    }

    Ok(())
}

impl ListArgs {
    fn filter(&self) -> Result<PaymentFilter, Failure> {
        check_period(self.since, self.until)?;

        Ok(PaymentFilter {
            outcomes: self.outcome.clone(),
            since: self.since,
            until: self.until,
        })
    }
}

fn outcome_parser() -> impl TypedValueParser<Value = CurrentOutcome> {
    let codes = CurrentOutcome::ALL.iter().map(|outcome| outcome.code());

    PossibleValuesParser::new(codes).try_map(|code| code.parse::<CurrentOutcome>())
}

async fn write_list(client: &Client, filter: &PaymentFilter, format: Format) -> Result<PaymentListSummary, ListError> {
    let mut writer = PaymentWriter::new(BufWriter::new(stdout()), format)?;

    let write = |payment| writer.write(&payment).map_err(ListError::Write);
    let summary = store::money::list_payments(client, filter, AUDIT_GRACE, write).await?;

    writer.finish()?;
    Ok(summary)
}

/// Returns the line below the table, which shows how the period was interpreted.
fn footer(payments: u64, filter: &PaymentFilter) -> String {
    let count = match payments {
        0 => "no payments".to_owned(),
        _ => counted(payments, "payment"),
    };
    let bound = |word, time: OffsetDateTime| format!(" {word} {}", timestamp(time.truncate_to_second()));
    let since = filter.since.map(|time| bound("from", time));
    let until = filter.until.map(|time| bound("until", time));

    format!("{count}{}{}", since.unwrap_or_default(), until.unwrap_or_default())
}
