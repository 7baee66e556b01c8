use std::sync::Once;
use std::time::Instant;

use broker::TimeoutMessage;
use broker::topology::{TIMEOUTS_EXCHANGE, TIMEOUTS_LANE};
use order::TimeoutId;
use store::monitoring::{OrderStep, StepLog};
use support::plural::counted;
use trace::Throttle;

/// Records the arrival of a pipeline's messages in the step log, which operators read per order, and warns of
/// publishers that make orders late.
pub(crate) struct ReceiptLog {
    step_log: StepLog,
    warnings: Throttle,
    /// Logs the first message from a shop's own exchange, which shows an operator that its binding works.
    first_takeover: Once,
}

const SETS_PRIORITY: &str = "a publisher sets a priority: on RabbitMQ 4 its messages overtake those of other foreign \
    publishers, which arrive late";
const SETS_DELIVERY_TIME: &str = "a publisher sets the header x-opt-delivery-time: RabbitMQ 4.4 and later also wait \
    for that time, and its orders may close late";
const SETS_PLUGIN_DELAY: &str = "a publisher sets the header x-delay, which Overdue ignores: each order closes at the \
    deadline that is stored for it";

impl ReceiptLog {
    pub(crate) fn new(step_log: StepLog) -> Self {
        Self {
            step_log,
            warnings: Throttle::default(),
            first_takeover: Once::new(),
        }
    }

    pub(crate) fn record(&self, messages: &[TimeoutMessage]) {
        if let Some(app_id) = messages.iter().find_map(TimeoutMessage::overtaking_app_id) {
            self.warn(app_id, app_id, SETS_PRIORITY);
        }
        if let Some(app_id) = messages.iter().find_map(TimeoutMessage::delaying_app_id) {
            self.warn(&format!("delayed {app_id}"), app_id, SETS_DELIVERY_TIME);
        }
        if let Some(app_id) = messages.iter().find_map(TimeoutMessage::app_id_with_ignored_delay) {
            self.warn(&format!("x-delay {app_id}"), app_id, SETS_PLUGIN_DELAY);
        }

        if messages.iter().any(|message| message.lane() == TIMEOUTS_LANE) {
            self.first_takeover
                .call_once(|| tracing::info!("messages arrive through the exchange {TIMEOUTS_EXCHANGE}"));
        }

        for message in messages {
            self.record_receipt(message);
        }
    }

    fn warn(&self, key: &str, app_id: &str, warning: &str) {
        if let Some(more) = self.warnings.lets_through(key) {
            tracing::warn!(?app_id, more, "{warning}");
        }
    }

    fn record_receipt(&self, message: &TimeoutMessage) {
        let Ok(content) = &message.content else { return };
        let attempts = message.attempts().made;
        let lane = message.lane();
        // A message has passed no lane if its routing key starts with `now`, or is the name of a due queue.
        let is_lane = lane != "now" && !lane.starts_with("overdue");

        let mut detail = if lane == TIMEOUTS_LANE {
            format!("from the exchange {TIMEOUTS_EXCHANGE}")
        } else if is_lane {
            format!("from lane {lane}")
        } else {
            "sent directly to the due queue".to_owned()
        };
        if attempts > 0 {
            detail += &format!(", after {}", counted(attempts, "attempt"));
        }
        if message.earlier_deliveries() > 0 {
            detail += &format!(", delivered {} before", counted(message.earlier_deliveries(), "time"));
        }

        let ids = content.ids.iter().map(TimeoutId::as_str);
        self.step_log
            .record(OrderStep::Received, Instant::now(), "worker", ids, &detail);
    }
}
