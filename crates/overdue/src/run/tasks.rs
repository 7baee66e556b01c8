use futures_util::FutureExt as _;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::context::Context;
use crate::failure::Failure;

/// The tasks of the roles. The process runs until all of them have ended, or one fails.
pub(super) struct Tasks {
    running: JoinSet<Result<(), Failure>>,
    /// Token that serves as a flag: it is cancelled when RabbitMQ has passed the checks at the start of the process.
    is_broker_checked: CancellationToken,
    shutdown: CancellationToken,
}

impl Tasks {
    pub(super) fn new(context: &Context<'_>) -> Self {
        Self {
            running: JoinSet::new(),
            is_broker_checked: context.is_broker_checked.clone(),
            shutdown: context.shutdown.clone(),
        }
    }

    /// Spawns a task that ends on shutdown. Its failure ends the process.
    pub(super) fn spawn(&mut self, task: impl Future<Output = Result<(), Failure>> + Send + 'static) {
        self.running.spawn(task);
    }

    /// Spawns a task that starts when the broker has been checked.
    pub(super) fn spawn_with_broker(&mut self, task: impl Future<Output = Result<(), Failure>> + Send + 'static) {
        let is_checked = self.is_broker_checked.clone();
        let shutdown = self.shutdown.clone();

        self.spawn(async move {
            tokio::select! {
                () = is_checked.cancelled() => task.await,
                () = shutdown.cancelled() => Ok(()),
            }
        });
    }

    /// Spawns a task that is dropped on shutdown.
    pub(super) fn spawn_until_shutdown(&mut self, task: impl Future<Output = ()> + Send + 'static) {
        self.spawn(self.shutdown.clone().run_until_cancelled_owned(task).map(|_| Ok(())));
    }

    /// Waits until all tasks have ended, or one has failed. A failure ends the process, so that its supervisor starts
    /// it again.
    pub(super) async fn join(&mut self) -> Result<(), Failure> {
        while let Some(result) = self.running.join_next().await {
            result.map_err(|error| Failure::other(format!("a role crashed: {error}")))??;
        }
        Ok(())
    }
}
