//! Spaces the calls to one gateway: by the configured rate, and by pauses after its "rate limited" responses.

use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::{Duration, Instant};

use gateway_clients::GatewayError;
use governor::{DefaultDirectRateLimiter, Quota, RateLimiter};
use parking_lot::Mutex;
use support::retry::{Delays, Policy};

/// Back-off for a gateway that limits requests.
const PAUSES: Policy = Policy {
    initial: Duration::from_secs(1),
    max: Duration::from_secs(30),
};

/// Rate limit that all kinds of calls to a gateway share.
pub(super) struct RateLimit {
    /// `None` if no rate is configured. The lock queues the waiting calls: without it, all of them would wake up
    /// whenever one may start, and a call could lose that race any number of times.
    limiter: Option<tokio::sync::Mutex<DefaultDirectRateLimiter>>,
    pause: Mutex<Pause>,
    /// Each waiting call holds a clone.
    waiting: Arc<()>,
}

/// End of the current or last pause, and the lengths of the next ones.
struct Pause {
    until: Instant,
    delays: Delays,
}

impl RateLimit {
    pub(super) fn new(calls_per_second: Option<NonZeroU32>) -> Self {
        let quota = calls_per_second.map(|rate| Quota::per_second(rate).allow_burst(burst(rate)));

        Self {
            limiter: quota.map(|quota| RateLimiter::direct(quota).into()),
            pause: Mutex::new(Pause {
                until: Instant::now(),
                delays: PAUSES.delays(),
            }),
            waiting: Arc::default(),
        }
    }

    /// Waits until the next call may start. Calls pass the configured rate in the order of their arrival.
    pub(super) async fn wait(&self) {
        let _waiting = Arc::clone(&self.waiting);

        // Another call may start a new pause while this one sleeps.
        while let Some(until) = self.paused_until() {
            tokio::time::sleep_until(until.into()).await;
        }

        if let Some(limiter) = &self.limiter {
            limiter.lock().await.until_ready().await;
        }
    }

    /// Returns true if a call waits for the limit, or the gateway has demanded a pause.
    pub(super) fn is_exhausted(&self) -> bool {
        Arc::strong_count(&self.waiting) > 1 || self.paused_until().is_some()
    }

    /// Records the result of a call, and returns the length of the pause that it starts, if any. Pauses grow until a
    /// call succeeds.
    pub(super) fn record(&self, error: Option<&GatewayError>) -> Option<Duration> {
        let mut pause = self.pause.lock();

        match error {
            Some(GatewayError::RateLimited(_)) if pause.until <= Instant::now() => {
                let delay = pause.delays.next_delay();
                pause.until = Instant::now() + delay;
                Some(delay)
            }
            Some(_) => None,
            None => {
                pause.delays.reset();
                None
            }
        }
    }

    fn paused_until(&self) -> Option<Instant> {
        let until = self.pause.lock().until;
        (until > Instant::now()).then_some(until)
    }
}

/// Returns the number of calls that may start together: a fifth of the rate, between 1 and 10. Gateways reject calls if
/// a whole second's quota arrives in one burst.
fn burst(rate: NonZeroU32) -> NonZeroU32 {
    NonZeroU32::new((rate.get() / 5).min(10)).unwrap_or(NonZeroU32::MIN)
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn a_new_call_does_not_overtake_a_waiting_one() {
        let limit = RateLimit::new(NonZeroU32::new(100));
        let mut waiting = Box::pin(limit.wait());
        while (&mut waiting).now_or_never().is_some() {
            waiting = Box::pin(limit.wait());
        }

        // The rate permits another call after 10 ms.
        tokio::time::sleep(Duration::from_millis(20)).await;

        assert!(limit.wait().now_or_never().is_none());
        waiting.await;
    }
}
