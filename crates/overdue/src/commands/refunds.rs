//! `overdue refunds`: lists refunds, and lets an operator retry or resolve them.

use clap::{Subcommand, ValueEnum};
use runtime::servers::migrated_client;
use serde::Serialize;
use settings::DatabaseSettings;
use settings::failure::Failure;
use store::money::{BulkRetry, OperatorReason, RecordStatus, RefundKind, RefundRecord, Refunds, Resolution, Retry};
use support::plural::counted;
use terminal::output::{escape, print, print_json, table};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

#[derive(Debug, Subcommand)]
pub(crate) enum Args {
    /// List refunds, and payments that need attention, newest first
    List {
        #[command(flatten)]
        database: DatabaseSettings,
        /// State of the refunds; default: all
        #[arg(long)]
        state: Option<StateName>,
        /// Maximum number of refunds to list
        #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..), value_name = "COUNT")]
        limit: u32,
        /// Output as JSON; without --state, this includes problems that have ended without a refund
        #[arg(long)]
        json: bool,
    },
    /// Retry a refund that needs attention, with the same refund number; this overrides its hold
    Retry {
        #[command(flatten)]
        database: DatabaseSettings,
        /// Number of the refund
        #[arg(required_unless_present = "all", conflicts_with = "all")]
        refund_no: Option<String>,
        /// Retry all refunds that a retry can fix, for example after a deposit at the gateway; held refunds are skipped
        #[arg(long)]
        all: bool,
    },
    /// Mark a problem that you have settled yourself as resolved; no money moves
    Resolve {
        #[command(flatten)]
        database: DatabaseSettings,
        /// Number of the problem or refund, as `overdue order show` or `overdue attention` prints it
        #[arg(value_name = "NUMBER")]
        refund_no: String,
        /// Your explanation of how it was resolved, which is stored with it
        #[arg(long, alias = "reason", value_name = "TEXT")]
        note: String,
    },
}

#[derive(Debug, Clone, Copy, ValueEnum, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub(crate) enum StateName {
    /// Stored, but not yet accepted by the gateway
    Requested,
    /// Accepted by the gateway
    Processing,
    /// Paid back to the customer
    Succeeded,
    /// Blocked until an operator decides; the column `problem` has the cause
    #[value(name = "needs_person")]
    #[strum(serialize = "needs_person")]
    NeedsOperator,
}

pub(crate) async fn run(args: Args) -> Result<(), Failure> {
    match args {
        Args::List {
            database,
            state,
            limit,
            json,
        } => list(&refunds(&database).await?, state, limit.into(), json).await?,
        Args::Retry {
            database, refund_no, ..
        } => match refund_no {
            Some(refund_no) => retry(&refunds(&database).await?, &refund_no).await?,
            None => retry_all(&refunds(&database).await?).await?,
        },
        Args::Resolve {
            database,
            refund_no,
            note,
        } => resolve(&refunds(&database).await?, &refund_no, &note).await?,
    }

    Ok(())
}

async fn refunds(settings: &DatabaseSettings) -> Result<Refunds, Failure> {
    Ok(Refunds::new(migrated_client(settings).await?))
}

async fn list(refunds: &Refunds, state: Option<StateName>, limit: i64, json: bool) -> Result<(), Failure> {
    let rows = match state {
        // Programs read the resolution of an entry from this list.
        None if json => refunds.list_stored(limit).await?,
        _ => refunds.list(state.map(<&str>::from), limit).await?,
    };
    if json {
        return Ok(print_json(&Vec::from_iter(rows.iter().map(RowJson::from)))?);
    }

    let header = |number| ["order", number, "amount", "state", "since", "payment", "why", "problem"];
    let (refunds, payments): (Vec<_>, Vec<_>) = rows.iter().partition(|row| row.refund().is_some());

    if refunds.is_empty() {
        print("no refunds");
    } else {
        print(table(&header("refund"), refunds.into_iter().map(row)));
    }
    if !payments.is_empty() {
        print("\nPayments that need attention:");
        print(table(&header("number"), payments.into_iter().map(row)));
    }

    print_advice(&rows);
    if i64::try_from(rows.len()) == Ok(limit) {
        print("There may be older rows; raise --limit to list them.");
    }
    Ok(())
}

async fn resolve(refunds: &Refunds, refund_no: &str, note: &str) -> Result<(), Failure> {
    if !refunds.entries().resolve(refund_no, note).await? {
        return Err(Failure::negative(format!(
            "no open problem has the number {refund_no}. This command takes the number of a problem, such as \
             unplaced-…, which `overdue order show ORDER` prints"
        )));
    }
    print(format_args!("problem {refund_no} is resolved"));

    let Some(entry) = refunds.get(refund_no).await? else {
        return Ok(());
    };
    for id in refunds.groups().load(&entry.order_id).await?.blocked_orders() {
        print(escape(&format!(
            "order {id} is still pending, and stays listed until it is paid or cancelled"
        )));
    }
    Ok(())
}

async fn retry(refunds: &Refunds, refund_no: &str) -> Result<(), Failure> {
    let Some(retry) = refunds.retry(refund_no).await? else {
        return Err(Failure::negative(format!(
            "no refund {refund_no} needs attention and can be requested again"
        )));
    };

    print(format_args!("refund {refund_no} will be requested again"));
    match retry {
        Retry::Verified => print("if the order needs its payment, the refund is held instead"),
        Retry::Overriding(hold) => print(format_args!("this overrides its hold ({})", hold.code())),
    }
    Ok(())
}

async fn retry_all(refunds: &Refunds) -> Result<(), Failure> {
    let BulkRetry { retried, skipped } = refunds.retry_all().await?;
    match retried {
        0 if skipped.is_empty() => print("no refunds are waiting"),
        count => print(format_args!("{} will be requested again", counted(count, "refund"))),
    }

    for refund in &skipped {
        let RefundRecord {
            refund_no,
            order_id,
            cause,
            ..
        } = refund;
        let why = if refund.is_held() {
            "it is held"
        } else {
            "a retry alone cannot fix it"
        };
        let problem = refund.problem.as_deref().unwrap_or_default();

        print(escape(&format!(
            "skipped {refund_no} of order {order_id}, because {why} ({cause}): {problem}"
        )));
    }
    print_advice(&skipped);
    Ok(())
}

/// Prints the advice for each reason that occurs in the list.
fn print_advice(refunds: &[RefundRecord]) {
    for reason in OperatorReason::ALL {
        if refunds.iter().any(|refund| refund.operator_reason() == Some(*reason)) {
            print(format_args!("{}: {}", reason.code(), reason.advice()));
        }
    }
}

fn row(refund: &RefundRecord) -> [String; 8] {
    // The transaction ID is cut to 64 characters for the table, because a gateway may send one of any length.
    let transaction_id = format!("{:.64}", refund.transaction_id.as_deref().unwrap_or("unknown"));

    [
        refund.order_id.clone(),
        refund.refund_no.clone(),
        refund
            .amount()
            .map_or_else(|| "unknown".to_owned(), |amount| amount.readable()),
        refund.status.stored().to_owned(),
        refund.times.created_at.format(&Rfc3339).unwrap_or_default(),
        format!("{} {transaction_id}", refund.gateway),
        format!("{}: {}", refund.cause, refund.summary),
        refund.problem.clone().unwrap_or_default(),
    ]
}

/// Row of `overdue refunds list --json`, which has the names of the table's columns.
#[derive(Serialize)]
struct RowJson<'a> {
    refund_no: &'a str,
    order_id: &'a str,
    gateway: &'a str,
    trade_no: &'a str,
    transaction_id: Option<&'a str>,
    amount_minor: Option<i64>,
    currency: Option<&'a str>,
    reason: &'a str,
    state: &'static str,
    problem: Option<&'a str>,
    attempts: i32,
    #[serde(with = "time::serde::rfc3339")]
    created_at: OffsetDateTime,
    #[serde(with = "time::serde::rfc3339::option")]
    succeeded_at: Option<OffsetDateTime>,
    went_back: bool,
    said: Option<&'a str>,
    #[serde(with = "time::serde::rfc3339")]
    next_attempt_at: OffsetDateTime,
    kind: RefundKind,
    cause: &'a str,
    resolution: Option<Resolution>,
}

impl<'a> From<&'a RefundRecord> for RowJson<'a> {
    fn from(row: &'a RefundRecord) -> Self {
        Self {
            refund_no: &row.refund_no,
            order_id: &row.order_id,
            gateway: &row.gateway,
            trade_no: &row.trade_no,
            transaction_id: row.transaction_id.as_deref(),
            amount_minor: row.amount_minor,
            currency: row.currency.as_deref(),
            reason: &row.summary,
            state: row.status.stored(),
            problem: row.problem.as_deref(),
            attempts: row.refund().map_or(0, |refund| refund.attempts),
            created_at: row.times.created_at,
            succeeded_at: row.times.succeeded_at,
            went_back: row.went_back(),
            said: row.said(),
            next_attempt_at: row.times.next_attempt_at,
            kind: row.kind(),
            cause: &row.cause,
            resolution: match row.status {
                RecordStatus::Resolved(resolution) => Some(resolution),
                _ => None,
            },
        }
    }
}
