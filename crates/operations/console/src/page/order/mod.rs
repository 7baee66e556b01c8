//! The page of one order. It shows an [`OrderState`], and folds the technical details away: `records.rs` loads their
//! rows, `history.rs` lists past steps, and `next_steps.rs` predicts the coming ones.

mod history;
mod next_steps;
mod records;

use askama::Template;
use axum::extract::Path;
use axum::response::{IntoResponse as _, Redirect, Response};
use helpdesk::{Controls, Fate, Helpdesk, Locale, OrderState, Remark, SearchHit, SearchText, Standing, Step};
use http::StatusCode;
use order::OrderId;
use support::format::number;

use self::history::{HistoryEntry, history};
use self::next_steps::{NextStep, RunningRoles, next_steps};
use crate::console::{Console, ConsoleState};
use crate::format::{encode, plain};
use crate::layout::{Layout, render_with_status};
use crate::text::order::Texts;

/// Shortest refresh interval for a remote order, because each refresh reads the shop.
const REMOTE_REFRESH_S_MIN: u32 = 10;

#[derive(Template)]
#[template(path = "order.html")]
struct OrderPage {
    layout: Layout,
    locale: Locale,
    texts: Texts,
    id: String,
    /// `None` means that the text cannot be an ID.
    details: anyhow::Result<Option<OrderDetails>>,
    /// Other orders that have the ID as one of their numbers.
    others: Vec<SearchHit>,
}

struct OrderDetails {
    state: OrderState,
    /// Actions that can succeed in this process.
    controls: Controls,
    /// Status under which Overdue's database has the order, which may be one of the shop's own.
    own_status: Option<String>,
    items: Vec<String>,
    history: Vec<HistoryEntry>,
    next: Vec<NextStep>,
}

pub(crate) async fn show(console: ConsoleState, layout: Layout, Path(id): Path<String>) -> Response {
    page(&console, layout, &id).await
}

/// Returns the page of the order with this ID. The list of orders calls it for IDs that cannot be part of a path.
pub(crate) async fn page(console: &Console, mut layout: Layout, id: &str) -> Response {
    let helpdesk = &console.context.helpdesk;
    let (details, label, others) = tokio::join!(
        details(console, &layout, id),
        helpdesk.label(id),
        other_matches(helpdesk, id)
    );

    let status = match &details {
        Ok(details) if details.as_ref().is_none_or(OrderDetails::is_empty) => StatusCode::NOT_FOUND,
        _ => StatusCode::OK,
    };
    if status == StatusCode::NOT_FOUND && !others.is_empty() {
        return Redirect::to(&layout.link(&format!("/console/orders?id={}", encode(id)))).into_response();
    }

    layout.title = format!("{} {}", layout.texts.order(), plain(&label));
    if console.has_remote_orders() {
        layout.refresh_s_min = REMOTE_REFRESH_S_MIN;
    }

    let page = OrderPage {
        locale: layout.locale(),
        texts: Texts::of(layout.language()),
        id: id.to_owned(),
        details,
        others,
        layout,
    };
    render_with_status(status, &page)
}

async fn other_matches(helpdesk: &Helpdesk, id: &str) -> Vec<SearchHit> {
    let Ok(text) = SearchText::parse(id) else {
        return Vec::new();
    };

    // An error of the database is reported with the details.
    let found = helpdesk.search(&text).await.unwrap_or_default();
    let own = found.exact_hit(&text).map(|hit| hit.order.id.clone());
    found
        .hits
        .into_iter()
        .filter(|hit| Some(&hit.order.id) != own.as_ref())
        .collect()
}

async fn details(console: &Console, layout: &Layout, id: &str) -> anyhow::Result<Option<OrderDetails>> {
    let Ok(id) = OrderId::new(id) else {
        return Ok(None);
    };
    let id = shop::stored_id(&mut *console.context.pool.get().await?, &id).await?;

    let state = console.context.helpdesk.order_state(&id).await?;
    let records = records::load(console, &id, &state).await?;

    let roles = RunningRoles {
        relay: layout.has_role("relay"),
        worker: layout.has_role("worker"),
    };

    // Without a query here, the order goes to a worker, which queries the gateway only if the order is due.
    let mut controls = state.controls;
    controls.can_check &= console.can_query() || (state.step == Step::AwaitClose && records.order.is_some());

    let stored = records.order.as_ref();
    let items = stored.iter().flat_map(|order| &order.items);
    Ok(Some(OrderDetails {
        controls,
        own_status: stored.filter(|_| !state.is_remote).map(|order| order.status.clone()),
        items: items
            .map(|item| format!("{} × {}", item.sku, number(item.quantity)))
            .collect(),
        history: history(&records, layout),
        next: next_steps(&records, roles, &console.context.lanes, &layout.locale()),
        state,
    }))
}

impl OrderDetails {
    /// Returns true if the order does not exist, and nothing is recorded under its ID.
    fn is_empty(&self) -> bool {
        self.state.is_unknown() && self.state.stale.is_none() && self.history.is_empty()
    }

    fn status(&self) -> Option<&str> {
        match self.state.order.standing {
            Standing::Deleted | Standing::Missing | Standing::Unknown => None,
            standing @ Standing::Unclassified => self.own_status.as_deref().or(Some(standing.into())),
            standing => Some(standing.into()),
        }
    }

    /// Returns the transaction that the order names, if no gateway has reported a payment.
    fn unreported_transaction(&self) -> Option<&str> {
        self.state
            .order
            .transaction_id
            .as_deref()
            .filter(|_| self.state.payments.is_empty())
    }

    /// Returns true if the order waits, and only the shop can close or extend it.
    fn is_changed_in_shop(&self) -> bool {
        let is_waiting = matches!(
            self.state.step,
            Step::AwaitDeadline | Step::LeaveToShop | Step::ReleaseOldOrders
        );
        is_waiting && !self.controls.can_close
    }
}

impl OrderPage {
    fn search_link(&self) -> String {
        self.layout.link(&format!("/console/orders?id={}", encode(&self.id)))
    }

    /// Returns the link to the page that has the cause of the step, and its label.
    fn step_link(&self, state: &OrderState) -> Option<(String, &'static str)> {
        let layout = &self.layout;

        match state.step {
            Step::Search => Some((self.search_link(), self.texts.search())),
            Step::OpenParked => Some((layout.message(&state.parked_id?), self.texts.open_parked())),
            Step::StartWorker => Some((layout.link("/console/processes"), layout.texts.processes())),
            Step::AwaitGateway => Some((layout.link("/console/gateways"), layout.texts.gateways())),
            _ => None,
        }
    }

    /// Returns the CSS class for the colour of a payment.
    fn tone(&self, fate: &Fate) -> &'static str {
        match fate {
            Fate::Paid => "good",
            _ if fate.is_problem() => "bad",
            _ if fate.is_in_progress() => "warn",
            _ => "plain",
        }
    }
}
