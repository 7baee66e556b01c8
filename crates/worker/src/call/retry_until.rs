//! Retries of calls to a server that does not answer.

use std::fmt;
use std::time::{Duration, Instant};

use prometheus_client::metrics::counter::Counter;
use support::retry::{Delays, Policy};
use tokio_util::sync::CancellationToken;
use trace::Throttle;

/// `RetryUntil` retries calls to a server that is unavailable, until shutdown or a time limit. The worker keeps its
/// batch meanwhile, because a batch that was given back would be delivered again at once and count against its queue's
/// delivery limit. Copies share their warnings, so that a problem is logged once however many tasks wait.
#[derive(Debug, Clone)]
pub(crate) struct RetryUntil {
    shutdown: CancellationToken,
    /// `None` means that shutdown is the only limit.
    expires_at: Option<Instant>,
    waits: Counter,
    warnings: Throttle,
}

/// `Interrupted` means that retries ended without an answer, at shutdown or at the time limit. The batch is given up,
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

    /// Repeats `call` until it succeeds or returns an error that counts as an answer. Logs `problem` with the other
    /// errors.
    pub(crate) async fn retry<T, E: fmt::Display, F: Future<Output = Result<T, E>>>(
        &self,
        problem: &str,
        is_answer: fn(&E) -> bool,
        mut call: impl FnMut() -> F,
    ) -> Result<Result<T, E>, Interrupted> {
        let mut delays = Policy::RECONNECT.delays();
        loop {
            match call().await {
                Err(error) if !is_answer(&error) => self.pause(&mut delays, problem, &error).await?,
                answer => return Ok(answer),
            }
        }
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

    /// Waits before the next session with a queue if the last one has failed. Returns at once at shutdown, which the
    /// caller checks before it starts another.
    pub(crate) async fn pause_after_failure(&self, ended: Result<(), String>, delays: &mut Delays, failure: &str) {
        if let Err(error) = ended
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

    #[tokio::test]
    async fn errors_are_retried_until_one_counts_as_an_answer() {
        let retry_until = retry_until_shutdown();
        let mut calls = 0;
        let answer = retry_until.retry(
            "problem",
            |error: &&str| *error == "answer",
            || {
                calls += 1;
                std::future::ready(Err::<(), _>(if calls < 3 { "away" } else { "answer" }))
            },
        );
        assert_eq!(answer.await.unwrap(), Err("answer"));
        assert_eq!((calls, retry_until.waits.get()), (3, 2));
    }

    #[tokio::test]
    async fn copies_log_a_shared_problem_once() {
        let retry_until = retry_until_shutdown();
        let (copy, mut delays) = (retry_until.within(Duration::from_secs(60)), SHORT_BACK_OFF.delays());
        copy.pause(&mut delays, "problem", &"error").await.unwrap();
        assert_eq!(retry_until.warnings.lets_through("problem: error"), None);
        assert_eq!(retry_until.warnings.lets_through("problem: another"), Some(0));
    }

    #[tokio::test]
    async fn retries_end_at_the_time_limit_and_at_shutdown() {
        let expired = retry_until_shutdown().within(Duration::ZERO);
        let fail = || std::future::ready(Err::<(), _>("away"));
        assert!(expired.retry("problem", |_| false, fail).await.is_err());

        let retry_until = retry_until_shutdown();
        let retrying = retry_until.retry("problem", |_: &&str| false, fail);
        let stopping = async {
            tokio::time::sleep(Duration::from_millis(10)).await;
            retry_until.shutdown().cancel();
        };
        let (ended, ()) = tokio::join!(retrying, stopping);
        assert!(ended.is_err());
    }
}
