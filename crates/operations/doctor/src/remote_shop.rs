//! Findings about the shop's service or database.

use std::time::Instant;

use connector::{Connector, ErrorKind, OrderKey, SkipReason};
use database::Client;
use dry_run::StrayOrders;
use order::LatePayments;
use shop_orders::{Feature, ServiceError, ShopService};
use store::StoreError;
use store::orders::remote::{ShopSearch, TradeCloses};
use support::finding::{Code, Finding};

use crate::escape::escaped;

/// Maximum difference between the clocks of this machine and of the shop's service. The service's clock matters because
/// deadlines are compared with it.
const SKEW_MAX: time::Duration = time::Duration::seconds(5);

/// Examines a database with the shop's orders.
pub(crate) async fn examine_database(database: &dyn Connector) -> Vec<Finding> {
    let object = format!("the shop's database at {}", database.profile().address);
    let examination = async {
        database.ready().await?;
        database.examine().await
    };

    let error = match examination.await {
        Ok(findings) => return findings,
        Err(error) => error,
    };

    let (code, advice) = match error.kind {
        ErrorKind::Misconfigured => (Code::ShopMisconfigured, "`overdue shop check` tests the shop file"),
        _ => (
            Code::ShopUnreachable,
            "check that the database runs and can be reached from this machine; no order is settled until then",
        ),
    };

    vec![Finding::new(code, object, error.to_string(), advice)]
}

/// Returns a finding if the sweep has been unable to read the shop's database for a minute. It may run on a machine
/// with another network or other settings.
pub(crate) async fn recorded_outage(client: &Client, tables: &dyn Connector) -> Option<Finding> {
    let outage = ShopSearch::new(client.clone()).outage().await.ok()??;
    let has_lasted = time::OffsetDateTime::now_utc() - outage.since > time::Duration::MINUTE;
    let is_current = has_lasted && store::orders::sweep_lock::has_sweep_leader(client).await.ok()?;

    let object = format!("the shop's database at {}", tables.profile().address);
    let problem = format!("responds here, but not to the sweep: {}", outage.problem);
    let advice = "check the network and the settings of the machines that run Overdue";
    is_current.then(|| escaped(Finding::new(Code::ShopUnreachable, object, problem, advice)))
}

/// Tries a search, and returns a note if it has to skip the order numbers.
pub(crate) async fn examine_search(tables: &dyn Connector) -> Option<Finding> {
    if !tables.profile().has_numbers {
        return None;
    }

    // `examine_database` reports the errors.
    let found = tables.find(&["1".to_owned()], 1).await.ok()?;
    let (_, reason) = found.skipped.into_iter().find(|(key, _)| *key == OrderKey::Number)?;
    let SkipReason::NoIndex(index) = reason else {
        return None;
    };

    let problem = "has no index, so the search skips order numbers";
    let advice = index.unwrap_or_else(|| "use a plain column with an index".to_owned());
    Some(escaped(Finding::new(
        Code::FullScan,
        "`number` in the shop file",
        problem,
        advice,
    )))
}

/// Finds orders in the shop's tables that Overdue could not close: new ones with an unknown status, those without a
/// deadline, and those that the shop ended first.
pub(crate) async fn examine_orders(client: &Client, tables: &dyn Connector) -> Result<Vec<Finding>, StoreError> {
    let mut findings = Vec::new();

    findings.extend(StrayOrders::find(client, tables).await?.map(|orders| orders.finding()));
    if tables.profile().has_deadline_column {
        findings.extend(ShopSearch::new(client.clone()).missing_deadlines().await?);
    }
    if !tables.profile().shop_returns_stock {
        findings.extend(TradeCloses::new(client.clone()).finding().await?);
    }

    Ok(findings.into_iter().map(escaped).collect())
}

/// Examines a service with the shop's orders, and whether it offers what reminders and late payments need.
pub(crate) async fn examine_service(
    service: &ShopService,
    has_reminders: bool,
    late_payments: LatePayments,
) -> Vec<Finding> {
    let object = format!("the shop's service at {}", service.host());
    let started = Instant::now();
    let description = match service.description().await {
        Ok(description) => description,
        Err(error) => {
            let (code, advice) = match error {
                ServiceError::Misconfigured(_) => (
                    Code::ShopMisconfigured,
                    "compare OVERDUE_SHOP_SECRET, OVERDUE_SHOP_KEY_ID and OVERDUE_SHOP_URL with the service's \
                     settings, and the clocks; `overdue shop verify` checks the details",
                ),
                _ => (
                    Code::ShopUnreachable,
                    "check that the service runs and can be reached from this machine; no order is settled until then",
                ),
            };
            return vec![Finding::new(code, object, error.to_string(), advice)];
        }
    };

    let mut findings = Vec::new();
    let advice = "implement it as docs/reference/order-service.md describes";
    if has_reminders && !description.offers(Feature::Overdue) {
        findings.push(Finding::new(
            Code::OrderListUnsupported,
            &object,
            "lacks the feature `overdue`, so its orders get no reminders",
            advice,
        ));
    }
    if late_payments == LatePayments::Accept && !description.offers(Feature::Revive) {
        findings.push(Finding::new(
            Code::ReviveUnsupported,
            &object,
            "lacks the feature `revive`, so late payments are refunded",
            advice,
        ));
    }

    let skew = service.skew(&description);
    // The duration of the call is allowed in addition, because the service read its clock at any moment during it.
    if skew.abs() > SKEW_MAX + started.elapsed() {
        let problem = format!(
            "has a clock that differs from this machine's by {} s",
            skew.whole_seconds()
        );
        let advice = "synchronize both clocks by NTP, because deadlines are compared with the service's clock";
        findings.push(Finding::new(Code::ClockSkew, object, problem, advice));
    }

    findings
}
