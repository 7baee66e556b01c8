//! Waits for servers that are unavailable when a process starts. The process waits instead of exiting, because a
//! supervisor delays each restart longer than the one before; Kubernetes waits up to five minutes.

use std::time::{Duration, Instant};

use api::Listener;
use settings::failure::Failure;
use support::retry::Policy;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// Time after which the HTTP port of a process that is still starting responds with "not ready". Requests that arrive
/// earlier wait for the end of the start, which usually takes less time.
const SILENCE_MAX: Duration = Duration::from_secs(1);

/// Time after which [`retry_during_short_outage`] gives up.
const SHORT_OUTAGE_MAX: Duration = Duration::from_mins(1);

/// Calls `connect` until it succeeds, or fails for another reason than an outage, such as a wrong setting. `report`
/// receives each outage before the next attempt. Fails with [`Failure::stopped`] on shutdown.
pub(super) async fn retry_during_outage<T, F: Future<Output = Result<T, Failure>>>(
    shutdown: &CancellationToken,
    connect: impl Fn() -> F,
    report: impl Fn(&Failure),
) -> Result<T, Failure> {
    let attempts = retry_for(Duration::MAX, connect, report);
    shutdown
        .run_until_cancelled(attempts)
        .await
        .unwrap_or_else(|| Err(Failure::stopped()))
}

/// Calls `connect` until it succeeds, or fails for another reason than an outage. Returns the last error after a
/// minute, because a user is waiting at a terminal.
pub async fn retry_during_short_outage<T, F: Future<Output = Result<T, Failure>>>(
    connect: impl Fn() -> F,
) -> Result<T, Failure> {
    retry_for(SHORT_OUTAGE_MAX, connect, |_| {}).await
}

async fn retry_for<T, F: Future<Output = Result<T, Failure>>>(
    limit: Duration,
    connect: impl Fn() -> F,
    report: impl Fn(&Failure),
) -> Result<T, Failure> {
    let started = Instant::now();
    let mut delays = Policy::RECONNECT.delays();

    loop {
        let failure = match connect().await {
            Err(failure) if failure.is_outage() && started.elapsed() < limit => failure,
            outcome => return outcome,
        };
        report(&failure);

        let delay = delays.next_delay();
        tracing::warn!(error = %failure, retry_in_ms = delay.as_millis(), "the process waits for a server");
        tokio::time::sleep(delay).await;
    }
}

/// Runs `start`. If it takes longer than `SILENCE_MAX`, the HTTP port responds meanwhile that the process is alive, but
/// not ready. The response includes a reason, which `start` can replace through the sender that it receives.
pub(super) async fn respond_during<T>(
    listener: Option<&Listener>,
    start: impl AsyncFnOnce(&watch::Sender<String>) -> T,
) -> T {
    let (reason, reason_receiver) =
        watch::channel("the process is starting, and the database has not responded yet".to_owned());
    let has_started = CancellationToken::new();

    let starting = async {
        let _guard = has_started.clone().drop_guard();
        start(&reason).await
    };

    let responding = async {
        let Some(listener) = listener else { return };
        tokio::select! {
            () = tokio::time::sleep(SILENCE_MAX) => {}
            () = has_started.cancelled() => return,
        }

        if let Ok(address) = listener.address() {
            tracing::info!(%address, "listening, but not ready");
        }
        api::serve_not_ready(listener, reason_receiver, &has_started).await;
    };

    let (result, ()) = tokio::join!(starting, responding);
    result
}
