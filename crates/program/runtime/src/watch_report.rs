//! Builds the report of a dry run for `overdue watch` and the console.

use std::time::Duration;

use dry_run::{Report, ReportRequest};
use futures_util::FutureExt as _;
use settings::failure::Failure;
use store::mode::{Mode, WatchRecords};
use support::boxed;
use support::finding::{Code, Evidence, Finding};

use crate::diagnosis::{self, BrokerCheck, Scope};
use crate::order_location::OrderLocation;
use crate::servers;

/// Number of orders that each group of a report lists by default.
pub const ORDERS_LISTED: u32 = 10;

/// Records that a report covers.
#[derive(Debug, Clone, Copy)]
pub struct Extent {
    /// Number of the dry run. `None` means the current or last one.
    pub number: Option<i32>,
    /// Length of the period at the end of the dry run. `None` means all of it.
    pub within: Option<Duration>,
    /// Maximum number of orders that each group lists.
    pub orders_max: u32,
}

impl Default for Extent {
    fn default() -> Self {
        Self {
            number: None,
            within: None,
            orders_max: ORDERS_LISTED,
        }
    }
}

/// Returns the report about a dry run, or `None` if there is no such watch. While it lasts, the report includes the
/// results of `overdue doctor`.
#[boxed]
pub async fn make(scope: &Scope, extent: Extent) -> Result<Option<Report>, Failure> {
    let client = servers::single_client(&scope.database)?;
    let latest = store::mode::watch_period(&client).await?.map(|period| period.number);
    let records = match extent.number {
        Some(number) if Some(number) != latest => WatchRecords::Earlier(number),
        _ => WatchRecords::Latest,
    };

    let Some(period) = store::mode::recorded_period(&client, records).await? else {
        return Ok(None);
    };

    let orders = OrderLocation::for_reading(&scope.shop)?;
    if let Some(conflict) = store::orders::order_location::order_location_conflict(&client, orders.registered()).await?
    {
        return Err(Failure::settings(conflict));
    }

    let reader = orders.reader(&client);
    let request = ReportRequest {
        reader: &reader,
        tables: orders.tables(),
        records,
        within: extent.within,
        orders_max: extent.orders_max,
    };
    let mut report = dry_run::report(period, request).boxed().await?;

    if report.period.mode() == Mode::Watching {
        let (diagnosis, pings) = diagnosis::examine_in_parts(scope, BrokerCheck::IfConfigured)
            .boxed()
            .await?;
        let not_verified = diagnosis
            .unchecked
            .into_iter()
            .map(|text| Finding::new(Code::CheckSkipped, "deployment", text, "overdue doctor"))
            .collect();

        report.merge(Evidence {
            verified: diagnosis.verified,
            failed: Finding::summarize(&diagnosis.findings),
            not_verified,
        });
        report.merge(pings);
    }

    Ok(Some(report))
}
