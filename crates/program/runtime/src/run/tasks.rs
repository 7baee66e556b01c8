use periodic::{Periodic, Runner};
use settings::failure::Failure;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::context::Context;

/// The tasks of the roles. The process runs until all of them have ended, or one fails.
pub(super) struct Tasks {
    running: JoinSet<Result<(), Failure>>,
    /// Token that serves as a flag: it is cancelled when RabbitMQ has passed the checks at the start of the process.
    is_broker_checked: CancellationToken,
    runner: Runner,
}

impl Tasks {
    pub(super) fn new(context: &Context<'_>) -> Self {
        Self {
            running: JoinSet::new(),
            is_broker_checked: context.is_broker_checked.clone(),
            runner: context.runner.clone(),
        }
    }

    /// Spawns a task that ends on shutdown. Its failure ends the process.
    pub(super) fn spawn(&mut self, task: impl Future<Output = Result<(), Failure>> + Send + 'static) {
        self.running.spawn(task);
    }

    /// Spawns a task that starts when the broker has been checked.
    pub(super) fn spawn_with_broker(&mut self, task: impl Future<Output = Result<(), Failure>> + Send + 'static) {
        let is_checked = self.is_broker_checked.clone();
        let shutdown = self.runner.shutdown().clone();

        self.spawn(async move {
            tokio::select! {
                () = is_checked.cancelled() => task.await,
                () = shutdown.cancelled() => Ok(()),
            }
        });
    }

    /// Spawns a loop.
    pub(super) fn repeat(&mut self, work: impl Periodic + 'static) {
        let runner = self.runner.clone();
        self.spawn(async move {
            runner.run(work).await;
            Ok(())
        });
    }

    /// Waits until all tasks have ended, or one has failed. A failure ends the process, so that its supervisor starts
    /// it again. So does the panic of a loop outside these tasks, such as the heartbeat.
    pub(super) async fn join(&mut self) -> Result<(), Failure> {
        loop {
            tokio::select! {
                biased;
                name = self.runner.crashed() => {
                    return Err(Failure::other(format!("a role crashed: the loop {} panicked", name.as_str())));
                }
                ended = self.running.join_next() => match ended {
                    Some(result) => result.map_err(|error| Failure::other(format!("a role crashed: {error}")))??,
                    None => return Ok(()),
                },
            }
        }
    }
}
