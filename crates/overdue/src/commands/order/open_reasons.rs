//! Reasons why an order is still pending after its deadline.

use database::Client;
use order::{Deadline, OrderId};
use store::{HookCalls, ItemReply, OrderStep, ParkedTable, PostgresStore, StoreError};

/// Number of the order's last steps and parked messages that are read.
const ROWS_MAX: i64 = 50;

/// Explains why an overdue order is still pending. Returns at least one reason.
pub(super) async fn open_reasons(client: &Client, id: &OrderId) -> Result<Vec<String>, StoreError> {
    let mut reasons = Vec::new();

    let loaded = PostgresStore::new(client.clone())
        .load(std::slice::from_ref(id), None)
        .await;
    if let Ok(loaded) = &loaded
        && let Some(ItemReply::Done(order)) = loaded.items.get(id)
        && order.hold.is_some()
    {
        reasons.push("it was overdue before Overdue started, and waits for `overdue order close-old`".to_owned());
    }

    let parked = ParkedTable::new(client.clone()).of_order(id.as_str(), ROWS_MAX).await?;
    // `held` is the stored state of a parked message that waits for an operator.
    for message in parked.into_iter().filter(|message| message.state == "held") {
        reasons.push(format!(
            "parked as {}: {}",
            message.reason,
            message.detail.unwrap_or_default()
        ));
    }
    reasons.dedup();

    if reasons.is_empty() {
        let call = HookCalls::new(client.clone()).last(&[id]).await?.remove(id);
        let running = || "a call of the shop's hook may still be running".to_owned();
        reasons.extend(call.and_then(|call| call.error.or_else(|| call.is_held.then(running))));
    }

    if reasons.is_empty() {
        let steps = store::order_steps(client, id.as_str(), ROWS_MAX).await?;
        let attempts = [OrderStep::Blocked, OrderStep::GatewayQueried].map(OrderStep::as_str);
        let last_attempt = steps.iter().rfind(|step| attempts.contains(&step.step.as_str()));

        reasons.push(match last_attempt {
            Some(step) => format!("{} ({}, {})", step.detail, step.actor, Deadline::at(step.at)),
            None => "no attempt is recorded yet; if it stays open for two minutes, run `overdue doctor`".to_owned(),
        });
    }

    Ok(reasons)
}
