//! Startup check of a shop's hooks during a dry run, in which no call would reveal a wrong key or URL.

use connector::Hooks;
use tokio_util::sync::CancellationToken;

/// Pings the hooks and logs the results. A failure does not stop the process, because the shop may start later.
pub(super) async fn log_pings(hooks: Hooks, shutdown: CancellationToken) {
    let Some(evidence) = shutdown.run_until_cancelled(hooks.ping()).await else {
        return;
    };

    for statement in &evidence.verified {
        tracing::info!("{statement}");
    }
    for finding in evidence.failed.iter().chain(&evidence.not_verified) {
        tracing::warn!(advice = finding.advice, "{}: {}", finding.object, finding.problem);
    }
}
