//! `overdue shop init` and `overdue shop check`: create and test a shop file, which describes how orders are found and
//! closed in the shop's MySQL or MariaDB tables. `shop_service.rs` has the other subcommands.

use std::path::PathBuf;

use clap::Subcommand;
use comfy_table::{Table, presets};
use connector::{ConnectorError, ErrorKind, PlannedStatement, Report, RowChange, RowChangeKind, Severity, Trial};
use finding::Finding;
use mysql::MySqlUrl;
use order::{Deadline, OrderId};
use secrecy::{ExposeSecret, SecretString};
use shop_file::ShopFile;

use super::shop_service;
use crate::failure::{Failure, Kind};
use crate::gateways::gateways;
use crate::output::{escape, print, print_to_stderr};
use crate::settings::{GatewaySettings, ShopDatabaseSettings};

#[derive(Debug, Subcommand)]
pub(crate) enum Args {
    /// Print a shop file for this database. If the shop is not recognized, the file is a template that you complete
    Init {
        /// URL of the shop's database: `mysql://user:password@host:3306/database`
        url: Option<SecretString>,
        #[command(flatten)]
        database: ShopDatabaseSettings,
    },
    /// Test a file: close orders in a transaction, print the changed rows, and roll back; exit 1 if the file has a fault
    Check {
        /// File of the shop
        file: PathBuf,
        /// Orders to close; default: due orders, or others that are waiting for payment
        ids: Vec<OrderId>,
        #[command(flatten)]
        database: ShopDatabaseSettings,
        #[command(flatten)]
        gateways: Box<GatewaySettings>,
    },
    #[command(flatten)]
    Service(shop_service::Args),
}

pub(crate) async fn run(args: Args) -> Result<(), Failure> {
    match args {
        Args::Init { url, database } => init(url.as_ref(), &database).await,
        Args::Check { file, ids, database, gateways } => check(&file, &ids, &database, &gateways).await,
        Args::Service(args) => shop_service::run(args).await,
    }
}

async fn init(url: Option<&SecretString>, settings: &ShopDatabaseSettings) -> Result<(), Failure> {
    let given = url.map(MySqlUrl::parse).transpose().map_err(Failure::settings)?;
    let missing =
        || Failure::settings("name the shop's database: overdue shop init mysql://USER@HOST/DATABASE".to_owned());
    let database = given.or(settings.url()?).ok_or_else(missing)?;
    // `draft_file` drafts the shop file from the tables of the database. The URL is written into the file only if it
    // was given as an argument.
    let text = url.map(|url| url.expose_secret().trim());
    print(mysql::draft_file(&database, text).await.map_err(failure)?.trim_end());
    print_to_stderr("test the file with `overdue shop check FILE`: it changes nothing");
    Ok(())
}

async fn check(
    file: &std::path::Path,
    ids: &[OrderId],
    settings: &ShopDatabaseSettings,
    gateway_settings: &GatewaySettings,
) -> Result<(), Failure> {
    let file = ShopFile::read(file).map_err(|mistake| Failure::settings(mistake.to_string()))?;
    let database = mysql::connector(file, settings.url()?, None);
    let database = database.map_err(|mistake| Failure::settings(mistake.to_string()))?;
    let report = database.check(ids, &gateways(gateway_settings)?.names()).await.map_err(failure)?;

    let profile = database.profile();
    print(format_args!("{} at {}", escape(&report.server), profile.address));
    report.trials.iter().for_each(|trial| print_trial(&report, trial, &profile.unqueried_gateways));
    print_plan(&report.plan);

    for (severity, Finding { problem, advice, .. }) in &report.findings {
        let kind = if *severity == Severity::Note { "note: " } else { "" };
        print(format_args!("- {kind}{}\n  -> {advice}", escape(problem)));
    }
    if let Some(advice) = &profile.own_timeout {
        print(format_args!(
            "- The shop's own timeout must be off, or later than that in this file, because it does not query the gateway.\n  -> {advice}"
        ));
    }
    match report.faults().count() {
        0 => {
            print("The file can be used: OVERDUE_SHOP_FILE=… overdue run");
            Ok(())
        }
        1 => Err(Failure::negative("the file or the database has a fault".to_owned())),
        faults => Err(Failure::negative(format!("the file or the database has {faults} faults"))),
    }
}

/// Prints a trial: the rows that a close or a payment changed in a transaction that was rolled back. `unqueried` names
/// the gateways that are not queried before a close.
fn print_trial(report: &Report, Trial { ids, order, is_payment, changes }: &Trial, unqueried: &[String]) {
    let ids: Vec<String> = ids.iter().map(|id| escape(id.as_str())).collect();
    let is_due = report.now.is_some_and(|now| order.deadline.is_past(now));
    let due = if is_due { "due since" } else { "not due before" };
    let (created, amount) = (Deadline::at(order.times.created_at), order.amount.readable());
    print(format_args!(
        "\nOrder {}, created {created}, {due} {}, {amount}, {} as follows:",
        ids.join(" and "),
        order.deadline,
        if *is_payment { "is recorded as paid" } else { "closes" }
    ));
    for trade in order.trades.iter().filter(|trade| !is_payment && !unqueried.contains(&trade.gateway)) {
        let (trade_no, gateway) = (escape(&trade.trade_no), escape(&trade.gateway));
        print(format_args!("   (first, {gateway} is queried for the payment {trade_no})"));
    }
    let mut table = Table::new();
    table.load_preset(presets::NOTHING);
    for RowChange { table: name, key, kind, columns } in changes {
        let sign = match kind {
            RowChangeKind::Changed => ' ',
            RowChangeKind::Added => '+',
            RowChangeKind::Deleted => '-',
        };
        let row = format!("{sign} {} {}", escape(name), escape(key));
        for (position, (column, before, after)) in columns.iter().enumerate() {
            let text = |value: &Option<String>| value.as_deref().map_or_else(|| "null".to_owned(), escape);
            let change = match kind {
                // The rows of a view have no key, and are only counted.
                RowChangeKind::Changed if key.is_empty() => text(after),
                RowChangeKind::Changed => format!("{} -> {}", text(before), text(after)),
                RowChangeKind::Added => text(after),
                RowChangeKind::Deleted => text(before),
            };
            table.add_row([if position == 0 { row.as_str() } else { "" }, &escape(column), &change]);
        }
    }
    print(table);
    if !report.has_incomplete_rollback {
        print("Nothing was changed: the transaction was rolled back.");
    }
}

/// Prints which statements are batched.
fn print_plan(plan: &[PlannedStatement]) {
    if plan.is_empty() {
        return;
    }

    print("\nWhen several orders close together:");
    for PlannedStatement { line, key, unbatched_because } in plan {
        let mode = match unbatched_because {
            Some(reason) => format!("order by order: {}", escape(reason)),
            None => "batched".to_owned(),
        };
        print(format_args!("   line {line:<4} {key:<12} {mode}"));
    }
    print("");
}

/// Chooses the exit code: a mistake in the shop file or the URL is an invalid setting; refused access and all other
/// errors count as an unreachable server.
fn failure(error: ConnectorError) -> Failure {
    let kind = match error.kind {
        ErrorKind::Misconfigured if !error.is_access_denied => Kind::Settings,
        _ => Kind::Unreachable,
    };
    Failure::new(kind, error)
}
