//! Signals to `overdue shop compare --payment` that Overdue itself records a payment, in which case the file would be
//! compared with itself. The two processes may share nothing but the shop's database, so they use its advisory locks:
//!
//! 1. The comparison holds `COMPARING`, and polls `RECORDING`.
//! 2. A process that records a payment and finds `COMPARING` takes `RECORDING`.
//! 3. The comparison releases `COMPARING` as its acknowledgement, and the payment is recorded.

use std::time::{Duration, Instant};

use connector::ErrorKind;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use crate::driver::{Connection, SqlError};

const COMPARING: &str = "overdue comparing";
const RECORDING: &str = "overdue recording";

const POLL_EVERY: Duration = Duration::from_millis(100);

/// Maximum wait for the acknowledgement, because a suspended comparison must not keep a payment from being recorded.
const ACKNOWLEDGEMENT_MAX: Duration = Duration::from_secs(5);

/// Notifies a running comparison. The caller has locked the orders, so a comparison that starts later finds them paid.
pub(crate) async fn announce_recording(transaction: &mut Connection) -> Result<(), SqlError> {
    match transaction.is_locked(COMPARING).await {
        Ok(true) => {}
        Err(error) if error.kind == ErrorKind::Unreachable => return Err(error),
        // Some clusters reject advisory locks. The comparison then reports that itself.
        Ok(false) | Err(_) => return Ok(()),
    }

    // If another process holds the lock, it gives the same signal.
    transaction.try_lock(RECORDING).await?;

    let started = Instant::now();
    while started.elapsed() < ACKNOWLEDGEMENT_MAX && transaction.is_locked(COMPARING).await? {
        sleep(POLL_EVERY).await;
    }

    transaction.unlock(RECORDING).await
}

/// Receiver of the signal. Dropping it ends its task.
pub(crate) struct RecordingListener {
    stop: oneshot::Sender<()>,
    task: JoinHandle<Result<bool, SqlError>>,
}

impl RecordingListener {
    /// Starts to listen on a dedicated connection.
    pub(crate) async fn start(mut connection: Connection) -> Result<Self, SqlError> {
        connection.begin().await?;
        let started = Instant::now();
        let locked = connection.try_lock(COMPARING).await;

        let (stop, stopped) = oneshot::channel();
        let task = tokio::spawn(async move {
            if !locked? {
                return Err(SqlError::rejected("another comparison was running"));
            }

            let result = listen(&mut connection, started, stopped).await;

            // The server may process a logout only after the next comparison has started.
            connection.unlock(COMPARING).await?;
            connection.rollback().await?;
            let _ = connection.close().await;
            result
        });

        Ok(Self { stop, task })
    }

    /// Returns true if Overdue has begun to record a payment since the start. After an error, that is unknown.
    pub(crate) async fn finish(self) -> Result<bool, SqlError> {
        drop(self.stop);
        self.task.await.map_err(|error| SqlError::rejected(error.to_string()))?
    }
}

async fn listen(
    connection: &mut Connection,
    mut previous_poll: Instant,
    mut stopped: oneshot::Receiver<()>,
) -> Result<bool, SqlError> {
    loop {
        let is_last = timeout(POLL_EVERY, &mut stopped).await.is_ok();
        let poll = Instant::now();

        if connection.is_locked(RECORDING).await? {
            return Ok(true);
        }
        if previous_poll.elapsed() >= ACKNOWLEDGEMENT_MAX {
            return Err(SqlError::rejected("the comparison stalled for several seconds"));
        }
        if is_last {
            return Ok(false);
        }

        previous_poll = poll;
    }
}
