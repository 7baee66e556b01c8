use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use order::Receipt;
use store::{OrderStore, Payment, ServerTime, StoreError, UnmatchedPayment};

use crate::call::failure_history::{FailureHistory, Problem, ReadinessCheck};
use crate::call::isolate_failures::is_about_orders;
use crate::gateway::trade_answer::payment_of;

/// `SharedStore` is the order store with the failure history of this process, which shows whether a single order or the
/// database is at fault. All parts that settle orders use copies, which share the history.
#[derive(Clone)]
pub struct SharedStore {
    pub(crate) store: Arc<dyn OrderStore>,
    pub(crate) loads: FailureHistory,
    pub(crate) writes: FailureHistory,
}

impl SharedStore {
    /// Returns a shared store without a history.
    #[must_use]
    pub fn new(store: Arc<dyn OrderStore>) -> Self {
        Self { store, loads: FailureHistory::default(), writes: FailureHistory::default() }
    }

    /// Returns a copy that shares the history, but makes its calls through `store`, which has connections of its own.
    #[must_use]
    pub fn through(&self, store: Arc<dyn OrderStore>) -> Self {
        Self { store, ..self.clone() }
    }

    /// Returns the problem that keeps every order from being settled, if there is one, and its duration.
    #[must_use]
    pub fn problem(&self) -> Option<(String, Duration)> {
        let Problem { text, since, .. } = self.writes.problem().or_else(|| self.loads.problem())?;
        Some((text, since.elapsed()))
    }

    /// Records money that cannot be credited, unless the shop reports that it has recorded the payment itself. Returns
    /// true if an operator must decide about the money.
    pub(crate) async fn record_unmatched(&self, unmatched: &UnmatchedPayment) -> Result<bool, StoreError> {
        if let Some(payment) = payment_of_unmatched(unmatched) {
            match self.store.is_payment_recorded(&payment).await {
                Ok(true) => return Ok(false),
                Err(error) if !is_about_orders(&error) => return Err(error),
                // Without a clear answer from the shop, an operator decides.
                Ok(false) | Err(_) => {}
            }
        }
        self.store.record_unmatched_payments(std::slice::from_ref(unmatched)).await.map(|()| true)
    }
}

/// Returns `None` if the gateway has reported too little about the money.
fn payment_of_unmatched(unmatched: &UnmatchedPayment) -> Option<Payment> {
    let UnmatchedPayment { id, gateway, trade_no, money, .. } = unmatched;
    let (transaction_id, amount) = (money.transaction_id.clone()?, money.amount.clone()?);
    let receipt = Receipt { transaction_id, paid_at: money.paid_at, amount, combined: false };
    Some(payment_of(id.as_ref()?, gateway, trade_no, receipt))
}

impl ReadinessCheck for SharedStore {
    fn ready(&self) -> BoxFuture<'_, Result<ServerTime, StoreError>> {
        self.store.ready()
    }
}

#[cfg(test)]
mod tests;
