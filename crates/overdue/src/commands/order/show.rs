//! `overdue order show`: prints an order with its payments, items and history.

use order::{Deadline, OrderId};
use serde::Serialize;
use shop::{OrderError, OrderView, TimelineEntry};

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
    timeline: Vec<TimelineEntry>,
}

/// Prints an order, its items and its history.
pub(super) async fn show(database: &DatabaseSettings, id: &OrderId, json: bool) -> Result<(), Failure> {
    let mut connection = servers::migrated_database(database).await?;
    let id = shop::stored_id(&mut connection, id).await?;
    let order = match shop::show(&mut connection, &id).await {
        Err(error @ OrderError::Unknown(_)) if are_remote(database).await? => {
            return Err(error.for_remote_orders().into());
        }
        order => order?,
    };
    let timeline = shop::timeline(&mut connection, &id).await?;
    let order = OrderWithTimeline { order, timeline };
    if json {
        print_json(&order)?;
    } else {
        print_lines(&order);
    }
    Ok(())
}

fn print_lines(OrderWithTimeline { order, timeline }: &OrderWithTimeline) {
    // IDs, SKUs and reasons come from other programs.
    let print = |line: std::fmt::Arguments<'_>| print(escape(&line.to_string()));
    print(format_args!("order     {}", order.id));
    let overdue = if order.overdue {
        " (past its deadline, closes within two minutes unless it was paid; if not, see `overdue parked list --order`)"
    } else {
        ""
    };
    print(format_args!("status    {}{overdue}", order.status));
    print(format_args!("amount    {} {} (smallest unit)", order.amount_minor, order.currency));
    let deadline =
        if order.has_deadline { Deadline::at(order.payment_deadline).to_string() } else { "none".to_owned() };
    print(format_args!("deadline  {deadline}"));
    if let Some(transaction) = &order.transaction_id {
        print(format_args!("payment   {transaction}"));
    }
    for payment in &order.payments {
        let refund = payment.refund.as_ref().map_or(String::new(), |refund| format!(", refund {refund}"));
        print(format_args!(
            "trade     {} at {}, prepay {}, {}{refund}",
            payment.trade_no, payment.gateway, payment.prepay, payment.state
        ));
    }
    for item in &order.items {
        print(format_args!("item      {} x {}", item.quantity, item.sku));
    }
    for entry in timeline {
        let operator = entry.operator.as_ref().map_or(String::new(), |operator| format!(" for {operator}"));
        let at = Deadline::at(entry.at);
        print(format_args!("log       {at}  {} ({}, by {}{operator})", entry.what, entry.detail, entry.actor));
    }
}
