//! Two ways in which the payment queue saves a sync. Orders in Overdue's database close without one while most of them
//! simply close (the *fast path*), and a shop's orders move to the gateway queue by their copies.

use std::time::{Duration, Instant};

use order::{OrderId, OrderStatus};
use store::orders::{DirectClose, ItemReply, OrderCopies};

use super::Resolver;
use super::order_progress::OrderProgress;
use crate::call::retry_until::Interrupted;
use crate::outcome::OrderOutcome;
use crate::resolve::batch_progress::BatchProgress;
use crate::resolve::handler::Context;
use crate::resolve::order_source::OrderSource;

/// Maximum time on the fast path without a load. Only a load returns the order store's exact time, which pipelines need
/// to wait for deadlines.
const FAST_PATH_TIME_MAX: Duration = Duration::from_secs(10);

impl Resolver {
    /// Gives an outcome to the orders that need no sync. All others stay open for the first round.
    pub(super) async fn take_shortcuts(
        &self,
        progress: &mut OrderProgress<'_>,
        context: &Context,
    ) -> Result<(), Interrupted> {
        if self.rules.source != OrderSource::PaymentQueue || progress.batch.open.is_empty() {
            return Ok(());
        }

        let capabilities = self.store.inner.capabilities();
        if let Some(store) = capabilities.direct_close
            && self.is_fast_path_enabled()
        {
            self.close_without_loading(store, progress, context).await?;
        }
        if let Some(copies) = capabilities.copies
            && !self.gateways.is_empty()
        {
            self.hand_over_by_copies(copies, progress).await;
        }
        Ok(())
    }

    /// The fast path: closes the orders that are due and have no trade, without loading them.
    async fn close_without_loading(
        &self,
        store: &dyn DirectClose,
        progress: &mut OrderProgress<'_>,
        context: &Context,
    ) -> Result<(), Interrupted> {
        let ids = std::mem::take(&mut progress.batch.open);
        let isolator = self.write_isolator(context, "orders cannot be closed");
        let close = |part| store.close_due(part, &context.by, context.trace.as_ref());
        let closed = isolator.call(&ids, |id| id, progress.batch.result.time, close).await?;

        // The reply has no valid time unless an order was closed. In that case, discard it and load all orders.
        let has_closed_any = closed.items.values().any(|item| matches!(item, ItemReply::Done(_)));
        if !has_closed_any {
            progress.batch.open = ids;
            return Ok(());
        }

        progress.batch.result.time = closed.time;
        progress.batch.result.is_time_exact = false;
        self.apply_closes(closed, &[], progress);
        Ok(())
    }

    fn is_fast_path_enabled(&self) -> bool {
        self.fast_path_until.lock().is_some_and(|until| Instant::now() < until)
    }

    /// Enables the fast path if at least three quarters of this batch were closed, and disables it otherwise, because
    /// its extra call is wasted on orders that must be loaded anyway.
    pub(super) fn update_fast_path(&self, batch: &BatchProgress<'_, OrderId>) {
        let outcomes = &batch.result.outcomes;
        let closed = outcomes
            .values()
            .filter(|outcome| **outcome == OrderOutcome::Closed)
            .count();
        let has_closed_most = closed > 0 && closed * 4 >= outcomes.len() * 3;

        let mut fast_path_until = self.fast_path_until.lock();
        if !has_closed_most {
            *fast_path_until = None;
        } else if batch.result.is_time_exact {
            *fast_path_until = Some(Instant::now() + FAST_PATH_TIME_MAX);
        }
    }

    /// Hands over the orders whose copies are due and have an open trade. An outdated copy can make an order wait for a
    /// gateway, but changes nothing, because the gateway queue syncs each order before it contacts a gateway.
    async fn hand_over_by_copies(&self, copies: &dyn OrderCopies, progress: &mut OrderProgress<'_>) {
        // The sync loads the copies too, and handles their errors.
        let Ok(Some(mut loaded)) = copies.load_copies(&progress.batch.open).await else {
            return;
        };

        // An ended copy is synced here, because the shop may have reopened the order or reused its ID.
        loaded
            .items
            .retain(|_, copy| matches!(copy, ItemReply::Done(copy) if copy.facts.status == OrderStatus::Pending));
        let plan = self
            .rules
            .plan(&progress.due_orders(&loaded), &progress.responses, loaded.time.now());

        let BatchProgress { result, open, .. } = &mut progress.batch;
        let is_handed_over =
            |(_, outcome): &(OrderId, OrderOutcome)| matches!(outcome, OrderOutcome::HandedOver { .. });
        result.time = loaded.time;
        result.outcomes.extend(plan.outcomes.into_iter().filter(is_handed_over));
        open.retain(|id| !result.outcomes.contains_key(id));
    }
}
