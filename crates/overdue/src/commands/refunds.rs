//! `overdue refunds`: lists refunds, and lets an operator retry or resolve them.

use clap::{Subcommand, ValueEnum};
use store::{OperatorReason, RefundRecord, Refunds};
use time::format_description::well_known::Rfc3339;

use crate::failure::Failure;
use crate::output::{print, print_list, table};
use crate::servers::migrated_client;
use crate::settings::DatabaseSettings;

#[derive(Debug, Subcommand)]
pub(crate) enum Args {
    /// List refunds, newest first
    List {
        #[command(flatten)]
        database: DatabaseSettings,
        /// State of the refunds; default: all
        #[arg(long)]
        state: Option<StateName>,
        /// Maximum number of refunds to list
        #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..), value_name = "COUNT")]
        limit: u32,
        /// Output as JSON
        #[arg(long)]
        json: bool,
    },
    /// Retry a refund that needs an operator, with the same refund number
    Retry {
        #[command(flatten)]
        database: DatabaseSettings,
        /// Number of the refund
        #[arg(required_unless_present = "all", conflicts_with = "all")]
        refund_no: Option<String>,
        /// Retry all refunds that the gateway has not accepted, for example after you have deposited money there
        #[arg(long)]
        all: bool,
    },
    /// Mark a refund that needs an operator as resolved
    Resolve {
        #[command(flatten)]
        database: DatabaseSettings,
        /// Number of the refund
        refund_no: String,
        /// Explanation of how the refund was resolved, which is stored with it
        #[arg(long, value_name = "TEXT")]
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
        } => {
            let refunds = refunds(&database)
                .await?
                .list(state.map(<&str>::from), limit.into())
                .await?;

            let header = [
                "order", "refund", "amount", "state", "since", "payment", "why", "problem",
            ];
            print_list(&refunds, json, "no refunds", table(&header, refunds.iter().map(row)))?;
            if !json {
                print_advice(&refunds);
            }
        }
        Args::Retry {
            database,
            refund_no: None,
            ..
        } => match refunds(&database).await?.retry_all().await? {
            0 => print("no refunds are waiting"),
            count => print(format_args!("{count} refunds will be requested again")),
        },
        Args::Retry {
            database,
            refund_no: Some(refund_no),
            ..
        } => {
            if !refunds(&database).await?.retry(&refund_no).await? {
                return Err(Failure::negative(format!(
                    "no refund {refund_no} needs an operator and can be requested again"
                )));
            }
            print(format_args!("refund {refund_no} will be requested again"));
        }
        Args::Resolve {
            database,
            refund_no,
            note,
        } => {
            if !refunds(&database).await?.resolve(&refund_no, &note).await? {
                return Err(Failure::negative(format!("no refund {refund_no} needs an operator")));
            }
            print(format_args!("refund {refund_no} is resolved"));
        }
    }

    Ok(())
}

async fn refunds(settings: &DatabaseSettings) -> Result<Refunds, Failure> {
    Ok(Refunds::new(migrated_client(settings).await?))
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
        refund.state.clone(),
        refund.created_at.format(&Rfc3339).unwrap_or_default(),
        format!("{} {transaction_id}", refund.gateway),
        format!("{}: {}", refund.cause, refund.reason),
        refund.problem.clone().unwrap_or_default(),
    ]
}
