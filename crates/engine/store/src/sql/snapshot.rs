//! Read-only transactions for reports that read whole tables.

use tokio_postgres::{Client, Error, IsolationLevel, Transaction};

/// Statements that remove the time limits of a transaction. Only the wait for a lock keeps the limit of a statement.
const WITHOUT_LIMITS: &str = "
    select set_config('lock_timeout', current_setting('statement_timeout'), true),
        set_config('statement_timeout', '0', true);
    select set_config(name, '0', true) from pg_settings where name = 'transaction_timeout'";

/// Begins a transaction without time limits, whose statements all see the same data. The connection must have left its
/// pool.
pub(crate) async fn begin_snapshot(connection: &mut Client) -> Result<Transaction<'_>, Error> {
    // With this setting, the server cancels the query soon after this process has died. An error is ignored, because
    // some platforms do not support the setting.
    let _ = connection
        .batch_execute("set client_connection_check_interval = '10s'")
        .await;

    let transaction = connection
        .build_transaction()
        .isolation_level(IsolationLevel::RepeatableRead)
        .read_only(true)
        .start()
        .await?;
    transaction.batch_execute(WITHOUT_LIMITS).await?;

    Ok(transaction)
}
