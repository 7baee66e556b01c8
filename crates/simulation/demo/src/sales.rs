//! The facts that the reconciliation at the end of the demo must confirm.

use time::OffsetDateTime;

use crate::gateway::DemoGateway;

/// Sales of one demo, according to the simulated shop and the simulator's ledger.
#[derive(Debug)]
pub struct Sales {
    /// Orders of this demo.
    pub orders: OrderIds,
    /// Time before the first order.
    pub since: OffsetDateTime,
    /// Number of payments at the gateways, including the refunded ones.
    pub payments: u64,
    /// Number of refunds at the gateways.
    pub refunds: u64,
    /// Number of payments that are expected to have no paid order. Only a dry run leaves any.
    pub missed_payments: u64,
}

/// IDs that separate the orders of one demo from those of earlier ones.
#[derive(Debug)]
pub enum OrderIds {
    /// IDs with this prefix.
    Prefix(String),
    /// Numbers from this one on.
    From(u64),
}

impl Sales {
    pub(crate) fn at(gateway: &DemoGateway, orders: OrderIds) -> Self {
        let ledger = gateway.counts();

        Self {
            orders,
            // Statements have only whole seconds.
            since: gateway.started_at - time::Duration::SECOND,
            payments: (ledger.paid + ledger.refunded).unsigned_abs(),
            refunds: ledger.refunds.unsigned_abs(),
            missed_payments: 0,
        }
    }
}

impl OrderIds {
    /// Returns true if the order belongs to this demo.
    #[must_use]
    pub fn contains(&self, id: &str) -> bool {
        match self {
            Self::Prefix(prefix) => id.starts_with(prefix),
            Self::From(first) => id.parse().is_ok_and(|id: u64| id >= *first),
        }
    }
}
