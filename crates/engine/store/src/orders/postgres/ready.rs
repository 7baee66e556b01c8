//! Readiness of the order store: checks that the statements for loading, closing and paying work with this schema and
//! this user, without changing an order.

use std::time::Duration;

use database::{Client, ServerTime};

use super::load;
use super::locks::OrderLocks;
use super::payments::{received_payments, trade_notes, unmatched_payments};
use super::settle::close::{self, ClosedBy};
use super::settle::pay;
use crate::StoreError;
use crate::orders::{Actor, unfit_columns};
use crate::sql::{DatabaseClock, arguments};

/// Runs each statement without orders. This finds problems that concern every order, such as a missing privilege, table
/// or column, a view that cannot be updated, or an unsuitable type, but no problem of a single order. Returns the
/// database's time.
pub(super) async fn ready(
    client: &Client,
    clock: &DatabaseClock,
    locks: &OrderLocks,
) -> Result<ServerTime, StoreError> {
    let by = Actor::on_timeout("worker");
    let checks = async {
        load::load(client, clock, &[], None).await?;

        let no_closes = close::columns(&by, None, ClosedBy::Overdue)(&[]);
        locks.dry_run(&close::CLOSE, &no_closes).await?;

        let no_payments = pay::columns(&by, None)(&[]);
        locks.dry_run(&pay::PAY, &no_payments).await?;

        trade_notes::record(client, &[]).await?;
        received_payments::record(client, &[], Duration::ZERO).await?;
        unmatched_payments::record(client, &[]).await?;

        clock.query(client).await
    };

    diagnose(client, checks.await).await
}

/// As [`ready`], but only for the statement that loads orders.
pub(super) async fn ready_to_load(client: &Client, clock: &DatabaseClock) -> Result<ServerTime, StoreError> {
    let checks = async {
        load::load(client, clock, &[], None).await?;
        clock.query(client).await
    };

    diagnose(client, checks.await).await
}

/// Runs `explain` on the statements that settle orders, because PostgreSQL checks privileges and views when it plans a
/// statement. Returns PostgreSQL's error if it rejects one of them.
pub(super) async fn closing_problem(client: &Client) -> Result<Option<String>, StoreError> {
    let by = Actor::on_timeout("worker");
    let statements = [
        (close::CLOSE.as_str(), close::columns(&by, None, ClosedBy::Overdue)(&[])),
        (pay::PAY.as_str(), pay::columns(&by, None)(&[])),
    ];

    for (statement, columns) in statements {
        let result = client
            .query(&format!("explain {statement}"), &arguments(&columns))
            .await;
        match result.map_err(StoreError::from) {
            Ok(_) => {}
            Err(StoreError::Rejected(problem)) => return Ok(Some(problem)),
            Err(error) => return Err(error),
        }
    }

    Ok(None)
}

/// Converts `Rejected` to `Misconfigured`: a statement that fails without any order would fail for every order.
async fn diagnose(client: &Client, result: Result<ServerTime, StoreError>) -> Result<ServerTime, StoreError> {
    let problem = match result {
        Err(StoreError::Rejected(text)) => text,
        other => return other,
    };

    // PostgreSQL reports a column of a wrong type as a missing operator. The name of the column helps more. If the
    // columns cannot be checked, PostgreSQL's text is kept.
    let unfit = unfit_columns(client).await.unwrap_or_default();
    let problem = if unfit.is_empty() { problem } else { unfit.join("; ") };
    Err(StoreError::Misconfigured(problem))
}
