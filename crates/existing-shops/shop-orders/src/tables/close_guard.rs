//! Keeps a delayed close away from an order that was closed or put on hold in the meantime, and waits again. Its row in
//! the shop looks unchanged, so only Overdue's copy shows that the customer has a new time to pay.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use async_trait::async_trait;
use connector::CloseGuard;
use order::OrderId;
use store::orders::CloseRequest;
use store::orders::remote::RemoteOrderTable;

/// Longest time for which the shop's rows stay locked while Overdue's database does not respond.
const QUERY_MAX: Duration = Duration::from_secs(3);

/// Compares the requests of one call with the current copies of their orders.
pub(super) struct CopyGuard<'a> {
    table: &'a RemoteOrderTable,
    requests: HashMap<&'a OrderId, &'a CloseRequest>,
}

impl<'a> CopyGuard<'a> {
    pub(super) fn new(table: &'a RemoteOrderTable, requests: &'a [CloseRequest]) -> Self {
        let requests = requests.iter().map(|request| (&request.id, request)).collect();
        Self { table, requests }
    }
}

#[async_trait]
impl CloseGuard for CopyGuard<'_> {
    async fn outdated_among(&self, ids: &[OrderId]) -> Result<HashSet<OrderId>, String> {
        let requests: Vec<&CloseRequest> = ids.iter().filter_map(|id| self.requests.get(id).copied()).collect();

        match tokio::time::timeout(QUERY_MAX, self.table.outdated_closes(&requests)).await {
            Ok(result) => result.map_err(|error| format!("Overdue's own database failed during a close: {error}")),
            Err(_) => Err(format!("Overdue's own database did not respond within {QUERY_MAX:?}")),
        }
    }
}
