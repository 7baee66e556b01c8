//! The audit's balance: every received payment must have an outcome.

use std::time::Duration;

use serde::Serialize;
use tokio_postgres::{Error, Row, Transaction};

/// Sums of the payments at one gateway in one currency, in its smallest unit.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Balance {
    /// Name of the gateway.
    pub gateway: String,
    /// Currency, or `None` for payments whose amount the gateway has not reported.
    pub currency: Option<String>,
    /// Number of payments.
    pub payments: i64,
    /// Sum of all payments.
    pub received_minor: i64,
    /// Payments that pay their orders.
    pub applied_minor: i64,
    /// Refunds that have arrived.
    pub refunded_minor: i64,
    /// Refunds in progress.
    pub refunding_minor: i64,
    /// Payments that the shop keeps or refunds itself.
    pub left_to_shop_minor: i64,
    /// Payments that wait for an operator.
    pub operator_minor: i64,
    /// Payments that are within the time limit for their decision.
    pub deciding_minor: i64,
    /// Difference between the received sum and the sums of the outcomes.
    pub remainder_minor: i64,
    /// Number of payments without an outcome, or with a refund of another amount.
    pub unexplained: i64,
    /// Orders of up to ten of these payments.
    pub examples: Vec<String>,
}

/// Returns the balances in a snapshot of the database.
pub(super) async fn balances(snapshot: &Transaction<'_>, grace: Duration) -> Result<Vec<Balance>, Error> {
    snapshot
        .query(include_str!("balance.sql"), &[&grace.as_secs_f64()])
        .await?
        .iter()
        .map(balance)
        .collect()
}

fn balance(row: &Row) -> Result<Balance, Error> {
    // Sums saturate, so that an absurd amount in one report does not prevent the audit.
    let sum = |name: &str| {
        row.try_get::<_, &str>(name)
            .map(|digits| digits.parse().unwrap_or(i64::MAX))
    };

    Ok(Balance {
        gateway: row.try_get("gateway")?,
        currency: row.try_get("currency")?,
        payments: row.try_get("payments")?,
        received_minor: sum("received")?,
        applied_minor: sum("applied")?,
        refunded_minor: sum("refunded")?,
        refunding_minor: sum("refunding")?,
        left_to_shop_minor: sum("left_to_shop")?,
        operator_minor: sum("operator")?,
        deciding_minor: sum("deciding")?,
        remainder_minor: sum("remainder")?,
        unexplained: row.try_get("unexplained")?,
        examples: row.try_get("examples")?,
    })
}
