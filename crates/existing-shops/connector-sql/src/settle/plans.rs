//! Cache of the plan for closes. It expires, because the shop may add a trigger while Overdue runs.

use std::sync::Arc;
use std::time::{Duration, Instant};

use shop_file::{Catalog, Plan, Settlement};
use tokio::sync::Mutex;

use crate::database::Database;
use crate::driver::{Connection, SqlError};

/// Time after which the definitions of the tables are read again.
const AGE_MAX: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct PlanCache(Mutex<Option<Arc<CurrentPlan>>>);

/// Plan with the definitions on which it is based.
pub(super) struct CurrentPlan {
    pub(super) plan: Plan,
    pub(super) catalog: Catalog,
    read_at: Instant,
}

impl PlanCache {
    /// Returns the plan for a transaction with this number of orders.
    pub(super) async fn get(
        &self,
        database: &Database,
        connection: &mut Connection,
        order_count: usize,
    ) -> Result<Arc<CurrentPlan>, SqlError> {
        // One order runs the statements as written, which is correct whatever triggers and keys the tables have.
        let settlement = database.close_statements()?;
        if order_count == 1 && names_changed_tables(settlement) {
            return Ok(Arc::new(CurrentPlan {
                plan: Plan::sequential(settlement),
                catalog: Catalog::new(),
                read_at: Instant::now(),
            }));
        }

        let mut cached = self.0.lock().await;
        if let Some(current) = cached.as_ref().filter(|current| current.read_at.elapsed() < AGE_MAX) {
            return Ok(Arc::clone(current));
        }

        let catalog = database.catalog(connection).await?;
        let plan = Plan::batched(settlement, &catalog);

        let previous_blocker = cached.as_ref().and_then(|current| current.plan.batching_blocker());
        if let Some(reason) = plan.batching_blocker()
            && Some(reason) != previous_blocker
        {
            tracing::info!(%reason, "no statement of the shop file is batched; `overdue shop check` has details");
        }

        let current = Arc::new(CurrentPlan {
            plan,
            catalog,
            read_at: Instant::now(),
        });

        *cached = Some(Arc::clone(&current));

        Ok(current)
    }
}

/// Returns false if only the definitions show which tables of a join a statement changes, and must therefore lock.
fn names_changed_tables(settlement: &Settlement) -> bool {
    let unknown = Catalog::new();
    settlement
        .changes()
        .all(|change| change.statement.changed_tables(&unknown).len() <= 1)
}
