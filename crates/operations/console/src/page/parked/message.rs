//! Page of one parked message, with its headers and body.

use askama::Template;
use axum::extract::Path;
use axum::response::Response;
use helpdesk::ParkedAdvice;
use serde_json::Value;
use store::StoreError;
use store::parked::{ParkedRow, ParkedTable};
use support::format::number;

use super::selection::{can_requeue, operator_of};
use crate::console::ConsoleState;
use crate::format::{hex_dump, plain};
use crate::layout::{Layout, render};
use crate::page::order_numbers::OrderNumbers;

#[derive(Template)]
#[template(path = "parked_message.html")]
struct MessagePage {
    layout: Layout,
    numbers: OrderNumbers,
    message: Result<Option<ParkedRow>, StoreError>,
    id: String,
    advice: Option<ParkedAdvice>,
    has_broker: bool,
}

/// Maximum number of bytes of a body that the page shows.
const BYTES_SHOWN_MAX: usize = 8 * 1024;

/// Maximum number of orders that the page links to.
const ORDERS_SHOWN_MAX: usize = 100;

pub(crate) async fn show(console: ConsoleState, layout: Layout, Path(id): Path<String>) -> Response {
    let title = format!("{} {}", layout.texts.message(), plain(&id));
    let layout = layout.with_title(title).without_refresh();

    let message = match id.parse() {
        Ok(id) => ParkedTable::new(console.client()).get(id).await,
        Err(_) => Ok(None),
    };

    let orders = message.iter().flatten().flat_map(|row| &row.record.orders);
    let ids: Vec<&str> = orders.take(ORDERS_SHOWN_MAX).map(String::as_str).collect();
    let numbers = OrderNumbers::load(&console, &ids).await;

    let advice = match &message {
        Ok(Some(_)) => ParkedAdvice::load(&console.client()).await.ok(),
        _ => None,
    };

    render(&MessagePage {
        numbers,
        message,
        advice,
        id,
        has_broker: console.context.broker.is_some(),
        layout,
    })
}

/// Beginning of a message's body.
struct BodyPreview {
    text: String,
    hex: String,
    /// Note that the body is longer, if it is.
    truncation_note: Option<String>,
}

impl MessagePage {
    fn advice(&self, reason: &str) -> Option<String> {
        self.advice.as_ref()?.for_code(reason, self.layout.language())
    }

    fn state(&self, row: &ParkedRow) -> String {
        let operator = operator_of(row.changed_by.as_deref().unwrap_or_default());
        match row.state.as_str() {
            "requeued" => plain(&self.layout.texts.message_requeued(operator)),
            "dropped" => plain(&self.layout.texts.message_dropped(operator)),
            _ => self.layout.texts.message_parked().to_owned(),
        }
    }

    fn body(&self, body: &[u8]) -> BodyPreview {
        let shown = &body[..body.len().min(BYTES_SHOWN_MAX)];
        let truncation_note = (shown.len() < body.len()).then(|| {
            self.layout
                .texts
                .bytes_left_out(number(shown.len() as u64), number(body.len() as u64))
        });

        BodyPreview {
            text: plain(&String::from_utf8_lossy(shown)),
            hex: hex_dump(shown),
            truncation_note,
        }
    }

    /// Formats the value of a header or property: a string without its quotes, and any other value as JSON.
    fn value(&self, value: &Value) -> String {
        match value {
            Value::String(text) => plain(text),
            other => plain(&other.to_string()),
        }
    }
}
