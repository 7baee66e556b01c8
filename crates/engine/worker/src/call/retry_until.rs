//! Retries of calls to a server that does not respond.

use std::fmt;
use std::time::{Duration, Instant};

use prometheus_client::metrics::counter::Counter;
use support::retry::{Delays, Policy};
use tokio_util::sync::CancellationToken;
use trace::Throttle;

/// `RetryUntil` retries calls to a server that is unavailable, until shutdown or a time limit. The worker keeps its
/// batch meanwhile, because a batch that was given back would be delivered again immediately and count against its
/// queue's delivery limit. Clones share their warnings, so that a problem is logged once however many tasks wait.
#[derive(Debug, Clone)]
pub(crate) struct RetryUntil {
    shutdown: CancellationToken,
    /// `None` means that shutdown is the only limit.
    expires_at: Option<Instant>,
    waits: Counter,
    warnings: Throttle,
}

/// `Interrupted` means that retries ended without a response, at shutdown or at the time limit. The batch is given up,
/// and its messages stay unacknowledged.
#[derive(Debug)]
pub(crate) struct Interrupted;

/// Back-off after failures of a session or a batch, not of a server that is unavailable. The delays are short, so that
/// a message that breaks sessions repeatedly soon reaches its delivery limit and is parked.
pub(crate) const SHORT_BACK_OFF: Policy = Policy {
    initial: Duration::from_millis(100),
    max: Duration::from_millis(500),
};

impl RetryUntil {
    /// Returns a `RetryUntil` without a time limit. `waits` counts the delays between retries.
    pub(crate) fn until_shutdown(shutdown: CancellationToken, waits: Counter) -> Self {
        Self {
            shutdown,
            expires_at: None,
            waits,
            warnings: Throttle::default(),
        }
    }

    /// Returns a copy that retries for `limit` from now.
    pub(crate) fn within(&self, limit: Duration) -> Self {
        Self {
            expires_at: Some(Instant::now() + limit),
            ..self.clone()
        }
    }

    pub(crate) fn shutdown(&self) -> &CancellationToken {
        &self.shutdown
    }

    pub(crate) fn has_expired(&self) -> bool {
        self.expires_at.is_some_and(|end| Instant::now() > end)
    }

    /// Repeats `call` until it succeeds or fails with an error for which `is_final` returns true. Logs `problem` with
    /// the other errors.
    pub(crate) async fn retry<T, E: fmt::Display, F: Future<Output = Result<T, E>>>(
        &self,
        problem: &str,
        is_final: fn(&E) -> bool,
        mut call: impl FnMut() -> F,
    ) -> Result<Result<T, E>, Interrupted> {
        let mut delays = Policy::RECONNECT.delays();
        loop {
            match call().await {
                Err(error) if !is_final(&error) => self.pause(&mut delays, problem, &error).await?,
                result => return Ok(result),
            }
        }
    }

    /// Repeats `call` until it succeeds. Logs `problem` with each error.
    pub(crate) async fn retry_all_errors<T, E: fmt::Display, F: Future<Output = Result<T, E>>>(
        &self,
        problem: &str,
        call: impl FnMut() -> F,
    ) -> Result<T, Interrupted> {
        // No error is final, so the inner result is always `Ok`.
        self.retry(problem, |_| false, call).await?.map_err(|_| Interrupted)
    }

    /// Logs `problem` with its error, and waits before the next try.
    pub(crate) async fn pause(
        &self,
        delays: &mut Delays,
        problem: &str,
        error: &impl fmt::Display,
    ) -> Result<(), Interrupted> {
        self.waits.inc();
        let delay = delays.next_delay();
        if self.expires_at.is_some_and(|end| Instant::now() + delay > end) {
            tracing::warn!(%error, "{problem}; no time is left for another retry");
            return Err(Interrupted);
        }

        if let Some(more) = self.warnings.lets_through(&format!("{problem}: {error}")) {
            tracing::warn!(%error, retry_in_ms = delay.as_millis(), more, "{problem}");
        }
        self.sleep(delay).await
    }

    /// Sleeps unless the process shuts down.
    pub(crate) async fn sleep(&self, delay: Duration) -> Result<(), Interrupted> {
        self.shutdown
            .run_until_cancelled(tokio::time::sleep(delay))
            .await
            .ok_or(Interrupted)
    }

    /// Waits before the next session with a queue if the last one has failed. Returns immediately at shutdown, which
    /// the caller checks before it starts another.
    pub(crate) async fn pause_after_failure(&self, result: Result<(), String>, delays: &mut Delays, failure: &str) {
        if let Err(error) = result
            && !self.shutdown.is_cancelled()
        {
            let _ = self.pause(delays, failure, &error).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn retry_until_shutdown() -> RetryUntil {
        RetryUntil::until_shutdown(CancellationToken::new(), Counter::default())
    }

    fn fail() -> std::future::Ready<Result<(), &'static str>> {
        std::future::ready(Err("unavailable"))
    }

    #[tokio::test]
    async fn errors_are_retried_until_one_is_final() {
        let retry_until = retry_until_shutdown();
        let mut calls = 0;
        let call = || {
            calls += 1;
            let error = if calls < 3 { "unavailable" } else { "final" };
            std::future::ready(Err::<(), _>(error))
        };

        let result = retry_until.retry("problem", |error| *error == "final", call).await;

        assert_eq!(result.unwrap(), Err("final"));
        assert_eq!(calls, 3);
        assert_eq!(retry_until.waits.get(), 2);
    }

    #[tokio::test]
    async fn copies_log_a_shared_problem_once() {
        let retry_until = retry_until_shutdown();
        let copy = retry_until.within(Duration::from_secs(60));
        let mut delays = SHORT_BACK_OFF.delays();
        copy.pause(&mut delays, "problem", &"error").await.unwrap();

        assert_eq!(retry_until.warnings.lets_through("problem: error"), None);
        assert_eq!(retry_until.warnings.lets_through("problem: another"), Some(0));
    }

    #[tokio::test]
    async fn retries_end_at_the_time_limit() {
        let expired = retry_until_shutdown().within(Duration::ZERO);

        assert!(expired.retry_all_errors("problem", fail).await.is_err());
    }

    #[tokio::test]
    async fn retries_end_at_shutdown() {
        let retry_until = retry_until_shutdown();
        let retrying = retry_until.retry_all_errors("problem", fail);
        let stopping = async {
            tokio::time::sleep(Duration::from_millis(10)).await;
            retry_until.shutdown().cancel();
        };
        let (result, ()) = tokio::join!(retrying, stopping);
        assert!(result.is_err());
    }
}
