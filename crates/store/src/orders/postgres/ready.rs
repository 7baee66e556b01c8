//! Readiness of the order store: checks that the statements for loading, closing and paying work with this schema and
//! this user, without changing an order.

use std::time::Duration;

use database::{Client, ServerTime};

use super::load;
use super::locks::OrderLocks;
use super::payments::{received_payments, trade_notes, unmatched_payments};
use super::settle::{close, pay};
use crate::orders::unfit_columns;
use crate::sql::{DatabaseClock, arguments};
use crate::{Actor, StoreError};

/// Runs each statement without orders. This finds faults that concern every order, such as a missing right, table or
/// column, a view that cannot be updated, or an unsuitable type, but no fault of a single order. Returns the database's
/// time.
pub(super) async fn ready(
    client: &Client,
    clock: &DatabaseClock,
    locks: &OrderLocks,
) -> Result<ServerTime, StoreError> {
    let by = Actor::on_timeout("worker");
    let tried = async {
        load::load(client, clock, &[], None).await?;
        locks
            .dry_run(close::CLOSE, &close::columns(&by, None, false)(&[]))
            .await
            .map_err(StoreError::from)?;
        locks
            .dry_run(pay::PAY, &pay::columns(&by, None)(&[]))
            .await
            .map_err(StoreError::from)?;
        trade_notes::record(client, &[]).await?;
        received_payments::record(client, &[], Duration::ZERO).await?;
        unmatched_payments::record(client, &[]).await?;
        clock.query(client).await
    };
    as_fault_of_all(client, tried.await).await
}

/// As [`ready`], but only for the statement that loads orders.
pub(super) async fn ready_to_load(client: &Client, clock: &DatabaseClock) -> Result<ServerTime, StoreError> {
    let tried = async {
        load::load(client, clock, &[], None).await?;
        clock.query(client).await
    };
    as_fault_of_all(client, tried.await).await
}

/// Runs `explain` on the statements that settle orders, because PostgreSQL checks rights and views when it plans a
/// statement. Returns PostgreSQL's error if it refuses one of them.
pub(super) async fn closing_problem(client: &Client) -> Result<Option<String>, StoreError> {
    let by = Actor::on_timeout("worker");
    let statements = [
        (close::CLOSE, close::columns(&by, None, false)(&[])),
        (pay::PAY, pay::columns(&by, None)(&[])),
    ];
    for (statement, columns) in statements {
        match client
            .query(&format!("explain {statement}"), &arguments(&columns))
            .await
            .map_err(StoreError::from)
        {
            Err(StoreError::Refused(problem)) => return Ok(Some(problem)),
            planned => drop(planned?),
        }
    }
    Ok(None)
}

/// Converts `Refused` to `Misconfigured`: a statement that fails without any order would fail for every order.
async fn as_fault_of_all(client: &Client, tried: Result<ServerTime, StoreError>) -> Result<ServerTime, StoreError> {
    let problem = match tried {
        Err(StoreError::Refused(text)) => text,
        other => return other,
    };
    // PostgreSQL reports a column of a wrong type as a missing operator. The name of the column helps more. If the
    // columns cannot be checked, PostgreSQL's text is kept.
    let unfit = unfit_columns(client).await.unwrap_or_default();
    Err(StoreError::Misconfigured(if unfit.is_empty() {
        problem
    } else {
        unfit.join("; ")
    }))
}
