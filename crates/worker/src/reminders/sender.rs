//! Sends reminders in batches: claims those that are due, loads their orders, queries the gateway if the customer has
//! started to pay, and records for each reminder whether it is sent, skipped or retried.

use std::time::Duration;

use futures_util::{FutureExt as _, StreamExt as _, stream};
use order::{OrderId, OrderStatus, PaymentFacts, PaymentState, Prepay, TradeState};
use payment::{Capabilities, LastRequest, TradeReport};
use periodic::{LoopName, Next, Periodic, Progress, Schedule, Warning};
use store::{DueReminder, ItemReply, LoadedOrder, ReceivedPayment, ReminderAction, Reminders, StoreError, sync_apart};
use time::OffsetDateTime;
use tokio::time::Instant;

use crate::gateway::close_protocol::query_trade;
use crate::gateway::gateways::Gateways;
use crate::gateway::trade_response::received;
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
    /// The customer may have paid one of these trades.
    Query(Vec<&'o PaymentFacts>),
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
                NextStep::Query(trades) => queries.push(self.check_trades(reminder, trades, until).boxed()),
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
        trades: Vec<&PaymentFacts>,
        until: Instant,
    ) -> (&'r DueReminder, ReminderAction) {
        // The greatest action of all trades counts: `Skip` before `Retry` before `Send`.
        let mut action = ReminderAction::Send;
        for trade in trades {
            let client = self.gateways.client(&trade.gateway).filter(|_| Instant::now() < until);
            let Some(client) = client else {
                return (reminder, action.max(ReminderAction::Retry));
            };

            // A trade with an invalid number cannot have been paid.
            if client.gateway.check_trade_no(&trade.trade_no).is_err() {
                continue;
            }

            let query = query_trade(&client, &reminder.id, &trade.trade_no, LastRequest::None);
            let trade_action = match tokio::time::timeout_at(until, query).await {
                Ok(Ok(report)) if report.trade.state == TradeState::Paid => {
                    self.store_payment(reminder, trade, report).await
                }
                Ok(Ok(report)) => action_for(&report.trade.state, client.gateway.capabilities()),
                Ok(Err(_)) | Err(_) => ReminderAction::Retry,
            };
            action = action.max(trade_action);
        }

        (reminder, action)
    }

    /// Stores a payment that a query has found. It is processed at the deadline, or when its notification arrives.
    async fn store_payment(&self, reminder: &DueReminder, trade: &PaymentFacts, report: TradeReport) -> ReminderAction {
        let wait = Duration::try_from(reminder.deadline.instant() - OffsetDateTime::now_utc()).unwrap_or_default();
        let payment = ReceivedPayment {
            other_ids: report.other_ids,
            ..received(&reminder.id, trade, report.trade.money())
        };

        match self.store.inner.receive_payments(&[payment], wait).await {
            Ok(()) => ReminderAction::Skip,
            Err(_) => ReminderAction::Retry,
        }
    }
}

fn next_step<'o>(reminder: &DueReminder, order: Option<&'o ItemReply<LoadedOrder>>) -> NextStep<'o> {
    let facts = match order {
        Some(ItemReply::Done(order)) => &order.facts,
        Some(ItemReply::Unknown) => return NextStep::Record(ReminderAction::Skip),
        _ => return NextStep::Record(ReminderAction::Retry),
    };

    let is_paid = facts.payments.iter().any(|payment| payment.state == PaymentState::Paid);
    if facts.status != OrderStatus::Pending || facts.deadline != reminder.deadline || is_paid {
        return NextStep::Record(ReminderAction::Skip);
    }

    let has_started = |payment: &&PaymentFacts| payment.state == PaymentState::Open && payment.prepay != Prepay::None;
    let trades: Vec<&PaymentFacts> = facts.payments.iter().filter(has_started).collect();
    if trades.is_empty() {
        NextStep::Record(ReminderAction::Send)
    } else {
        NextStep::Query(trades)
    }
}

fn action_for(state: &TradeState, gateway: Capabilities) -> ReminderAction {
    match state {
        TradeState::NotFound if gateway.issues_trade_numbers() => ReminderAction::Retry,
        TradeState::NotPaid | TradeState::NotFound | TradeState::Failed | TradeState::Closed | TradeState::Revoked => {
            ReminderAction::Send
        }
        TradeState::Paid | TradeState::UserPaying | TradeState::Authorized | TradeState::Refunded => {
            ReminderAction::Skip
        }
        TradeState::Unrecognized(_) => ReminderAction::Retry,
    }
}
