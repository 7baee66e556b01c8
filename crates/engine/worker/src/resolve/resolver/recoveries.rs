//! Counts recovered payments: those that a query has found, and with which Overdue has paid a waiting order.

use store::StoreError;
use store::orders::{ItemReply, Payment, PaymentOutcome, Reply};

use super::Resolver;
use crate::resolve::order_source::OrderSource;

/// Attempts while other processes lock the totals. They are limited, because the batch waits for them.
const ATTEMPTS_MAX: u32 = 5;

impl Resolver {
    /// Counts the recovered ones among `payments`. A failure is only logged, because no outcome depends on it.
    pub(super) async fn count_recovered(&self, payments: &[Payment], reply: &Reply<PaymentOutcome>) {
        // A notification that names only its trade causes a query too, but was not lost.
        if self.rules.source == OrderSource::Notification {
            return;
        }

        let has_paid =
            |payment: &&Payment| reply.items.get(&payment.id) == Some(&ItemReply::Done(PaymentOutcome::Paid));
        let paid: Vec<Payment> = payments.iter().filter(has_paid).cloned().collect();
        if paid.is_empty() {
            return;
        }

        for attempt in 1..=ATTEMPTS_MAX {
            match self.store.inner.count_recovered(&paid).await {
                Ok(amounts) => self.gateways.metrics.recoveries.count(&amounts),
                Err(StoreError::Busy(_)) if attempt < ATTEMPTS_MAX => continue,
                Err(error) => tracing::warn!(%error, "recovered payments cannot be counted"),
            }
            break;
        }
    }
}
