//! Page of the received payments. With `?format=csv`, the same selection is a download.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use askama::Template;
use axum::response::{IntoResponse as _, Response};
use helpdesk::payment_csv;
use http::StatusCode;
use http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use store::check::AUDIT_GRACE;
use store::money::{CurrentOutcome, ListedPayment, PaymentFilter, list_payments};
use terminal::csv_writer::CsvWriter;
use time::OffsetDateTime;

use super::listing::{PageNumber, Tally};
use super::order_numbers::OrderNumbers;
use crate::console::{Console, ConsoleState};
use crate::layout::{Layout, render_with_status};

/// Length of the period that is shown first, including today.
const PERIOD_DAYS: u8 = 7;

/// Limits of a list. A file is completed in memory, so that an error cannot truncate a download.
const PAYMENTS_MAX: usize = 250_000;
const READ_TIMEOUT: Duration = Duration::from_secs(50);

#[derive(Template)]
#[template(path = "payments.html")]
struct PaymentsPage {
    layout: Layout,
    /// First and last day, as they were entered.
    days: [String; 2],
    number: PageNumber,
    /// `None` means that the filter is invalid.
    list: Option<Result<List>>,
}

#[derive(Default)]
struct List {
    rows: Vec<ListedPayment>,
    numbers: OrderNumbers,
    total: Tally,
    incomplete_before: Option<OffsetDateTime>,
    csv: Option<Vec<u8>>,
}

pub(crate) async fn show(console: ConsoleState, layout: Layout) -> Response {
    let (query, locale) = (&layout.request.query, &layout.locale);
    let days = [("from", PERIOD_DAYS - 1), ("to", 0)].map(|(name, days_ago)| {
        let default = || locale.format(locale.start_of_day(days_ago), "%Y-%m-%d");
        query.optional(name).map_or_else(default, str::to_owned)
    });
    let number = PageNumber::of(&layout.request, PAYMENTS_MAX);

    let outcome = query.optional("outcome").map(str::parse).transpose().ok();
    let mut list = None;
    if let Some(((since, until), outcome)) = locale.period(&days[0], &days[1]).zip(outcome) {
        let filter = PaymentFilter {
            outcomes: Vec::from_iter(outcome),
            since: Some(since),
            until: Some(until),
        };
        let read = tokio::time::timeout(READ_TIMEOUT, Box::pin(load(&console, &layout, &filter, number)));
        list = Some(read.await.context("the list takes too long").flatten());
    }

    let status = match list {
        Some(Ok(List { csv: Some(file), .. })) => {
            let name = format!("attachment; filename=\"payments-{:.10}-{:.10}.csv\"", days[0], days[1]);
            return (
                [(CONTENT_TYPE, "text/csv; charset=utf-8"), (CONTENT_DISPOSITION, &name)],
                file,
            )
                .into_response();
        }
        Some(Ok(_)) => StatusCode::OK,
        Some(Err(_)) if query.get("format") != "csv" => StatusCode::OK,
        _ => StatusCode::UNPROCESSABLE_ENTITY,
    };
    render_with_status(
        status,
        &PaymentsPage {
            layout: layout.without_refresh(),
            days,
            number,
            list,
        },
    )
}

async fn load(console: &Console, layout: &Layout, filter: &PaymentFilter, number: PageNumber) -> Result<List> {
    // The query reads all payments, so a process runs one at a time.
    let _turn = console.payment_list.lock().await;

    let query = &layout.request.query;
    let mut list = List::default();
    let mut file = Vec::new();
    let mut writer = CsvWriter::new(&mut file, &payment_csv::HEADER)?;

    let is_download = query.get("format") == "csv";
    let visit = |payment: ListedPayment| {
        if query
            .optional("gateway")
            .is_some_and(|name| name != payment.status.gateway)
        {
            return Ok(());
        }

        let position = list.total.count;
        ensure!(
            position < PAYMENTS_MAX,
            "the period has more than {PAYMENTS_MAX} payments"
        );
        list.total.add(payment.status.amount());

        if is_download {
            payment_csv::write_row(&mut writer, &payment)?;
        } else if number.rows().contains(&position) {
            list.rows.push(payment);
        }
        Ok(())
    };
    let summary = list_payments(&console.context.client, filter, AUDIT_GRACE, visit).await?;
    writer.finish()?;

    let ids: Vec<&str> = list.rows.iter().map(|row| row.order_id.as_str()).collect();
    Ok(List {
        numbers: OrderNumbers::load(console, &ids).await,
        incomplete_before: summary.incomplete_before,
        csv: is_download.then_some(file),
        ..list
    })
}
