//! Messages that name orders by their numbers. Such a message settles nothing. Each order that is found gets a new
//! message with its ID, so that no later step can mistake a number for the ID of another order.

use std::collections::HashMap;

use broker::TimeoutMessage;
use order::{Deadline, OrderId, ParkReason, TimeoutId};
use time::OffsetDateTime;
use trace::Throttle;

use super::sorted_messages::due_orders;
use crate::call::retry_until::{Interrupted, RetryUntil};
use crate::outcome::OrderOutcome;
use crate::resolve::shared_store::SharedStore;
use crate::resolve::unknown_orders::{Missing, UnknownOrders};

/// Finds the orders of messages with order numbers.
pub(crate) struct NumberLookup {
    pub(crate) store: SharedStore,
    pub(crate) unknown: UnknownOrders,
    pub(crate) warnings: Throttle,
}

/// Messages with order numbers, and the result for each name in them.
#[derive(Default)]
pub(crate) struct NumberedMessages {
    pub(crate) messages: Vec<TimeoutMessage>,
    /// Orders that were found. They count as due, so that they are loaded as soon as their message arrives.
    pub(crate) found: Vec<(TimeoutId, Deadline)>,
    /// Outcomes of the numbers that lead to no order, or to several.
    pub(crate) outcomes: HashMap<TimeoutId, OrderOutcome>,
}

const PROBLEM: &str = "order numbers cannot be looked up";

impl NumberLookup {
    /// Takes the messages with order numbers out of `messages`.
    pub(crate) async fn take_numbered(
        &self,
        messages: &mut Vec<TimeoutMessage>,
        now: OffsetDateTime,
        retry_until: &RetryUntil,
    ) -> Result<NumberedMessages, Interrupted> {
        let Some(numbers) = self.store.inner.capabilities().numbers else {
            return Ok(NumberedMessages::default());
        };
        let names: Vec<OrderId> = messages.iter().flat_map(foreign_names).cloned().collect();
        if names.is_empty() {
            return Ok(NumberedMessages::default());
        }

        let look_up = || numbers.orders_numbered(&names);
        let orders = retry_until.retry_all_errors(PROBLEM, look_up).await?;
        if let Some(error) = orders.values().find_map(|matches| matches.as_ref().err())
            && let Some(more) = self.warnings.lets_through(PROBLEM)
        {
            tracing::warn!(error, more, "{PROBLEM}");
        }

        let has_numbers = |message: &mut TimeoutMessage| foreign_names(message).any(|name| orders.contains_key(name));
        let mut numbered = NumberedMessages {
            messages: messages.extract_if(.., has_numbers).collect(),
            ..NumberedMessages::default()
        };

        for (name, attempts) in due_orders(&numbered.messages, &[]) {
            let matches = name.order().and_then(|name| orders.get(name));
            let outcome = match matches.map(Result::as_deref) {
                // The message has both IDs and numbers.
                None => {
                    numbered.found.push((name, Deadline::at(now)));
                    continue;
                }
                Some(Ok([id])) => {
                    numbered.found.push((id.clone().into(), Deadline::at(now)));
                    continue;
                }
                Some(Ok([])) => self.unknown.outcome(&attempts, now, Missing::Number),
                Some(Ok([one, other, ..])) => OrderOutcome::Parked {
                    reason: ParkReason::UnreadableOrder,
                    detail: format!("orders {one} and {other} both have the number {name}: `number` must be unique"),
                },
                Some(Err(error)) => OrderOutcome::reload_when_unlocked(&attempts, format!("{PROBLEM}: {error}"), now),
            };
            numbered.outcomes.insert(name, outcome);
        }

        Ok(numbered)
    }
}

/// Returns the orders of a message if a foreign publisher has named them.
fn foreign_names(message: &TimeoutMessage) -> impl Iterator<Item = &OrderId> {
    let content = message.content.iter().filter(|_| message.has_foreign_names());
    content.flat_map(|content| &content.ids).filter_map(TimeoutId::order)
}
