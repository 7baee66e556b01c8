//! Compares the sums that Overdue reports with the money at the gateway.

use gateway_sim::State;

use crate::stage::Stage;

/// Returns the difference between the audit's balance and the money at the gateway, if there is one.
pub(crate) async fn imbalance(stage: &Stage) -> Option<String> {
    let trades = stage.gateway.ledger().trades().into_values();
    let paid = trades.filter(|trade| matches!(trade.state, State::Paid | State::Refunded));
    let at_gateway: i64 = paid.map(|trade| trade.amount_minor).sum();

    let balances = stage.world.audit_report().await.balances;
    let received: i64 = balances.iter().map(|balance| balance.received_minor).sum();
    let is_explained = balances
        .iter()
        .all(|balance| balance.unexplained == 0 && balance.deciding_minor == 0);

    if received == at_gateway && is_explained {
        return None;
    }
    Some(format!("the gateway has {at_gateway}, the audit {balances:?}"))
}

/// Returns the difference between the refunds that are listed as succeeded and those that Overdue has made at the
/// gateway, if there is one.
pub(crate) async fn misreported_refunds(stage: &Stage) -> Option<String> {
    let listed = stage.world.succeeded_refunds().await;
    let listed_minor: i64 = listed.iter().filter_map(|refund| refund["amount_minor"].as_i64()).sum();

    let made = stage.gateway.ledger().refunds();
    let made_minor: i64 = made.values().map(|refund| refund.amount_minor).sum();

    if (listed.len(), listed_minor) == (made.len(), made_minor) {
        return None;
    }
    Some(format!(
        "the gateway has {} refunds of {made_minor}, the list {} of {listed_minor}",
        made.len(),
        listed.len()
    ))
}
