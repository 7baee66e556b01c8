use std::time::Duration;

use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

/// A task that runs alongside the roles, and flushes its data when the process stops.
pub(super) struct BackgroundTask {
    stop: CancellationToken,
    task: JoinHandle<()>,
}

/// Time allowed for storing the last data.
const STOP_TIMEOUT: Duration = Duration::from_secs(2);

impl BackgroundTask {
    /// Spawns the future that `run` returns. It must end soon after its token is cancelled.
    pub(super) fn spawn<F>(run: impl FnOnce(CancellationToken) -> F) -> Self
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let stop = CancellationToken::new();
        let task = tokio::spawn(run(stop.clone()));
        Self { stop, task }
    }

    /// Stops the task and waits until its last data is stored, but at most `STOP_TIMEOUT`.
    pub(super) async fn stop(self) {
        self.stop.cancel();
        let _ = tokio::time::timeout(STOP_TIMEOUT, self.task).await;
    }
}
