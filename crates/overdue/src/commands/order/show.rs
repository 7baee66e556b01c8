//! `overdue order show`: explains an order, then prints its records: payments, items and history.

use database::Client;
use helpdesk::{Language, Locale, ON_REQUEST, OrderPayment, OrderState, Standing};
use order::{Deadline, OrderId};
use runtime::servers;
use serde::Serialize;
use serde_json::{Value, json};
use settings::failure::Failure;
use settings::{DatabaseSettings, ShopSettings};
use shop::{OrderError, OrderView, TimelineEntry};
use shop_types::GatewayName;
use store::money::CurrentOutcome;
use terminal::output::{escape, print, print_json};
use time::OffsetDateTime;

use super::explanation::Explanation;
use crate::commands::helpdesk_access::open_helpdesk;
use crate::commands::order_lookup::{ORDER_HELP, order_to_show};

#[derive(Debug, clap::Args)]
pub(crate) struct ShowArgs {
    #[command(flatten)]
    database: DatabaseSettings,
    #[arg(help = ORDER_HELP, value_name = "ORDER")]
    id: String,
    /// Output as JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    shop: ShopSettings,
}

/// Order with its history, in the form of `GET /orders/{id}` and `GET /orders/{id}/timeline`, and its state.
#[derive(Serialize)]
struct OrderWithTimeline<'a> {
    #[serde(flatten)]
    stored: Option<&'a OrderView>,
    #[serde(flatten)]
    uncopied: Option<Value>,
    /// True if the order meets no condition of the shop file. `status` has only four values, and is `cancelled` then.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    unclassified: bool,
    timeline: &'a [TimelineEntry],
    state: Explanation,
}

/// Line of the text output, with its label.
type Line = (&'static str, String);

/// Prints an order. Fails if it does not exist, after printing what is left of it, such as a payment.
pub(super) async fn show(args: &ShowArgs) -> Result<(), Failure> {
    let mut connection = servers::migrated_database(&args.database).await?;
    let client = servers::migrated_client(&args.database).await?;
    let helpdesk = open_helpdesk(&args.shop, &client).await;
    let id = shop::stored_id(&mut connection, &order_to_show(&helpdesk, &args.id).await?).await?;

    let state = helpdesk.order_state(&id).await?;
    if state.is_unknown() {
        return Err(not_found(id, &state));
    }

    let stored = unless_unknown(shop::show(&mut connection, &id).await)?;
    let timeline = unless_unknown(shop::timeline(&mut connection, &id).await)?.unwrap_or_default();
    let unclassified = match stored {
        Some(_) => !store::orders::remote::unclassified_among(&client, &[id.as_str()])
            .await?
            .is_empty(),
        None => state.order.standing == Standing::Unclassified,
    };

    let locale = helpdesk.locale(Language::English, OffsetDateTime::now_utc());
    let explanation = Explanation::of(&state, &locale);
    if args.json {
        print_json(&OrderWithTimeline {
            stored: stored.as_ref(),
            uncopied: stored.is_none().then(|| uncopied_fields(&id, &state)),
            unclassified,
            timeline: &timeline,
            state: explanation,
        })?;
    } else {
        print_lines(explanation.lines(&locale));
        print("");
        print_lines(order_lines(&id, &state, stored.as_ref(), unclassified));
        print_lines(stored.iter().flat_map(|order| trade_lines(order, &state)));
        print_lines(payment_lines(&client, &id, &state).await?);
        print_lines(problem_lines(&state, &locale));

        let items = stored.iter().flat_map(|order| &order.items);
        print_lines(items.map(|item| ("item", format!("{} x {}", item.quantity, item.sku))));
        print_lines(timeline.iter().map(log_line));
    }

    if stored.is_none() && !state.order.exists() {
        return Err(not_found(id, &state));
    }
    Ok(())
}

fn not_found(id: OrderId, state: &OrderState) -> Failure {
    match &state.stale {
        Some(stale) => Failure::negative(escape(&format!(
            "order {id} has not been seen here, and cannot be read from the shop: {}",
            stale.error
        ))),
        None => OrderError::Unknown(id).into(),
    }
}

fn unless_unknown<T>(result: Result<T, OrderError>) -> Result<Option<T>, OrderError> {
    match result {
        Err(OrderError::Unknown(_)) => Ok(None),
        result => result.map(Some),
    }
}

/// Returns the fields of [`OrderView`] for an order that has no row in Overdue's database.
fn uncopied_fields(id: &OrderId, state: &OrderState) -> Value {
    let order = &state.order;
    let text = |at| Deadline::at(at).to_string();
    let status: &str = match order.standing {
        Standing::Unclassified => Standing::Cancelled.into(),
        standing => standing.into(),
    };

    json!({
        "id": id.as_str(),
        "status": order.exists().then_some(status),
        "amount_minor": order.amount.as_ref().map(|amount| amount.minor),
        "currency": order.amount.as_ref().map(|amount| &amount.currency),
        "payment_deadline": order.deadline.map(text),
        "overdue": order.is_overdue,
        "created_at": order.created_at.map(text),
        "paid_at": null,
        "closed_at": null,
        "transaction_id": null,
        "payments": [],
        "items": [],
        "log": [],
    })
}

fn print_lines(lines: impl IntoIterator<Item = Line>) {
    // Every line is escaped, because IDs, SKUs and reasons come from other programs.
    for (label, text) in lines {
        print(format_args!("{label:<10}{}", escape(&text)));
    }
}

fn order_lines(id: &OrderId, state: &OrderState, stored: Option<&OrderView>, is_unclassified: bool) -> Vec<Line> {
    let order = &state.order;
    let current: &str = order.standing.into();
    let status = match stored {
        _ if is_unclassified => Standing::Unclassified.into(),
        Some(stored) => stored.status.as_str(),
        None => current,
    };
    let overdue = if order.is_overdue { " (past its deadline)" } else { "" };

    let mut lines = vec![("order", id.to_string()), ("status", format!("{status}{overdue}"))];
    if state.is_remote && status != current {
        lines.push(("shop", format!("{current}; `status` is that of Overdue's copy")));
    }

    let deadline = order
        .deadline
        .map_or_else(|| "none".to_owned(), |at| Deadline::at(at).to_string());
    lines.extend(order.amount.as_ref().map(|amount| ("amount", amount.readable())));
    let paused = if order.is_paused { " (paused)" } else { "" };
    lines.push(("deadline", format!("{deadline}{paused}")));
    lines.extend(order.transaction_id.clone().map(|transaction| ("payment", transaction)));
    lines
}

fn trade_lines(order: &OrderView, state: &OrderState) -> impl Iterator<Item = Line> {
    order
        .payments
        .iter()
        .filter(|trade| trade.gateway != GatewayName::NONE)
        .map(|trade| {
            let mut unpaid = state.other_trades.iter();
            let unpaid = unpaid.find(|other| other.trade_no == trade.trade_no && other.gateway == trade.gateway);
            let result = unpaid.map_or("paid", |trade| trade.label(Language::English));
            let refund = match trade.refund.as_deref() {
                Some("needs_person") => ", needs attention".to_owned(),
                Some(state) => format!(", refund {state}"),
                None => String::new(),
            };

            (
                "trade",
                format!("{} at {}: {result}{refund}", trade.trade_no, trade.gateway),
            )
        })
}

/// Returns the received payments with the codes of the decision table.
async fn payment_lines(client: &Client, id: &OrderId, state: &OrderState) -> Result<Vec<Line>, Failure> {
    let mut lines = Vec::new();

    for payment in store::money::payments_of_order(client, id).await? {
        // The stored amount may be the rest after a refund.
        let is_rest = |paid: &OrderPayment| paid.transaction_id == payment.transaction_id && paid.amount.is_none();
        let amount = payment
            .amount()
            .filter(|_| !state.payments.iter().any(is_rest))
            .map_or_else(|| "an unknown amount".to_owned(), |amount| amount.readable());
        let number = payment.transaction_id.as_ref().unwrap_or(&payment.trade_no);
        let outcome = match payment.outcome {
            CurrentOutcome::Unknown => "no outcome",
            outcome => outcome.code(),
        };
        let reason = payment
            .reason
            .as_ref()
            .map_or(String::new(), |reason| format!(" ({reason})"));

        lines.push((
            "received",
            format!("{amount} at {} as {number}: {outcome}{reason}", payment.gateway),
        ));
    }
    Ok(lines)
}

/// Returns the advice for each entry under the code of its reason, and the reason why an overdue order is pending.
fn problem_lines(state: &OrderState, locale: &Locale) -> Vec<Line> {
    let mut lines = Vec::new();
    for item in &state.attention {
        lines.extend(
            item.reason()
                .map(|code| ("advice", format!("{code}: {}", item.advice(locale)))),
        );
    }

    if state.order.is_overdue {
        let outage = state
            .stale
            .as_ref()
            .map(|_| "the shop cannot be read from here".to_owned());
        lines.extend(state.obstacle.clone().or(outage).map(|reason| ("obstacle", reason)));
    }
    lines
}

fn log_line(entry: &TimelineEntry) -> Line {
    let operator = entry
        .operator
        .as_ref()
        .map_or(String::new(), |operator| format!(" for {operator}"));
    let actor = match entry.actor.as_str() {
        ON_REQUEST => "on request".to_owned(),
        actor => format!("by {actor}"),
    };
    let (at, what) = (Deadline::at(entry.at), entry.what.replace("entry ", "problem "));

    ("log", format!("{at}  {what} ({}, {actor}{operator})", entry.detail))
}
