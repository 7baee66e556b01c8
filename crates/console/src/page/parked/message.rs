//! Page of one parked message, with its headers and body.

use askama::Template;
use axum::extract::Path;
use axum::response::Response;
use serde_json::Value;
use store::{ParkedRow, ParkedTable, StoreError};

use crate::console::ConsoleState;
use crate::format::{hex_dump, number, plain};
use crate::layout::{Layout, render};
use crate::text::fill;

#[derive(Template)]
#[template(path = "parked_message.html")]
struct MessagePage {
    l: Layout,
    message: Result<Option<ParkedRow>, StoreError>,
    id: String,
    has_broker: bool,
}

/// Maximum number of bytes of a body that the page shows.
const BYTES_SHOWN_MAX: usize = 8 * 1024;

/// Maximum number of orders that the page links to.
const ORDERS_SHOWN_MAX: usize = 100;

pub(crate) async fn show(console: ConsoleState, l: Layout, Path(id): Path<String>) -> Response {
    let l = Layout {
        title: format!("{} {}", l.t.message, plain(&id)),
        ..l
    }
    .without_refresh();
    let message = match id.parse() {
        Ok(id) => ParkedTable::new(console.client()).get(id).await,
        Err(_) => Ok(None),
    };
    render(&MessagePage {
        message,
        id,
        has_broker: console.context.broker.is_some(),
        l,
    })
}

/// Beginning of a message's body.
struct ShownBody {
    text: String,
    hex: String,
    /// Note that the body is longer, if it is.
    left_out: Option<String>,
}

impl MessagePage {
    fn state(&self, row: &ParkedRow) -> String {
        let operator = row.changed_by.as_deref().unwrap_or_default();
        match row.state.as_str() {
            "requeued" => self.l.fill1(self.l.t.message_requeued, operator),
            "dropped" => self.l.fill1(self.l.t.message_dropped, operator),
            _ => self.l.t.message_held.to_owned(),
        }
    }

    fn body(&self, body: &[u8]) -> ShownBody {
        let shown = &body[..body.len().min(BYTES_SHOWN_MAX)];
        let left_out = (shown.len() < body.len()).then(|| {
            fill(
                self.l.t.bytes_left_out,
                &[&number(shown.len() as u64), &number(body.len() as u64)],
            )
        });
        ShownBody {
            text: plain(&String::from_utf8_lossy(shown)),
            hex: hex_dump(shown),
            left_out,
        }
    }

    /// Formats the value of a header or property: a string without its quotes, and any other value as JSON.
    fn value(&self, value: &Value) -> String {
        value.as_str().map_or_else(|| plain(&value.to_string()), plain)
    }
}
