//! Reads the current orders and records of some groups.

use std::collections::{BTreeSet, HashMap};

use crate::compare::group::{Group, Link, Source, trade_keys};
use crate::error::ReconcileError;
use crate::inputs::{ListedOrder, OrderSource, Records, Subject, TradeKey};

/// Maximum number of orders per call.
const ORDERS_MAX: usize = 1000;

/// Replaces the orders by their current state, and adds further orders of their payments. Returns false if the groups
/// have no orders.
pub(super) async fn orders(source: &dyn OrderSource, groups: &mut [Group]) -> Result<bool, ReconcileError> {
    let ids: BTreeSet<_> = groups.iter().flat_map(order_ids).cloned().collect();
    let ids = Vec::from_iter(ids);

    let mut current = HashMap::new();
    for chunk in ids.chunks(ORDERS_MAX) {
        let orders = source.current(chunk).await?;
        current.extend(orders.into_iter().map(|order| (order.id.clone(), order)));
    }

    let mut by_trade: HashMap<TradeKey<'_>, Vec<&ListedOrder>> = HashMap::new();
    for order in current.values() {
        for trade in &order.trades {
            by_trade.entry(trade.key()).or_default().push(order);
        }
    }

    for group in groups {
        replace_orders(group, &current);

        let listed = group.payments.iter().filter(|payment| payment.source != Source::Query);
        let keys: BTreeSet<_> = listed.flat_map(|payment| trade_keys(&payment.row)).collect();
        let sharing = keys.iter().filter_map(|key| by_trade.get(key)).flatten();

        group.orders.extend(sharing.copied().cloned());
        group.remove_repeated_orders();
    }

    Ok(!ids.is_empty())
}

/// Reads the handling of all payments, orders and refunds.
pub(super) async fn handling(records: Option<&dyn Records>, groups: &mut [Group]) -> Result<(), ReconcileError> {
    let Some(records) = records.filter(|_| !groups.is_empty()) else {
        return Ok(());
    };

    let subjects: Vec<_> = groups.iter().map(subjects).collect();
    let handling = records.handling(&subjects.concat()).await?;

    for (group, subjects) in groups.iter_mut().zip(subjects) {
        let with_handling = |subject| handling.get(&subject).map(|handling| (subject, *handling));
        group.handling = subjects.into_iter().filter_map(with_handling).collect();
    }

    Ok(())
}

fn order_ids(group: &Group) -> impl Iterator<Item = &String> {
    let of_refunds = group.own_refunds.iter().map(|refund| &refund.record.order_id);
    group.orders.iter().map(|order| &order.id).chain(of_refunds)
}

fn replace_orders(group: &mut Group, current: &HashMap<String, ListedOrder>) {
    for order in &mut group.orders {
        let Some(current) = current.get(&order.id) else {
            group.has_stale_order = true;
            continue;
        };

        // A number that the shop has overwritten meanwhile still belongs to the order.
        let mut earlier = std::mem::replace(order, current.clone());
        earlier.trades.retain(|trade| !order.trades.contains(trade));
        order.trades.extend(earlier.trades);
        order.payable = earlier.payable.or(order.payable);
    }

    for refund in &mut group.own_refunds {
        refund.order = current.get(&refund.record.order_id).map(Into::into);
    }
}

fn subjects(group: &Group) -> Vec<Subject> {
    let orders = group.orders.iter().map(|order| Subject::Order(order.id.clone()));
    let refunds = group
        .own_refunds
        .iter()
        .map(|refund| Subject::Refund(refund.record.refund_no.clone()));

    group
        .links()
        .iter()
        .map(Link::subject)
        .chain(orders)
        .chain(refunds)
        .collect()
}
