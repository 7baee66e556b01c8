//! `overdue order show`: prints an order with its payments, items and history.

use database::Client;
use order::{Deadline, Money, OrderId};
use serde::Serialize;
use shop::{OrderError, OrderView, TimelineEntry};
use store::{CurrentOutcome, OperatorReason, RefundRecord, Refunds, ShopStatus};

use super::open_reasons::open_reasons;
use crate::failure::Failure;
use crate::order_location::are_remote;
use crate::output::{escape, print, print_json};
use crate::servers;
use crate::settings::DatabaseSettings;

/// Order with its history, in the form of `GET /orders/{id}` and `GET /orders/{id}/timeline`.
#[derive(Serialize)]
struct OrderWithTimeline {
    #[serde(flatten)]
    order: OrderView,
    /// True if the order meets no condition of the shop file. `status` has only four values, and is `cancelled` then.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    unclassified: bool,
    timeline: Vec<TimelineEntry>,
}

/// Prints an order, its items and its history.
pub(super) async fn show(database: &DatabaseSettings, id: &OrderId, json: bool) -> Result<(), Failure> {
    let mut connection = servers::migrated_database(database).await?;
    let id = shop::stored_id(&mut connection, id).await?;

    let mut order = match shop::show(&mut connection, &id).await {
        Err(error @ OrderError::Unknown(_)) if are_remote(database).await? => {
            return Err(error.for_remote_orders().into());
        }
        order => order?,
    };
    let timeline = shop::timeline(&mut connection, &id).await?;

    let client = servers::migrated_client(database).await?;
    let unclassified = !store::unclassified_among(&client, &[id.as_str()]).await?.is_empty();

    if json {
        return Ok(print_json(&OrderWithTimeline {
            order,
            unclassified,
            timeline,
        })?);
    }

    if unclassified {
        ShopStatus::Unclassified.as_str().clone_into(&mut order.status);
    }

    let mut notes = payment_lines(&client, &id).await?;
    if order.overdue {
        for reason in open_reasons(&client, &id).await? {
            notes.push(format!("open      {reason}"));
        }
    }

    print_lines(&order, &timeline, &notes);
    Ok(())
}

/// Returns the received payments with their outcomes, and advice for those that need an operator.
async fn payment_lines(client: &Client, id: &OrderId) -> Result<Vec<String>, Failure> {
    let mut lines = Vec::new();
    let mut reasons = Vec::new();

    for payment in store::payments_of_order(client, id).await? {
        let amount = payment
            .amount()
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

        lines.push(format!(
            "received  {amount} at {} as {number}: {outcome}{reason}",
            payment.gateway
        ));
        reasons.extend(payment.reason.and_then(|reason| reason.parse::<OperatorReason>().ok()));
    }

    let entries = Refunds::new(client.clone()).of_order(id.as_str()).await?;
    reasons.extend(entries.iter().filter_map(RefundRecord::operator_reason));

    let occurring = OperatorReason::ALL.iter().filter(|reason| reasons.contains(reason));
    lines.extend(occurring.map(|reason| format!("advice    {}: {}", reason.code(), reason.advice())));
    Ok(lines)
}

fn print_lines(order: &OrderView, timeline: &[TimelineEntry], notes: &[String]) {
    // Every line is escaped, because IDs, SKUs and reasons come from other programs.
    let print = |line: std::fmt::Arguments<'_>| print(escape(&line.to_string()));

    print(format_args!("order     {}", order.id));
    let overdue = if order.overdue { " (past its deadline)" } else { "" };
    print(format_args!("status    {}{overdue}", order.status));

    let amount = Money {
        minor: order.amount_minor,
        currency: order.currency.clone(),
    };
    print(format_args!("amount    {}", amount.readable()));

    let deadline = if order.has_deadline {
        Deadline::at(order.payment_deadline).to_string()
    } else {
        "none".to_owned()
    };
    print(format_args!("deadline  {deadline}"));

    if let Some(transaction) = &order.transaction_id {
        print(format_args!("payment   {transaction}"));
    }
    for payment in &order.payments {
        let refund = match payment.refund.as_deref() {
            Some("needs_person") => ", needs an operator".to_owned(),
            Some(state) => format!(", refund {state}"),
            None => String::new(),
        };
        print(format_args!(
            "trade     {} at {}, prepay {}, {}{refund}",
            payment.trade_no, payment.gateway, payment.prepay, payment.state
        ));
    }

    for note in notes {
        print(format_args!("{note}"));
    }
    for item in &order.items {
        print(format_args!("item      {} x {}", item.quantity, item.sku));
    }

    for entry in timeline {
        let operator = entry
            .operator
            .as_ref()
            .map_or(String::new(), |operator| format!(" for {operator}"));
        let at = Deadline::at(entry.at);
        print(format_args!(
            "log       {at}  {} ({}, by {}{operator})",
            entry.what, entry.detail, entry.actor
        ));
    }
}
