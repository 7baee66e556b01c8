//! The revision of an order, which a close uses for optimistic locking.
//!
//! A worker loads an order, queries its gateways, and passes the revision back when it requests the close. The close
//! locks the order, computes the revision again, and proceeds only if it is unchanged.
//!
//! Callers treat a revision as an opaque string. It is JSON instead of a hash, so that the connector can also read from
//! it which orders must close together, without a query.

use order::OrderId;
use serde::{Deserialize, Serialize};
use shop_types::{Revision, Trade};

use super::row::OrderRow;

/// All facts on which the close of a group of orders depends. The orders of a group share one revision.
#[derive(Serialize, Deserialize)]
pub(crate) struct GroupState {
    orders: Vec<WaitingOrder>,
    trades: Vec<Trade>,
}

/// Unpaid order of the group, encoded as the array `[id, deadline, amount_minor]`.
#[derive(Serialize, Deserialize)]
struct WaitingOrder(String, String, i64);

impl GroupState {
    /// Returns the revision of the group with these orders and trades.
    pub(super) fn encode(members: &[(&OrderId, &OrderRow)], trades: &[Trade]) -> Revision {
        let orders = members
            .iter()
            .filter(|(_, row)| row.is_waiting())
            .map(|(id, row)| WaitingOrder(id.to_string(), row.times.deadline.to_string(), row.amount.minor))
            .collect();
        let state = Self {
            orders,
            trades: trades.to_vec(),
        };

        // Serializing cannot fail, because a revision has only strings and numbers.
        Revision(serde_json::to_string(&state).unwrap_or_default())
    }

    /// Returns the waiting orders of the group with this revision, or none if the revision is malformed.
    pub(crate) fn order_ids(revision: &Revision) -> Vec<OrderId> {
        let Ok(state) = serde_json::from_str::<Self>(&revision.0) else {
            return Vec::new();
        };

        state
            .orders
            .iter()
            .filter_map(|WaitingOrder(id, ..)| OrderId::new(id).ok())
            .collect()
    }
}
