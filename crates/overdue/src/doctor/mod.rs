//! `overdue doctor`: reports the faults of a deployment, each with advice.

mod clock;
mod contents;
mod database;
mod notes;
mod payments;
mod shop;

use std::time::Instant;

use ::database::Purpose;
use broker::RefusedEvents;
use futures_util::FutureExt;
use support::finding::{Diagnosis, Finding};
use time::OffsetDateTime;

use self::contents::LocalSettings;
use crate::failure::Failure;
use crate::gateway_checks::Accounts;
use crate::gateways::gateways;
use crate::order_location::OrderLocation;
use crate::output::{escape, print, print_json, print_to_stderr};
use crate::ownership::{OTHERS_CONSUME, Ownership, others_consume, ownership, refusal};
use crate::settings::{
    BrokerSettings, DatabaseSettings, GatewaySettings, LaneSettings, LatePaymentSettings, ManagementSettings,
    ReminderSettings, RetentionSettings, RoleSettings, ShopSettings, WebhookSettings,
};
use crate::{evidence_text, servers};

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    scope: Scope,
    /// Output as JSON
    #[arg(long)]
    json: bool,
}

/// Settings of the parts that are examined.
#[derive(Debug, Clone, clap::Args)]
pub(crate) struct Scope {
    #[command(flatten)]
    pub(crate) database: DatabaseSettings,
    #[command(flatten)]
    pub(crate) broker: BrokerSettings,
    #[command(flatten)]
    pub(crate) lanes: LaneSettings,
    #[command(flatten)]
    pub(crate) webhooks: WebhookSettings,
    #[command(flatten)]
    pub(crate) management: ManagementSettings,
    #[command(flatten)]
    pub(crate) gateways: GatewaySettings,
    #[command(flatten)]
    pub(crate) shop: ShopSettings,
    #[command(flatten)]
    pub(crate) reminders: ReminderSettings,
    #[command(flatten)]
    pub(crate) late_payments: LatePaymentSettings,
    #[command(flatten)]
    pub(crate) retention: RetentionSettings,
}

impl Scope {
    /// Returns the scope of a running process, for the console and the demo.
    pub(crate) fn of(settings: &RoleSettings, lanes: &LaneSettings, management: &ManagementSettings) -> Self {
        let RoleSettings {
            database,
            broker,
            webhooks,
            gateways,
            shop,
            reminders,
            late_payments,
            retention,
            ..
        } = settings.clone();
        let (lanes, management) = (lanes.clone(), management.clone());
        Self {
            database,
            broker,
            lanes,
            webhooks,
            management,
            gateways,
            shop,
            reminders,
            late_payments,
            retention,
        }
    }
}

/// Examines the whole deployment. A server that cannot be reached is a finding. The broker is skipped if its URL is not
/// set and `needs_broker` is false.
pub(crate) async fn examine(scope: &Scope, needs_broker: bool) -> Result<Diagnosis, Failure> {
    let mut report = Diagnosis::default();
    let gateways = gateways(&scope.gateways)?;
    let entries = gateways.entries();
    let orders = OrderLocation::of(&scope.shop)?;
    let local = LocalSettings {
        gateways: &entries,
        default_gateway: scope.gateways.default,
        has_endpoints: scope.webhooks.webhooks.is_some(),
        orders: &orders,
    };
    // The futures are boxed because every caller would otherwise contain them, and compile seconds longer.
    let clock = database::examine(&scope.database, &local, &mut report).boxed().await?;
    confirm(&mut report, 0, "PostgreSQL: schema, clock, processes and backlogs");

    report.merge(Accounts::probe(&gateways).boxed().await.1);
    if clock.is_some() {
        let client = servers::client(&scope.database, 1, Purpose::Shop)?;
        report
            .notes
            .extend(notes::of_deployment(&client, scope.late_payments, scope.retention).await);

        match payments::examine(&client, &gateways, orders.tables()).boxed().await {
            Ok(evidence) => report.merge(evidence),
            Err(error) => report
                .unchecked
                .push(format!("paid orders: {error}; fix that, then run overdue doctor")),
        }
    }

    let known = report.findings.len();
    match &orders {
        OrderLocation::Database => {}
        OrderLocation::ShopService(service) => {
            let reminds = !scope.reminders.remind_before.is_empty();
            report
                .findings
                .extend(shop::examine_service(service, reminds, scope.late_payments.rule().treatment).await);
            confirm(
                &mut report,
                known,
                "the shop's service responds, and its clock is right",
            );
        }
        OrderLocation::ShopTables(database, _) => {
            report.findings.extend(shop::examine_database(&**database).await);
            confirm(
                &mut report,
                known,
                "the shop's database accepts the statements of the shop file",
            );
        }
    }

    let known = report.findings.len();
    if needs_broker || scope.broker.is_set() {
        examine_broker(scope, clock, &mut report).boxed().await?;
        confirm(&mut report, known, "RabbitMQ: login, exchanges and queues");
    } else {
        report
            .unchecked
            .push("RabbitMQ: OVERDUE_AMQP_URL is not set for this process".to_owned());
    }
    Ok(report)
}

/// Lists a part as verified if examining it has added nothing to the `known` findings.
fn confirm(report: &mut Diagnosis, known: usize, statement: &str) {
    if report.findings.len() == known {
        report.verified.push(statement.to_owned());
    }
}

pub(crate) async fn run(args: &Args) -> Result<(), Failure> {
    let report = examine(&args.scope, true).await?;
    if args.json {
        print_json(&report)?;
    } else {
        for statement in &report.verified {
            print_to_stderr(format_args!("verified: {}", escape(statement)));
        }
        evidence_text::items(&Finding::summarize(&report.findings))
            .iter()
            .for_each(print);
        for note in &report.notes {
            print_to_stderr(format_args!("note: {note}"));
        }
        for unchecked in &report.unchecked {
            print_to_stderr(format_args!("not verified: {}", escape(unchecked)));
        }
    }
    match report.findings.len() {
        0 if args.json => Ok(()),
        0 => {
            print("no faults found");
            Ok(())
        }
        1 => Err(Failure::negative("1 fault found".to_owned())),
        count => Err(Failure::negative(format!("{count} faults found"))),
    }
}

/// Examines RabbitMQ. `clock` is the time of the database and the instant at which it was read, if the database could
/// be examined.
async fn examine_broker(
    scope: &Scope,
    clock: Option<(OffsetDateTime, Instant)>,
    report: &mut Diagnosis,
) -> Result<(), Failure> {
    let management = scope.management.management()?;
    let broker = match servers::broker(&scope.broker, "doctor").await {
        Ok(broker) => broker,
        Err(failure) if failure.is_unreachable() => {
            let advice = "check that the broker runs, and that URL, user, password and virtual host are correct";
            report
                .findings
                .push(Finding::new("broker", failure.to_string(), advice));
            return Ok(());
        }
        Err(failure) => return Err(failure),
    };
    let client = servers::client(&scope.database, 1, Purpose::Shop)?;
    let topology = scope.webhooks.topology(&scope.lanes.lanes())?;
    if let Ok(Ownership::Foreign(whose)) = ownership(&client, &broker).await {
        let advice = "start no process with these settings";
        report
            .findings
            .push(Finding::new("virtual host", refusal(broker.vhost(), &whose), advice));
    } else if others_consume(&client, &broker, &topology).await {
        let advice = "if this database is not a copy, start a worker, or find out why the running workers do not reach the database";
        report
            .findings
            .push(Finding::new("virtual host", OTHERS_CONSUME, advice));
    }
    let now = clock.map(|(clock, at)| clock + at.elapsed());
    let verification = broker::diagnose(&topology, &broker, management.as_ref(), now).await?;
    report.findings.extend(verification.findings);
    report.notes.extend(verification.notes);
    report.unchecked.extend(verification.unchecked);
    let refused = refused_events(&scope.database).await.unwrap_or_default();
    report
        .findings
        .extend(broker::diagnose_events(&broker, management.as_ref(), &refused).await?);
    Ok(())
}

/// Returns the number of events that a queue did not accept, by type. The caller ignores an error, because
/// `database.rs` reports a database that cannot be read.
async fn refused_events(database: &DatabaseSettings) -> Result<RefusedEvents, Failure> {
    let mut connection = servers::pool(database, 1, Purpose::Shop)?.get().await?;
    Ok(relay::refused_events(&mut connection).await?.0)
}
