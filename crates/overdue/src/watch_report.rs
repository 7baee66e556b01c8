//! Builds the report of a watch for `overdue watch` and the console.

use std::time::Duration;

use finding::Finding;
use futures_util::FutureExt as _;
use store::Mode;
use watch::{Report, ReportRequest};

use crate::doctor::{self, Scope};
use crate::failure::Failure;
use crate::order_location::OrderLocation;
use crate::servers;

/// Number of orders that each group of a report lists by default.
pub(crate) const ORDERS_LISTED: u32 = 10;

/// Returns the report about the present or last watch, or `None` if there was none. During a watch, the findings of
/// `overdue doctor` are added to the report's obstacles, which are the reasons not to let Overdue close orders yet.
/// With `within`, the report covers only that much of the recent past. Each group of the report lists at most
/// `orders_max` orders.
pub(crate) async fn make(scope: &Scope, within: Option<Duration>, orders_max: u32) -> Result<Option<Report>, Failure> {
    let client = servers::single_client(&scope.database)?;
    let Some(period) = store::watch_period(&client).await? else { return Ok(None) };
    let orders = OrderLocation::of(&scope.shop)?;
    if let Some(conflict) = store::order_location_conflict(&client, orders.registered()).await? {
        return Err(Failure::settings(conflict));
    }
    let reader = orders.reader(&client);
    let request = ReportRequest { reader: &reader, tables: orders.tables(), within, orders_max };
    let mut report = watch::report(period, request).boxed().await?;
    if report.period.mode() == Mode::Watching {
        for finding in Finding::summarize(&doctor::examine(scope, false).boxed().await?.findings) {
            if !report.obstacles.iter().any(|known: &Finding| known.problem == finding.problem) {
                report.obstacles.push(finding);
            }
        }
    }
    Ok(Some(report))
}
