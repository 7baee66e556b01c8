//! The in-memory buffer for orders that arrive a few seconds before their deadline.
//!
//! Orders are filed in time slots of 10 ms, and point to the message that brought them. One message may have orders in
//! many slots, so it counts those that are still open.

mod slots;
#[cfg(test)]
mod tests;

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use broker::{DeliveryTag, TimeoutMessage};
use order::TimeoutId;
use parking_lot::Mutex;
use prometheus_client::metrics::gauge::Gauge;
use time::OffsetDateTime;
use tokio::sync::Notify;
use tokio::sync::futures::OwnedNotified;

use self::slots::{end_of_slot, start_of_batch};

/// Keeps orders in memory until they are due, together with the messages that brought them. A message is acknowledged
/// when the last of its orders is settled, so the broker delivers it again if the worker dies.
///
/// All pipelines of a queue share one buffer: orders that fall due together are settled in one batch, whichever
/// pipeline received them. Clones share their content. A session calls `join` once, and `add` for each message. Any
/// pipeline then calls `take_due`, followed by `finish` or, after a failure, `put_back`. The session learns from
/// `take_settled` which of its messages it may acknowledge.
#[derive(Clone)]
pub(crate) struct DueBuffer {
    state: Arc<Mutex<State>>,
    /// Wakes waiting pipelines if the next batch starts sooner than they expect.
    earlier_due: Arc<Notify>,
    /// Metric with the number of orders in the buffer.
    buffered_orders: Gauge,
}

#[derive(Default)]
struct State {
    messages: HashMap<MessageKey, BufferedMessage>,
    /// Orders that fall due within a slot, by the end of the slot.
    slots: BTreeMap<OffsetDateTime, VecDeque<OrderPosition>>,
    orders: usize,
    bytes: usize,
    /// Open sessions by their number.
    sessions: HashMap<u64, SessionState>,
    last_session: u64,
}

#[derive(Default)]
struct SessionState {
    /// Number of the session's messages in the buffer.
    messages: usize,
    /// Messages whose orders are all settled, but which the session has not acknowledged yet.
    settled: Vec<DeliveryTag>,
    /// Wakes the session when `settled` grows.
    has_settled: Arc<Notify>,
}

/// Session that received a message, and the message's tag there. Only that session can acknowledge the message.
type MessageKey = (u64, DeliveryTag);

struct BufferedMessage {
    message: Arc<TimeoutMessage>,
    /// Number of the message's orders that are not settled yet.
    open_orders: usize,
}

/// Position of an order among the orders of its message.
#[derive(Debug, Clone, Copy)]
struct OrderPosition {
    message: MessageKey,
    index: usize,
}

/// Order that was taken out of the buffer because it is due.
pub(crate) struct BufferedOrder {
    position: OrderPosition,
    message: Arc<TimeoutMessage>,
}

/// Access of one session, which is one subscription of a pipeline, to the buffer. Dropping it removes the session's
/// messages, because the broker delivers them again after the session has ended.
pub(crate) struct SessionBuffer {
    buffer: DueBuffer,
    session: u64,
    has_settled: Arc<Notify>,
}

/// Number of orders from which the buffer counts as full.
const ORDERS_FULL: usize = 131_072;

/// Size of all messages from which the buffer counts as full.
const BYTES_FULL: usize = 64 * 1024 * 1024;

impl DueBuffer {
    pub(crate) fn new(buffered_orders: Gauge) -> Self {
        Self {
            state: Arc::default(),
            earlier_due: Arc::default(),
            buffered_orders,
        }
    }

    /// Registers a new session.
    pub(crate) fn join(&self) -> SessionBuffer {
        let mut state = self.state.lock();
        state.last_session += 1;
        let session = state.last_session;
        let has_settled = Arc::clone(&state.sessions.entry(session).or_default().has_settled);

        SessionBuffer {
            buffer: self.clone(),
            session,
            has_settled,
        }
    }

    /// Returns true if only orders that are due within seconds may be added.
    pub(crate) fn is_full(&self) -> bool {
        let state = self.state.lock();
        state.orders >= ORDERS_FULL || state.bytes >= BYTES_FULL
    }

    /// Returns true if no orders may be added at all.
    pub(crate) fn is_over_full(&self) -> bool {
        let state = self.state.lock();
        state.orders >= 2 * ORDERS_FULL || state.bytes >= 2 * BYTES_FULL
    }

    /// Returns the time until the next batch starts. `None` means that no order waits.
    pub(crate) fn next_due_in(&self, now: OffsetDateTime) -> Option<Duration> {
        let start = self.state.lock().next_batch_at()?;
        Some(Duration::try_from(start - now).unwrap_or_default())
    }

    /// Returns the number of orders that are due and not taken yet. Orders of ended sessions may be included.
    pub(crate) fn due_orders(&self, now: OffsetDateTime) -> usize {
        self.state.lock().slots.range(..=now).map(|(_, slot)| slot.len()).sum()
    }

    /// Returns the number of sessions that share the buffer.
    pub(crate) fn sessions(&self) -> usize {
        self.state.lock().sessions.len()
    }

    /// Completes when an order is added that makes the next batch start sooner. The future also notices orders that are
    /// added between this call and its first poll.
    pub(crate) fn earlier_due(&self) -> OwnedNotified {
        Arc::clone(&self.earlier_due).notified_owned()
    }

    /// Takes at most `orders_max` due orders and leaves the others to other pipelines. Taken orders stay in the count
    /// of buffered orders until they are [finished](DueBuffer::finish) or [put back](DueBuffer::put_back).
    pub(crate) fn take_due(&self, now: OffsetDateTime, orders_max: usize) -> Vec<BufferedOrder> {
        let mut state = self.state.lock();
        let mut due = Vec::new();
        if state.next_batch_at().is_none_or(|start| start > now) {
            return due;
        }

        while let Some(mut slot) = state.slots.first_entry()
            && *slot.key() <= now
            && due.len() < orders_max
        {
            let wanted = orders_max - due.len();
            // Orders are taken in the order of their arrival, because one acknowledgement can cover successive
            // messages.
            let positions = if slot.get().len() <= wanted {
                slot.remove()
            } else {
                slot.get_mut().drain(..wanted).collect()
            };

            for position in positions {
                // Messages of ended sessions are gone, but their positions remain in the slots.
                if let Some(buffered) = state.messages.get(&position.message) {
                    due.push(BufferedOrder {
                        position,
                        message: Arc::clone(&buffered.message),
                    });
                }
            }
        }

        due
    }

    /// Returns unsettled orders to the buffer, so that another pipeline takes them immediately.
    pub(crate) fn put_back(&self, orders: Vec<BufferedOrder>) {
        let positions = orders.into_iter().map(|order| order.position);
        self.state
            .lock()
            .slots
            .entry(OffsetDateTime::UNIX_EPOCH)
            .or_default()
            .extend(positions);
        self.earlier_due.notify_waiters();
    }

    /// Removes settled orders, and wakes the sessions that can now acknowledge messages.
    pub(crate) fn finish(&self, orders: &[BufferedOrder]) {
        let mut state = self.state.lock();
        let before = state.orders;

        for BufferedOrder { position, .. } in orders {
            let Some(buffered) = state.messages.get_mut(&position.message) else {
                continue;
            };
            buffered.open_orders -= 1;
            state.orders -= 1;
            state.remove_if_settled(position.message);
        }

        self.buffered_orders.dec_by((before - state.orders) as i64);
    }
}

impl State {
    fn next_batch_at(&self) -> Option<OffsetDateTime> {
        start_of_batch(self.slots.iter().map(|(end, orders)| (*end, orders.len())))
    }

    /// Hands the message over to its session for acknowledgement if all its orders are settled.
    fn remove_if_settled(&mut self, key: MessageKey) {
        let buffered = match self.messages.entry(key) {
            Entry::Occupied(entry) if entry.get().open_orders == 0 => entry.remove(),
            _ => return,
        };
        self.bytes -= buffered.message.bytes();

        let (session, tag) = key;
        if let Some(session) = self.sessions.get_mut(&session) {
            session.messages -= 1;
            session.settled.push(tag);
            session.has_settled.notify_one();
        }
    }
}

impl BufferedOrder {
    /// Returns the order's ID and the message that brought it.
    pub(crate) fn id_and_message(&self) -> Option<(&TimeoutId, &TimeoutMessage)> {
        let content = self.message.content.as_ref().ok()?;
        let id = content.ids.get(self.position.index)?;
        Some((id, &self.message))
    }
}

/// Returns the messages of these orders, each once.
pub(crate) fn messages_of(orders: &[BufferedOrder]) -> Vec<&TimeoutMessage> {
    let messages: BTreeMap<MessageKey, &TimeoutMessage> = orders
        .iter()
        .map(|order| (order.position.message, order.message.as_ref()))
        .collect();
    messages.into_values().collect()
}

impl SessionBuffer {
    /// Adds a message of the given session. Its orders are buffered until each is due.
    pub(crate) fn add(&mut self, message: TimeoutMessage) {
        let key = (self.session, message.tag());
        let message = Arc::new(message);
        let mut state = self.buffer.state.lock();
        let start_before = state.next_batch_at();

        let mut open_orders = 0;
        for (index, (_, due)) in message.deadlines().into_iter().flatten().enumerate() {
            let slot = state.slots.entry(end_of_slot(due.instant())).or_default();
            slot.push_back(OrderPosition { message: key, index });
            open_orders += 1;
        }

        state.orders += open_orders;
        state.bytes += message.bytes();
        self.buffer.buffered_orders.inc_by(open_orders as i64);
        state.messages.insert(key, BufferedMessage { message, open_orders });
        if let Some(session) = state.sessions.get_mut(&self.session) {
            session.messages += 1;
        }

        // Other pipelines are woken as well, because this one may have received more than it can settle alone.
        if start_before.is_none_or(|before| state.next_batch_at().is_some_and(|start| start < before)) {
            self.buffer.earlier_due.notify_waiters();
        }
    }

    /// Returns true if the buffer holds no message of the given session.
    pub(crate) fn is_empty(&self) -> bool {
        self.buffer
            .state
            .lock()
            .sessions
            .get(&self.session)
            .is_none_or(|session| session.messages == 0)
    }

    /// Takes the tags of messages whose orders have all been settled since the last call. The session may acknowledge
    /// them.
    pub(crate) fn take_settled(&mut self) -> Vec<DeliveryTag> {
        let mut state = self.buffer.state.lock();
        state
            .sessions
            .get_mut(&self.session)
            .map(|session| std::mem::take(&mut session.settled))
            .unwrap_or_default()
    }

    /// Waits until any pipeline has settled the last order of one of the given session's messages.
    pub(crate) async fn wait_for_settled(&self) {
        self.has_settled.notified().await;
    }
}

impl Drop for SessionBuffer {
    fn drop(&mut self) {
        let mut state = self.buffer.state.lock();
        state.sessions.remove(&self.session);

        let before = state.orders;
        let State {
            messages,
            orders,
            bytes,
            ..
        } = &mut *state;
        for (_, buffered) in messages.extract_if(|(session, _), _| *session == self.session) {
            *orders -= buffered.open_orders;
            *bytes -= buffered.message.bytes();
        }

        self.buffer.buffered_orders.dec_by((before - state.orders) as i64);
    }
}
