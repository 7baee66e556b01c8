//! Page of the recent refunds.

use askama::Template;
use axum::response::Response;
use helpdesk::{refund_cause, refund_error};
use store::StoreError;
use store::money::{RefundRecord, Refunds};

use crate::console::ConsoleState;
use crate::layout::{Layout, render};
use crate::page::ROWS;
use crate::page::order_numbers::OrderNumbers;

#[derive(Template)]
#[template(path = "refunds.html")]
struct RefundsPage {
    layout: Layout,
    rows: Result<Vec<RefundRecord>, StoreError>,
    numbers: OrderNumbers,
}

pub(crate) async fn show(console: ConsoleState, layout: Layout) -> Response {
    let rows = Refunds::new(console.client()).recent(ROWS).await;
    let ids: Vec<&str> = rows.iter().flatten().map(|row| row.order_id.as_str()).collect();

    render(&RefundsPage {
        layout: layout.without_refresh(),
        numbers: OrderNumbers::load(&console, &ids).await,
        rows,
    })
}
