//! The consequences of a delivery: an event is acknowledged, delivered again later, or parked. To retry or park an
//! event, the dispatcher publishes a copy of it (the follow-up), and then acknowledges the original.
//!
//! A failure may be caused by the event or by the endpoint. An event is parked only if the endpoint has accepted other
//! events meanwhile, so that a broken endpoint cannot park its whole queue.

use std::time::{Duration, Instant};

use broker::{OutgoingMessage, WebhookMessage, WebhookQueue};
use order::{Attempts, ParkReason, RetryReason};
use store::monitoring::OrderStep;
use time::OffsetDateTime;

use crate::client::{Attempt, Failure};
use crate::dispatcher::{Delivery, Dispatcher, SessionFlow};
use crate::metrics::DeliveryOutcome;
use crate::schedule::{RETRY_AFTER_MAX, delay_after};

/// The consequences of a completed delivery.
struct Consequence {
    outcome: DeliveryOutcome,
    /// Message to be published before the event is acknowledged.
    follow_up: Option<OutgoingMessage>,
    flow: SessionFlow,
}

/// Time until the next probe if the circuit is open and the endpoint has rejected an event permanently. After any other
/// failure, the next probe waits for the whole `probe_interval`.
const REJECTION_PAUSE: Duration = Duration::from_secs(1);

impl Dispatcher {
    /// Publishes the follow-up of a delivery, and then acknowledges the event.
    pub(crate) async fn settle(&mut self, queue: &WebhookQueue, delivery: Delivery) -> Result<SessionFlow, String> {
        let Delivery {
            message,
            attempt,
            duration,
        } = delivery;
        let endpoint = self.client.endpoint().name.clone();
        self.metrics.observe_duration(&endpoint, duration);
        self.record_step(&message, &attempt, duration);

        let consequence = match attempt {
            Attempt::Delivered => {
                // A session of probes must end, so that the next one runs with the full concurrency.
                let was_open = self.close_circuit();
                let flow = if was_open {
                    SessionFlow::End
                } else {
                    SessionFlow::Continue
                };
                Consequence {
                    outcome: DeliveryOutcome::Delivered,
                    follow_up: None,
                    flow,
                }
            }
            Attempt::Gone => self.stop_endpoint(&message).await?,
            Attempt::Failed(failure) if self.is_rejection_of_event(&message, &failure) => {
                self.park_rejected(&message, &failure.why)
            }
            Attempt::Failed(failure) => self.retry_or_park(&message, &failure),
        };

        if let Some(follow_up) = consequence.follow_up {
            self.publisher
                .publish_all(&[follow_up])
                .await
                .map_err(|error| error.to_string())?;
        }
        queue.ack(&message).await.map_err(|error| error.to_string())?;

        self.metrics.count_delivery(&endpoint, consequence.outcome);
        Ok(consequence.flow)
    }

    /// Records the delivery in the step log, for the history of the event's order.
    fn record_step(&self, message: &WebhookMessage, attempt: &Attempt, duration: Duration) {
        let Some(subject) = message.subject() else { return };

        let event = message.event_type().unwrap_or("event");
        let (step, detail) = match attempt {
            Attempt::Delivered => (OrderStep::Delivered, format!("{event}, in {} ms", duration.as_millis())),
            Attempt::Gone => (
                OrderStep::Undelivered,
                format!("{event}: HTTP 410, the endpoint accepts no more events"),
            ),
            Attempt::Failed(failure) => {
                let made = message.attempts().made + 1;
                (
                    OrderStep::Undelivered,
                    format!("{event}: attempt {made}: {}", failure.why),
                )
            }
        };

        // The step gets the start time of the call, because the endpoint may change the order before it responds.
        let started = Instant::now().checked_sub(duration).unwrap_or_else(Instant::now);
        self.step_log.record(
            step,
            started,
            &self.client.endpoint().name,
            std::iter::once(subject),
            &detail,
        );
    }

    /// Closes the circuit breaker after a success. Returns true if it was open.
    fn close_circuit(&mut self) -> bool {
        let was_open = self.circuit.record_success();
        if was_open {
            let endpoint = &self.client.endpoint().name;
            tracing::info!(endpoint, "an endpoint responds again");
            self.metrics.set_circuit_open(endpoint, false);
            self.state.set_open(None);
        }
        was_open
    }

    /// Stops the endpoint, which has responded with 410, for all processes.
    async fn stop_endpoint(&mut self, message: &WebhookMessage) -> Result<Consequence, String> {
        let endpoint = &self.client.endpoint().name;
        let reason = "the endpoint has answered with 410: it accepts no more events";
        let was_active = match self.store.stop(endpoint, reason, "webhooks").await {
            Ok(was_active) => was_active,
            Err(error) => {
                // The next 410, after this pause, stores the stop.
                self.paused_until = Some(Instant::now() + self.probe_interval);
                return Err(error.to_string());
            }
        };

        self.stopped_at = Some(Instant::now());
        if was_active {
            tracing::error!(
                endpoint,
                "an endpoint accepts no more events (410); it is stopped until `overdue webhook resume`"
            );
        }

        Ok(Consequence {
            outcome: DeliveryOutcome::Gone,
            follow_up: Some(message.requeued()),
            flow: SessionFlow::End,
        })
    }

    /// Returns true if the endpoint rejects this event permanently, although it has accepted others since the event's
    /// last attempt. Without such a success, the endpoint may be the cause.
    fn is_rejection_of_event(&self, message: &WebhookMessage, failure: &Failure) -> bool {
        failure.is_final && !self.circuit.is_open() && self.has_accepted_others(message, Attempts::last_at)
    }

    /// Returns true if the endpoint has accepted another event since an earlier attempt to deliver this one. `since`
    /// selects that attempt: the first or the last.
    fn has_accepted_others(&self, message: &WebhookMessage, since: fn(&Attempts) -> Option<OffsetDateTime>) -> bool {
        let attempts = message.attempts();
        let attempted_at = since(attempts).unwrap_or(OffsetDateTime::UNIX_EPOCH);
        attempts.made > 0 && self.circuit.has_succeeded_since(attempted_at)
    }

    /// Parks an event that the endpoint rejects while it accepts others.
    fn park_rejected(&mut self, message: &WebhookMessage, why: &str) -> Consequence {
        self.circuit.record_rejection();
        let attempts = message
            .attempts()
            .clone()
            .plus_exactly(OffsetDateTime::now_utc(), &retry_reason(why));
        let parked = message.parked(ParkReason::WebhookRefused, why, &attempts);

        self.state.record_failure(why);
        if let Some(more) = self.warnings.lets_through(why) {
            let endpoint = &self.client.endpoint().name;
            let event = message.event_id();
            tracing::warn!(endpoint, event, why, more, "an endpoint rejects an event; it is parked");
        }

        Consequence {
            outcome: DeliveryOutcome::Rejected,
            follow_up: Some(parked),
            flow: SessionFlow::Continue,
        }
    }

    /// Handles a failed delivery. The attempt counts against the event unless the endpoint is the cause. An event that
    /// has no attempts left is parked.
    fn retry_or_park(&mut self, message: &WebhookMessage, failure: &Failure) -> Consequence {
        let Failure { why, retry_after, .. } = failure;
        let is_last_attempt = delay_after(message.attempts().made + 1, *retry_after).is_none();

        // Failures while the circuit is open, such as those of probes, are blamed on the endpoint. The last attempt
        // counts only if the endpoint has accepted other events, so that an outage alone parks no event.
        let is_counted =
            !self.circuit.is_open() && (!is_last_attempt || self.has_accepted_others(message, Attempts::first_at));
        let flow = self.count_failure(failure);

        let now = OffsetDateTime::now_utc();
        if !is_counted {
            return Consequence {
                outcome: DeliveryOutcome::Probed,
                follow_up: Some(self.retry_uncounted(message, failure, is_last_attempt, now)),
                flow,
            };
        }

        let attempts: Attempts = message.attempts().clone().plus_exactly(now, &retry_reason(why));
        let endpoint = &self.client.endpoint().name;
        let Some(delay) = delay_after(attempts.made, *retry_after) else {
            let made = attempts.made;
            let event = message.event_id();
            tracing::error!(
                endpoint,
                event,
                why,
                made,
                "all attempts to deliver an event failed; it is parked"
            );
            let follow_up = Some(message.parked(ParkReason::WebhookExhausted, why, &attempts));
            return Consequence {
                outcome: DeliveryOutcome::Exhausted,
                follow_up,
                flow,
            };
        };

        if let Some(more) = self.warnings.lets_through(why) {
            let retry_in_s = delay.as_secs();
            tracing::warn!(
                endpoint,
                why,
                retry_in_s,
                more,
                "an event was not delivered; it is sent again later"
            );
        }

        let hop = self.lanes.at_least(delay);
        let follow_up = Some(message.delayed(hop, &attempts, now + hop.wait()));
        Consequence {
            outcome: DeliveryOutcome::Retried,
            follow_up,
            flow,
        }
    }

    /// Returns the message that retries an event without using up one of its attempts.
    fn retry_uncounted(
        &self,
        message: &WebhookMessage,
        failure: &Failure,
        is_last_attempt: bool,
        now: OffsetDateTime,
    ) -> OutgoingMessage {
        let pause = match failure.retry_after {
            Some(requested) if requested > self.probe_interval => requested,
            // An event that was rejected permanently or has only one attempt left may itself be the cause. It waits in
            // a lane for five probe intervals, so that other events serve as probes during that time.
            _ if failure.is_final || is_last_attempt => self.probe_interval * 5,
            _ => return message.requeued(),
        };

        let hop = self.lanes.at_least(pause.min(RETRY_AFTER_MAX));
        message.delayed(hop, message.attempts(), now + hop.wait())
    }

    /// Counts a failure in the circuit breaker, and pauses the endpoint if it requests that.
    fn count_failure(&mut self, failure: &Failure) -> SessionFlow {
        let Failure {
            why,
            retry_after,
            is_final,
        } = failure;
        let endpoint = &self.client.endpoint().name;
        let now = Instant::now();

        // An endpoint that rejects an event is up, and may accept the next one.
        let probe_in = if *is_final {
            self.probe_interval.min(REJECTION_PAUSE)
        } else {
            self.probe_interval
        };
        if self.circuit.record_failure(now, probe_in) {
            tracing::error!(
                endpoint,
                why,
                "deliveries to an endpoint are paused; its events wait in its queue"
            );
            self.metrics.set_circuit_open(endpoint, true);
        }

        self.state.record_failure(why);
        let next_probe_in = self.circuit.is_open().then(|| self.circuit.time_until_probe(now));
        self.state.set_open(next_probe_in);

        if let Some(pause) = retry_after {
            self.paused_until = Some(now + (*pause).min(self.probe_interval));
        }

        if self.circuit.is_open() || retry_after.is_some() {
            SessionFlow::End
        } else {
            SessionFlow::Continue
        }
    }
}

/// Returns the reason of a failed attempt, in the form that the message's history of attempts stores.
fn retry_reason(why: &str) -> RetryReason {
    RetryReason::Unclear(why.to_owned())
}
