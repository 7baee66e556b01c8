use std::time::Duration;

use futures_util::{FutureExt as _, StreamExt as _, stream};
use order::{OrderId, OrderStatus, PaymentFacts, PaymentState, Prepay, TradeState};
use payment::{Capabilities, LastRequest, TradeReport};
use store::{DueReminder, ItemReply, LoadedOrder, ReceivedPayment, ReminderAction, Reminders, StoreError, load_apart};
use time::OffsetDateTime;
use tokio::time::Instant;
use trace::Throttle;

use crate::gateway::close_protocol::query_trade;
use crate::gateway::gateways::Gateways;
use crate::gateway::trade_answer::received;
use crate::resolve::shared_store::SharedStore;

/// `ReminderSender` publishes due reminders of orders that are neither paid nor being paid.
pub(super) struct ReminderSender {
    pub(super) reminders: Reminders,
    pub(super) store: SharedStore,
    pub(super) gateways: Gateways,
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

impl ReminderSender {
    pub(super) async fn run(&self) {
        let warnings = Throttle::default();
        loop {
            let pause = self.send_due().await.unwrap_or_else(|error| {
                if let Some(more) = warnings.lets_through("send") {
                    tracing::warn!(%error, more, "cannot send reminders");
                }
                PAUSE_MAX
            });
            tokio::time::sleep(pause).await;
        }
    }

    /// Handles one batch, if any reminder is due. Returns the pause until the next.
    async fn send_due(&self) -> Result<Duration, StoreError> {
        match self.reminders.next_attempt_in().await? {
            Some(Duration::ZERO) => {}
            wait => return Ok(wait.unwrap_or(PAUSE_MAX).clamp(PAUSE_MIN, PAUSE_MAX)),
        }
        let begun = Instant::now();
        let due = self.reminders.claim(CLAIM_MAX, LEASE).await?;
        let mut ids: Vec<OrderId> = due.iter().map(|reminder| reminder.id.clone()).collect();
        ids.sort_unstable();
        ids.dedup();
        let loaded = match load_apart(&*self.store.store, &ids).await {
            Ok(loaded) => loaded,
            Err(error) => {
                self.record(
                    &due.iter()
                        .map(|reminder| (reminder, ReminderAction::Retry))
                        .collect::<Vec<_>>(),
                )
                .await?;
                return Err(error);
            }
        };
        let (mut decided, mut queries, until) = (Vec::new(), Vec::new(), begun + QUERY_TIME_MAX);
        for reminder in &due {
            match trades_to_query(reminder, loaded.get(&reminder.id)) {
                Err(action) => decided.push((reminder, action)),
                Ok(trades) => queries.push(self.check_trades(reminder, trades, until).boxed()),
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
        Ok(PAUSE_MIN.saturating_sub(begun.elapsed()))
    }

    /// Stores the action for each reminder. For `Send`, the store also writes the event `order.expiring`.
    async fn record(&self, results: &[(&DueReminder, ReminderAction)]) -> Result<(), StoreError> {
        if !results.is_empty() {
            self.gateways
                .metrics()
                .reminders
                .inc_by(self.reminders.record(results).await?);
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
            // Nobody can have paid under a number that the gateway does not accept.
            if client.gateway.check_trade_no(&trade.trade_no).is_err() {
                continue;
            }
            let query = query_trade(&client, &reminder.id, &trade.trade_no, LastRequest::None);
            let answer = tokio::time::timeout_at(until, query).await;
            action = action.max(match answer {
                Ok(Ok(TradeReport {
                    trade: reported,
                    other_ids,
                    ..
                })) if reported.state == TradeState::Paid => {
                    // The payment is decided at the deadline, unless its notification arrives before.
                    let wait = Duration::try_from(reminder.deadline.instant() - OffsetDateTime::now_utc());
                    let payment = [ReceivedPayment {
                        other_ids,
                        ..received(&reminder.id, trade, reported.money())
                    }];
                    let stored = self
                        .store
                        .store
                        .receive_payments(&payment, wait.unwrap_or_default())
                        .await;
                    if stored.is_ok() {
                        ReminderAction::Skip
                    } else {
                        ReminderAction::Retry
                    }
                }
                Ok(Ok(report)) => action_for(&report.trade.state, client.gateway.capabilities()),
                Ok(Err(_)) | Err(_) => ReminderAction::Retry,
            });
        }
        (reminder, action)
    }
}

/// Returns the trades that the customer may have paid, or `Err` with the action if that is clear without a query. `Err`
/// is no failure here.
fn trades_to_query<'o>(
    reminder: &DueReminder,
    order: Option<&'o ItemReply<LoadedOrder>>,
) -> Result<Vec<&'o PaymentFacts>, ReminderAction> {
    let facts = match order {
        Some(ItemReply::Done(order)) => &order.facts,
        Some(ItemReply::Unknown) => return Err(ReminderAction::Skip),
        _ => return Err(ReminderAction::Retry),
    };
    let is_paid = facts.payments.iter().any(|payment| payment.state == PaymentState::Paid);
    if facts.status != OrderStatus::Pending || facts.deadline != reminder.deadline || is_paid {
        return Err(ReminderAction::Skip);
    }
    let has_begun = |payment: &&PaymentFacts| payment.state == PaymentState::Open && payment.prepay != Prepay::None;
    let trades: Vec<&PaymentFacts> = facts.payments.iter().filter(has_begun).collect();
    if trades.is_empty() {
        Err(ReminderAction::Send)
    } else {
        Ok(trades)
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
