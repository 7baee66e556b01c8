use std::time::Duration;

use database::{DatabaseError, SqlxPool};
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;
use trace::Throttle;

use crate::claim::{UnsendableRow, park, postpone};
use crate::statement::{StatementError, within};

/// Moves outbox rows that cannot be sent to the parked messages. It has a dedicated database connection, so that a
/// lock on that table, or a slow trigger, does not delay other rows.
pub(crate) struct Parker {
    rows: mpsc::Receiver<Vec<UnsendableRow>>,
    pool: SqlxPool,
    response_timeout: Duration,
    warnings: Throttle,
}

/// Sends claimed rows to the [`Parker`].
#[derive(Clone)]
pub(crate) struct ParkingQueue(mpsc::Sender<Vec<UnsendableRow>>);

#[derive(Debug, thiserror::Error)]
enum ParkError {
    #[error(transparent)]
    Unreachable(#[from] DatabaseError),
    #[error(transparent)]
    Statement(#[from] StatementError),
}

/// Capacity of the parker's queue, in lists of rows. Each list comes from one claim.
const CLAIMS_MAX: usize = 16;

/// Number of rejected statements after which the remaining rows are no longer divided. Twenty halvings find one row
/// among a million.
const REJECTIONS_MAX: usize = 20;

impl ParkingQueue {
    /// Hands the rows to the parker without waiting. If its queue is full, the rows stay in the outbox, and are claimed
    /// again when their lease ends.
    pub(crate) fn add(&self, rows: Vec<UnsendableRow>) {
        if !rows.is_empty() {
            let _ = self.0.try_send(rows);
        }
    }
}

impl Parker {
    pub(crate) fn new(pool: SqlxPool, response_timeout: Duration) -> (ParkingQueue, Self) {
        let (sender, rows) = mpsc::channel(CLAIMS_MAX);
        let parker = Self {
            rows,
            pool,
            response_timeout,
            warnings: Throttle::default(),
        };

        (ParkingQueue(sender), parker)
    }

    pub(crate) async fn run(mut self, shutdown: CancellationToken) {
        let park_all = async {
            while let Some(rows) = self.rows.recv().await {
                if let Err(error) = self.park(&rows).await {
                    self.warn(rows.len(), &error);
                }
            }
        };

        shutdown.run_until_cancelled(park_all).await;
    }

    /// Parks the rows. If the database rejects the statement, the rows are bisected to isolate the ones that cause the
    /// error. Those stay in the outbox and are retried later.
    async fn park(&self, rows: &[UnsendableRow]) -> Result<(), ParkError> {
        let mut connection = self.pool.get().await?;
        let mut parts = vec![rows];
        let mut unparked = Vec::new();
        let mut errors = Vec::new();

        while let Some(part) = parts.pop() {
            match within(self.response_timeout, park(&mut connection, part)).await {
                Ok(()) => self.log_parked(part),
                Err(error) if !error.is_rejection() => {
                    connection.discard();
                    return Err(error.into());
                }
                Err(error) => {
                    errors.push(error);
                    if part.len() == 1 || errors.len() > REJECTIONS_MAX {
                        unparked.extend(part.iter().map(|row| row.id));
                    } else {
                        let (first, second) = part.split_at(part.len() / 2);
                        parts.extend([second, first]);
                    }
                }
            }
        }

        if let Some(error) = errors.pop() {
            self.warn(unparked.len(), &error.into());
            within(self.response_timeout, postpone(&mut connection, &unparked)).await?;
        }

        Ok(())
    }

    fn log_parked(&self, rows: &[UnsendableRow]) {
        if let Some(UnsendableRow { detail, reason, .. }) = rows.first()
            && let Some(more) = self.warnings.lets_through(reason.code())
        {
            tracing::error!(
                rows = rows.len(),
                %reason,
                detail,
                more,
                "rows of the outbox cannot be sent; they are parked"
            );
        }
    }

    fn warn(&self, rows: usize, error: &ParkError) {
        if let Some(more) = self.warnings.lets_through("rejected") {
            tracing::warn!(
                %error,
                rows,
                more,
                "rows of the outbox can neither be sent nor parked; they are tried again later"
            );
        }
    }
}
