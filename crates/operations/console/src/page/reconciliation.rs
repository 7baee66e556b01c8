//! Page of the reconciled days. With `?gateway=` and `?day=`, the differences of one day.

use askama::Template;
use axum::response::Response;
use helpdesk::cause_name;
use store::StoreError;
use store::money::gateways_in_use;
use store::reconciliation::{DayDifference, StatementDay, UnknownPayments, day_differences, statement_days};

use super::listing::PageNumber;
use crate::console::{Console, ConsoleState};
use crate::format::encode;
use crate::layout::{Layout, render};

/// Maximum number of listed differences of a day.
const DIFFERENCES_MAX: i64 = 1_000;

#[derive(Template)]
#[template(path = "reconciliation.html")]
struct ReconciliationPage {
    layout: Layout,
    report: Result<Report, StoreError>,
}

struct Report {
    /// Days with their gateways, the newest first. Open unknown payments count as differences.
    days: Vec<(String, StatementDay)>,
    /// Differences, if one day is selected.
    differences: Option<Vec<DayDifference>>,
}

pub(crate) async fn show(console: ConsoleState, layout: Layout) -> Response {
    render(&ReconciliationPage {
        report: Box::pin(load(&console, &layout)).await,
        layout: layout.without_refresh(),
    })
}

async fn load(console: &Console, layout: &Layout) -> Result<Report, StoreError> {
    let client = &console.context.client;
    let unknown = UnknownPayments::new(client.clone()).totals().await?;

    let mut days = Vec::new();
    for gateway in gateways_in_use(client).await? {
        for mut day in statement_days(client, &gateway).await? {
            let of_day = unknown
                .iter()
                .filter(|total| total.day == day.date && total.gateway == gateway);
            day.open_differences += of_day.map(|total| total.count).sum::<i64>();
            days.push((gateway.clone(), day));
        }
    }
    days.sort_by_key(|(_, day)| std::cmp::Reverse(day.date));

    let query = &layout.request.query;
    let is_selected = |(gateway, day): &(String, StatementDay)| {
        gateway == query.get("gateway") && day.date.to_string() == query.get("day")
    };
    let Some(position) = days.iter().position(is_selected) else {
        return Ok(Report {
            days,
            differences: None,
        });
    };

    let (gateway, day) = days.swap_remove(position);
    let differences = Some(day_differences(client, &gateway, day.date, DIFFERENCES_MAX).await?);
    Ok(Report {
        days: vec![(gateway, day)],
        differences,
    })
}
