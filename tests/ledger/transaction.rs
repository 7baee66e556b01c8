//! Transactions of the shop, whose database can be killed at any moment.

use std::time::Duration;

use sqlx::Connection as _;
use sqlx::mysql::MySqlConnection;

use crate::stage::{SHOP, Stage};

/// Delay before a transaction is repeated.
pub(crate) const REPEAT_AFTER: Duration = Duration::from_millis(300);

/// Result of a transaction of the shop.
pub(crate) enum TransactionOutcome<T> {
    Done(T),
    /// The shop rejected the action.
    Rejected,
    /// The database has failed before the commit.
    Failed,
    /// The database has failed during the commit.
    Unconfirmed(T),
}

/// Runs statements of the shop in a transaction.
pub(crate) async fn in_transaction<T>(
    stage: &Stage,
    work: impl AsyncFnOnce(&mut MySqlConnection) -> sqlx::Result<T>,
) -> TransactionOutcome<T> {
    let Ok(mut connection) = stage.connect(SHOP).await else {
        return TransactionOutcome::Failed;
    };
    let Ok(mut transaction) = connection.begin().await else {
        return TransactionOutcome::Failed;
    };

    match work(&mut transaction).await {
        Ok(value) => match transaction.commit().await {
            Ok(()) => TransactionOutcome::Done(value),
            Err(_) => TransactionOutcome::Unconfirmed(value),
        },
        Err(error) => {
            // If the rollback fails, the connection is lost, which also ends the transaction.
            let _ = transaction.rollback().await;
            if matches!(error, sqlx::Error::RowNotFound) {
                TransactionOutcome::Rejected
            } else {
                TransactionOutcome::Failed
            }
        }
    }
}

/// Repeats a transaction until it commits, or until the shop rejects it, as it does after an unconfirmed commit.
pub(crate) async fn until_answered<T>(
    stage: &Stage,
    work: impl AsyncFn(&mut MySqlConnection) -> sqlx::Result<T>,
) -> Option<T> {
    loop {
        match in_transaction(stage, &work).await {
            TransactionOutcome::Done(value) => return Some(value),
            TransactionOutcome::Rejected => return None,
            TransactionOutcome::Failed | TransactionOutcome::Unconfirmed(_) => tokio::time::sleep(REPEAT_AFTER).await,
        }
    }
}
