//! Report of the dry run: its records, the currently pending orders, a sample of the stock, and the blockers for going
//! live.

mod blockers;
mod coverage;
mod model;
mod pending_orders;
mod recent_period;
mod stock_sample;
pub mod text;

use std::time::Duration;

use connector::Connector;
use store::StoreError;
use store::mode::{Mode, WatchPeriod, WatchRecords};
use support::finding::{Code, Finding};
use time::OffsetDateTime;

pub use self::model::Report;
pub use self::pending_orders::PendingOrders;
pub use self::recent_period::{has_order_blockers, period_without_order_blockers};
pub use self::stock_sample::{SampledChange, StockSample};
use crate::{OrderReader, spared};

/// Sources and scope of a report.
#[derive(Clone, Copy)]
pub struct ReportRequest<'a> {
    /// Access to the orders.
    pub reader: &'a OrderReader,
    /// Database of the shop, if it has the orders.
    pub tables: Option<&'a dyn Connector>,
    /// Watch whose records are compared.
    pub records: WatchRecords,
    /// Length of the period whose orders are compared, counted back from now or from the end of the dry run. `None`
    /// means the whole watch.
    pub within: Option<Duration>,
    /// Maximum number of orders that each group lists.
    pub orders_max: u32,
}

/// Makes the report about this watch. It changes nothing; closes in the shop's tables are tried and rolled back. A shop
/// that cannot be reached is a blocker, not an error.
pub async fn report(period: WatchPeriod, request: ReportRequest<'_>) -> Result<Report, StoreError> {
    let ReportRequest {
        reader,
        tables,
        records,
        within,
        orders_max,
    } = request;

    let end = period.ended_at.unwrap_or_else(OffsetDateTime::now_utc);
    // A period that reaches back beyond 1970 means the whole watch, so that the subtraction cannot overflow.
    let since = within
        .filter(|within| *within < end - OffsetDateTime::UNIX_EPOCH)
        .map(|within| end - within);

    let comparison = crate::comparison::compare(reader.client(), records, since, orders_max).await?;
    let own_timeout = tables.and_then(|tables| tables.profile().own_timeout.clone());
    let mut report = Report {
        since,
        own_timeout,
        ..Report::new(period, comparison)
    };
    if report.period.mode() == Mode::Closing {
        return Ok(report);
    }

    let pending_ids = match pending_orders::count(reader, orders_max).await {
        Ok((pending, ids)) => {
            report.pending = Some(pending);
            ids
        }
        Err(error) => {
            let advice = "check that this command has the settings of the processes, and reaches the shop";
            report.blockers.push(Finding::new(
                Code::CheckFailed,
                "pending orders",
                format!("cannot be listed: {error}"),
                advice,
            ));
            Vec::new()
        }
    };

    let (stock, stock_blockers) = stock_sample::take(reader, tables, &pending_ids).await;
    report.stock = Some(stock);
    report.blockers.extend(blockers::find(&report));
    report.blockers.extend(stock_blockers);

    report.merge(coverage::of_orders(&report, tables));
    report.merge(spared::evidence(&report.comparison, tables).await);
    if let Some(tables) = tables {
        report.merge(coverage::of_statuses(tables).await);
    }
    if let Err(error) = coverage::add_payments(&mut report, reader.client(), tables).await {
        let advice = "run this command as a user with the role overdue_operator, where it reaches the shop";
        report.blockers.push(Finding::new(
            Code::CheckFailed,
            "paid orders",
            format!("cannot be read: {error}"),
            advice,
        ));
    }

    Ok(report)
}
