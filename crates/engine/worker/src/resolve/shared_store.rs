use std::sync::Arc;
use std::time::Duration;

use database::ServerTime;
use futures_util::future::BoxFuture;
use store::StoreError;
use store::orders::{OrderStore, UnmatchedPayment};

use crate::call::failure_history::{FailureHistory, Problem, ReadinessCheck};

/// `SharedStore` is the order store with the failure history of this process, which shows whether a single order or the
/// database has caused a failure. All parts that settle orders use clones, which share the history.
#[derive(Clone)]
pub struct SharedStore {
    pub(crate) inner: Arc<dyn OrderStore>,
    pub(crate) loads: FailureHistory,
    pub(crate) writes: FailureHistory,
}

impl SharedStore {
    /// Returns a shared store without a history.
    #[must_use]
    pub fn new(store: Arc<dyn OrderStore>) -> Self {
        Self {
            inner: store,
            loads: FailureHistory::default(),
            writes: FailureHistory::default(),
        }
    }

    /// Returns a copy that shares the history, but makes its calls through `store`, which has its own connections.
    #[must_use]
    pub fn with_store(&self, store: Arc<dyn OrderStore>) -> Self {
        Self {
            inner: store,
            ..self.clone()
        }
    }

    /// Returns the problem that keeps every order from being settled, if there is one, and its duration.
    #[must_use]
    pub fn problem(&self) -> Option<(String, Duration)> {
        let Problem { text, since, .. } = self.writes.problem().or_else(|| self.loads.problem())?;
        Some((text, since.elapsed()))
    }

    /// Records a payment that cannot be credited. Returns true, and logs an error, if it needs an operator.
    pub(crate) async fn record_unmatched(&self, unmatched: &UnmatchedPayment) -> Result<bool, StoreError> {
        let needs_operator = self.inner.record_unmatched(unmatched).await?;

        if needs_operator {
            tracing::error!(
                gateway = unmatched.payment.gateway,
                trade = unmatched.payment.trade_no,
                problem = unmatched.problem,
                "a payment cannot be assigned to its order; an operator must decide"
            );
        }
        Ok(needs_operator)
    }
}

impl ReadinessCheck for SharedStore {
    fn ready(&self) -> BoxFuture<'_, Result<ServerTime, StoreError>> {
        self.inner.ready()
    }
}
