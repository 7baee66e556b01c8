//! Runs the checks of the crate `doctor` with the settings of this process, for commands and for the console.

use connector::Profile;
use doctor::{Deployment, Examination, Orders};
use futures_util::FutureExt as _;
use settings::failure::Failure;
use settings::{
    BrokerSettings, DatabaseSettings, GatewaySettings, LaneSettings, LatePaymentSettings, ManagementSettings,
    ReminderSettings, RetentionSettings, RoleSettings, ShopSettings, WebhookSettings,
};
use support::boxed;
use support::finding::{Code, Diagnosis, Evidence, Finding};

use crate::gateways::gateways;
use crate::order_location::OrderLocation;
use crate::servers;

/// Settings of the parts that are examined.
#[derive(Debug, Clone, clap::Args)]
#[expect(missing_docs, reason = "the types of the settings describe them")]
pub struct Scope {
    #[command(flatten)]
    pub database: DatabaseSettings,
    #[command(flatten)]
    pub(crate) broker: BrokerSettings,
    #[command(flatten)]
    pub(crate) lanes: LaneSettings,
    #[command(flatten)]
    pub(crate) webhooks: WebhookSettings,
    #[command(flatten)]
    pub(crate) management: ManagementSettings,
    #[command(flatten)]
    pub gateways: GatewaySettings,
    #[command(flatten)]
    pub shop: ShopSettings,
    #[command(flatten)]
    pub(crate) reminders: ReminderSettings,
    #[command(flatten)]
    pub(crate) late_payments: LatePaymentSettings,
    #[command(flatten)]
    pub(crate) retention: RetentionSettings,
}

impl Scope {
    /// Returns the scope of a running process, for the console and the demo.
    pub fn of(settings: &RoleSettings, lanes: &LaneSettings, management: &ManagementSettings) -> Self {
        let settings = settings.clone();

        Self {
            database: settings.database,
            broker: settings.broker,
            lanes: lanes.clone(),
            webhooks: settings.webhooks,
            management: management.clone(),
            gateways: settings.gateways,
            shop: settings.shop,
            reminders: settings.reminders,
            late_payments: settings.late_payments,
            retention: settings.retention,
        }
    }
}

/// Condition under which the broker is examined.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BrokerCheck {
    /// The broker's URL is required.
    Always,
    /// The broker is skipped if its URL is not set.
    IfConfigured,
}

/// Examines the whole deployment. A server that cannot be reached is a finding.
#[boxed]
pub async fn examine(scope: &Scope, broker_check: BrokerCheck) -> Result<Diagnosis, Failure> {
    let (mut diagnosis, pings) = examine_in_parts(scope, broker_check).await?;
    diagnosis.merge(pings);
    diagnosis.findings = Finding::with_causes_first(diagnosis.findings);
    Ok(diagnosis)
}

/// As [`examine`], but returns the pings of the hooks separately, because the report of a dry run keeps their codes.
pub(crate) async fn examine_in_parts(
    scope: &Scope,
    broker_check: BrokerCheck,
) -> Result<(Diagnosis, Evidence), Failure> {
    let gateways = gateways(&scope.gateways)?;
    let location = order_location(&scope.shop)?;
    let client = servers::single_client(&scope.database)?;

    let deployment = Deployment {
        orders: Orders {
            location: location.registered(),
            store: location.store(&client),
            service: location.service(),
            tables: location.tables(),
        },
        client,
        database_url: scope.database.url()?,
        statement_timeout: scope.database.statement_timeout.0,
        gateways: &gateways,
        default_gateway: scope.gateways.default.as_deref(),
        has_endpoints: scope.webhooks.webhooks.is_some(),
        has_reminders: !scope.reminders.remind_before.is_empty(),
        has_retention: scope.retention.keep_orders.is_some(),
        late_payments: scope.late_payments.rule(),
        describe_rule: |rule| LatePaymentSettings::of(rule).to_string(),
    };
    let examination = Examination::start(&deployment).await?;

    let diagnosis = if broker_check == BrokerCheck::Always || scope.broker.is_set() {
        examine_broker(scope, examination).boxed().await?
    } else {
        examination.finish_without_broker()
    };

    let pings = match location.tables() {
        Some(tables) => ping_hooks(&scope.shop, tables.profile()).await,
        None => Evidence::default(),
    };
    Ok((diagnosis, pings))
}

/// Reads the shop file anew, also within a running process, so that edits are found.
fn order_location(settings: &ShopSettings) -> Result<OrderLocation, Failure> {
    let advice = "Fix this before a restart: running processes keep their settings, but none can start with these.";
    OrderLocation::for_reading(settings).map_err(|failure| failure.with_advice(advice))
}

async fn examine_broker(scope: &Scope, examination: Examination<'_>) -> Result<Diagnosis, Failure> {
    let management = scope.management.management()?;
    let broker = match servers::broker(&scope.broker, "doctor").await {
        Ok(broker) => broker,
        Err(failure) if failure.is_unreachable() => {
            return Ok(examination.finish_with_unreachable_broker(failure.to_string()));
        }
        Err(failure) => return Err(failure),
    };

    let topology = scope.webhooks.topology(&scope.lanes.lanes())?;
    Ok(examination
        .finish_with_broker(&broker, &topology, management.as_ref())
        .await?)
}

/// Pings the hooks of a shop file. A missing key is not a problem, because only the roles that settle orders need it.
async fn ping_hooks(settings: &ShopSettings, profile: &Profile) -> Evidence {
    const OBJECT: &str = "the shop's hook";

    let message = match settings.hook.hooks(profile) {
        Ok(hooks) => return hooks.ping().await,
        Err(failure) => failure.to_string(),
    };
    let cause = message.lines().next().unwrap_or_default();

    let mut evidence = Evidence::default();
    if settings.hook.key.is_unavailable() {
        let problem = format!("was not pinged, because this process lacks its key ({cause})");
        let advice = "run `overdue doctor` with the workers' key";
        let finding = Finding::new(Code::CredentialMissing, OBJECT, problem, advice);
        evidence.not_verified.push(finding);
    } else {
        let advice = "correct this setting, because workers do not start with it";
        let finding = Finding::new(Code::ShopMisconfigured, OBJECT, cause, advice);
        evidence.failed.push(finding);
    }

    evidence
}
