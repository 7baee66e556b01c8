//! Page of the problems that need an operator, with the recent refunds below them.

use askama::Template;
use axum::response::Response;
use helpdesk::{AttentionCursor, AttentionPage, HelpdeskError, refund_cause, refund_error};
use store::StoreError;
use store::money::{RecordStatus, RefundRecord, Refunds};

use crate::console::{Console, ConsoleState};
use crate::format::{encode, money};
use crate::layout::{Layout, render};
use crate::page::ROWS;
use crate::page::order_numbers::OrderNumbers;

/// Maximum number of problems on a page.
const ITEMS_MAX: usize = 50;

#[derive(Template)]
#[template(path = "refunds.html")]
struct RefundsPage {
    layout: Layout,
    attention: Result<AttentionPage, HelpdeskError>,
    is_first_page: bool,
    recent: Result<RecentRefunds, StoreError>,
}

struct RecentRefunds {
    rows: Vec<RefundRecord>,
    numbers: OrderNumbers,
}

pub(crate) async fn show(console: ConsoleState, layout: Layout) -> Response {
    let after = layout.request.query.exact("after").and_then(AttentionCursor::parse);
    let attention = console.context.helpdesk.attention(after.as_ref(), ITEMS_MAX);
    let (attention, recent) = tokio::join!(attention, RecentRefunds::load(&console));

    render(&RefundsPage {
        layout: layout.without_refresh(),
        attention,
        is_first_page: after.is_none(),
        recent,
    })
}

impl RecentRefunds {
    async fn load(console: &Console) -> Result<Self, StoreError> {
        let rows = Refunds::new(console.client()).recent(ROWS).await?;

        let ids: Vec<&str> = rows.iter().map(|row| row.order_id.as_str()).collect();
        let numbers = OrderNumbers::load(console, &ids).await;
        Ok(Self { rows, numbers })
    }
}

impl RefundsPage {
    fn page_after(&self, cursor: &AttentionCursor) -> String {
        let cursor = encode(&cursor.to_string());
        self.layout.link(&format!("/console/refunds?after={cursor}"))
    }

    fn state(&self, refund: &RefundRecord) -> &'static str {
        let texts = self.layout.attention_texts();

        match refund.status {
            RecordStatus::Requested => texts.refund_requested(),
            RecordStatus::Processing => texts.refund_processing(),
            RecordStatus::Refunded => texts.refund_succeeded(),
            RecordStatus::NeedsOperator => texts.refund_needs_operator(),
            RecordStatus::Resolved(_) => texts.refund_resolved(),
        }
    }

    fn amount(&self, refund: &RefundRecord) -> String {
        match refund.amount() {
            Some(amount) => money(amount.minor, &amount.currency),
            None => self.layout.texts.not_known().to_owned(),
        }
    }

    fn cause(&self, refund: &RefundRecord) -> &'static str {
        refund_cause(refund, self.layout.language())
    }

    fn error(&self, refund: &RefundRecord) -> Option<String> {
        refund_error(refund, &self.layout.locale())
    }
}
