//! Sends reminders in batches: claims those that are due, loads their orders, queries the gateway if the customer has
//! started to pay, and records for each reminder whether it is sent, skipped or retried.

use std::time::Duration;

use futures_util::{FutureExt as _, StreamExt as _, stream};
use order::{OrderId, OrderStatus, ParkReason, PaymentState, TradeState, Verdict};
use periodic::{LoopName, Next, Periodic, Progress, Schedule, Warning};
use store::StoreError;
use store::orders::{ItemReply, LoadedOrder, ReceivedPayment, sync_apart};
use time::OffsetDateTime;
use tokio::time::Instant;

use crate::early::trade_search::{Priority, TradeSearch, started_trades};
use crate::gateway::gateways::Gateways;
use crate::gateway::trade_response::TradeResponse;
use crate::reminders::table::{DueReminder, ReminderAction, Reminders};
use crate::resolve::shared_store::SharedStore;

/// `ReminderSender` publishes due reminders of orders that are neither paid nor being paid.
pub(super) struct ReminderSender {
    pub(super) reminders: Reminders,
    pub(super) store: SharedStore,
    pub(super) gateways: Gateways,
}

/// Next step for a due reminder, given its loaded order.
enum NextStep<'o> {
    /// The action is clear without a query.
    Record(ReminderAction),
    /// The customer may have paid a trade of this order.
    Query(&'o LoadedOrder),
}

/// Limits of the time between two claims. The minimum lets due reminders accumulate, so that one SQL statement handles
/// many.
const PAUSE_MIN: Duration = Duration::from_millis(50);
const PAUSE_MAX: Duration = Duration::from_secs(1);

const CLAIM_MAX: i64 = 512;

/// `LEASE` is the time for which claimed reminders belong to this process. Gateways are queried only during the first
/// `QUERY_TIME_MAX` of it, so that time remains to record the results.
const LEASE: Duration = Duration::from_secs(20);
const QUERY_TIME_MAX: Duration = Duration::from_secs(10);

/// Number of orders whose gateways are queried at the same time. It is low, so that most of a gateway's simultaneous
/// calls remain for closes.
const ORDERS_IN_FLIGHT: usize = 16;

impl Periodic for ReminderSender {
    type Error = StoreError;

    fn schedule(&self) -> Schedule {
        Schedule::new(LoopName::Reminders, PAUSE_MAX)
    }

    async fn round(&mut self, _: &Progress) -> Result<Next, StoreError> {
        self.send_due().await.map(Next::After)
    }

    fn warn(error: &StoreError, warning: Warning) {
        tracing::warn!(%error, more = warning.more, "cannot send reminders");
    }
}

impl ReminderSender {
    /// Handles one batch, if any reminder is due. Returns the pause until the next.
    async fn send_due(&self) -> Result<Duration, StoreError> {
        match self.reminders.next_attempt_in().await? {
            Some(Duration::ZERO) => {}
            wait => return Ok(wait.unwrap_or(PAUSE_MAX).clamp(PAUSE_MIN, PAUSE_MAX)),
        }

        // The queries below must not use the only connection of `reminders`: they are not polled while `record` waits
        // for it.
        let may_pay_early = self.reminders.may_pay_early().await?;

        let started_at = Instant::now();
        let due = self.reminders.claim(CLAIM_MAX, LEASE).await?;

        let mut ids: Vec<OrderId> = due.iter().map(|reminder| reminder.id.clone()).collect();
        ids.sort_unstable();
        ids.dedup();
        let loaded = match sync_apart(&*self.store.inner, &ids).await {
            Ok(loaded) => loaded,
            Err(error) => {
                let retries: Vec<_> = due.iter().map(|reminder| (reminder, ReminderAction::Retry)).collect();
                self.record(&retries).await?;
                return Err(error);
            }
        };

        let mut decided = Vec::new();
        let mut queries = Vec::new();
        let until = started_at + QUERY_TIME_MAX;
        for reminder in &due {
            match next_step(reminder, loaded.get(&reminder.id)) {
                NextStep::Record(action) => decided.push((reminder, action)),
                NextStep::Query(order) => {
                    queries.push(self.check_trades(reminder, order, until, may_pay_early).boxed())
                }
            }
        }

        // Results are recorded as they arrive, so that no reminder waits for the gateway of another order.
        self.record(&decided).await?;
        let mut checked = stream::iter(queries)
            .buffer_unordered(ORDERS_IN_FLIGHT)
            .ready_chunks(due.len().max(1));
        while let Some(results) = checked.next().await {
            self.record(&results).await?;
        }

        Ok(PAUSE_MIN.saturating_sub(started_at.elapsed()))
    }

    /// Stores the action for each reminder. For `Send`, the store also writes the event `order.expiring`.
    async fn record(&self, results: &[(&DueReminder, ReminderAction)]) -> Result<(), StoreError> {
        if !results.is_empty() {
            let sent = self.reminders.record(results).await?;
            self.gateways.metrics().reminders.inc_by(sent);
        }
        Ok(())
    }

    /// Queries the trades of an order, because a gateway learns of a payment before the shop does.
    async fn check_trades<'r>(
        &self,
        reminder: &'r DueReminder,
        order: &LoadedOrder,
        until: Instant,
        may_pay_early: bool,
    ) -> (&'r DueReminder, ReminderAction) {
        let search = TradeSearch {
            gateways: &self.gateways,
            priority: Priority::Normal,
            until,
        };

        // The greatest action of all trades counts: `Skip` before `Retry` before `Send`.
        let mut action = ReminderAction::Send;
        for response in search.query(&reminder.id, order, |_| true).await {
            let trade_action = match response.received_payment() {
                Some(payment) => match self.store_payment(reminder, payment, may_pay_early).await {
                    Ok(()) => ReminderAction::Skip,
                    Err(_) => ReminderAction::Retry,
                },
                None => action_for(&response),
            };
            action = action.max(trade_action);
        }

        (reminder, action)
    }

    /// Stores a payment as an early query does. If those are off, it waits for its notification or the deadline.
    async fn store_payment(
        &self,
        reminder: &DueReminder,
        payment: ReceivedPayment,
        may_pay_early: bool,
    ) -> Result<(), StoreError> {
        if may_pay_early {
            return self.store.inner.store_found_payment(&payment).await.map(drop);
        }

        let wait = reminder.deadline.remaining(OffsetDateTime::now_utc());
        self.store.inner.receive_payments(&[payment], wait).await
    }
}

fn next_step<'o>(reminder: &DueReminder, order: Option<&'o ItemReply<LoadedOrder>>) -> NextStep<'o> {
    let order @ LoadedOrder { facts, .. } = match order {
        Some(ItemReply::Done(order)) => order,
        Some(ItemReply::Unknown) => return NextStep::Record(ReminderAction::Skip),
        _ => return NextStep::Record(ReminderAction::Retry),
    };

    let is_paid = facts.payments.iter().any(|payment| payment.state == PaymentState::Paid);
    if facts.status != OrderStatus::Pending || facts.deadline != reminder.deadline || is_paid {
        return NextStep::Record(ReminderAction::Skip);
    }

    match started_trades(order).next() {
        Some(_) => NextStep::Query(order),
        None => NextStep::Record(ReminderAction::Send),
    }
}

/// Returns the action for a trade without a payment.
fn action_for(response: &TradeResponse) -> ReminderAction {
    let Some(state) = &response.observed.state else {
        // A duplicate of another trade, or one with an invalid number, cannot have been paid.
        return match response.verdict {
            Verdict::Unpaid
            | Verdict::Person {
                reason: ParkReason::IllegalTradeNo,
                ..
            } => ReminderAction::Send,
            _ => ReminderAction::Retry,
        };
    };

    match state {
        TradeState::NotFound if response.observed.is_number_unique => ReminderAction::Retry,
        TradeState::NotPaid | TradeState::NotFound | TradeState::Failed | TradeState::Closed | TradeState::Revoked => {
            ReminderAction::Send
        }
        TradeState::Paid | TradeState::UserPaying | TradeState::Authorized | TradeState::Refunded => {
            ReminderAction::Skip
        }
        TradeState::Unrecognized(_) => ReminderAction::Retry,
    }
}
