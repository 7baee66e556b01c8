use broker::TimeoutMessage;
use order::TimeoutId;
use store::{OrderStep, StepLog};
use trace::Throttle;

/// Records received messages in the trail of their orders, and warns of publishers that make orders late.
pub(crate) struct ReceiptLog {
    step_log: StepLog,
    warnings: Throttle,
}

impl ReceiptLog {
    pub(crate) fn new(step_log: StepLog) -> Self {
        Self { step_log, warnings: Throttle::default() }
    }

    pub(crate) fn record(&self, messages: &[TimeoutMessage]) {
        self.warn_of_priorities(messages);
        self.warn_of_delivery_times(messages);
        messages.iter().for_each(|message| self.record_receipt(message));
    }

    fn warn_of_priorities(&self, messages: &[TimeoutMessage]) {
        let Some(app_id) = messages.iter().find_map(TimeoutMessage::overtaking_app_id) else { return };
        if let Some(more) = self.warnings.lets_through(app_id) {
            tracing::warn!(
                ?app_id,
                more,
                "a publisher sets a priority: on RabbitMQ 4 its messages overtake those of other foreign publishers, which arrive late"
            );
        }
    }

    fn warn_of_delivery_times(&self, messages: &[TimeoutMessage]) {
        let Some(app_id) = messages.iter().find_map(TimeoutMessage::delaying_app_id) else { return };
        if let Some(more) = self.warnings.lets_through(&format!("delayed {app_id}")) {
            tracing::warn!(
                ?app_id,
                more,
                "a publisher sets the header x-opt-delivery-time: RabbitMQ 4.4 and later also wait for that time, and its orders may close late"
            );
        }
    }

    fn record_receipt(&self, message: &TimeoutMessage) {
        let Ok(content) = &message.content else { return };
        let attempts = message.attempts().made;
        let lane = message.lane();
        let is_lane = lane != "now" && !lane.starts_with("overdue");
        let mut detail =
            if is_lane { format!("from lane {lane}") } else { "sent directly to the due queue".to_owned() };
        if attempts > 0 {
            detail += &format!(", after {attempts} attempts");
        }
        if message.earlier_deliveries() > 0 {
            detail += &format!(", delivered {} times before", message.earlier_deliveries());
        }
        self.step_log.record(OrderStep::Received, "worker", content.ids.iter().map(TimeoutId::as_str), &detail);
    }
}
