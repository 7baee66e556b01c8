//! Calls that may have left their order half changed (`unconfirmed_calls`). The order's row cannot show that: a hook
//! may save the status and fail before it delivers, or return the stock and fail before it saves the status. Each such
//! order gets an entry for an operator.

use postgres_from_row::FromRow;

use super::{HookCalls, HookClaim};
use crate::StoreError;
use crate::sql::{array_of, bigint};

/// Reason to suspect that a call has made only a part of its changes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Doubt {
    /// Description of the call's end.
    pub error: String,
    /// Condition for an entry.
    pub report_if: ReportIf,
}

/// State of the order in which a call needs an operator.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum ReportIf {
    /// Any state.
    Always,
    /// The order still waits when a job of the shop should have ended.
    Waiting,
    /// The order has ended.
    Ended,
}

/// Order whose entry was opened, or has got further calls.
#[derive(Debug, Clone, PartialEq, Eq, FromRow)]
pub struct ReportedDoubt {
    /// ID of the order.
    pub order_id: String,
    /// `close` or `pay`.
    pub action: String,
    /// Text of the entry.
    pub problem: String,
}

impl HookCalls {
    /// Records the ends of these calls of one action. `None` confirms a call.
    pub async fn record_doubts(&self, action: &str, ends: &[(HookClaim, Option<Doubt>)]) -> Result<(), StoreError> {
        let ids = array_of(ends, |(claim, _)| claim.id.as_str());
        let attempts = array_of(ends, |(claim, _)| claim.attempt.as_str());
        let errors = array_of(ends, |(_, doubt)| doubt.as_ref().map(|doubt| &doubt.error));
        let conditions = array_of(ends, |(_, doubt)| {
            doubt.as_ref().map(|doubt| <&str>::from(doubt.report_if))
        });

        let record = include_str!("record_doubts.sql");
        self.client
            .execute(record, &[&ids, &attempts, &action, &errors, &conditions])
            .await?;
        Ok(())
    }

    /// Hands the doubts whose time has come to an operator.
    pub async fn report_doubts(&self, calls_max: usize) -> Result<Vec<ReportedDoubt>, StoreError> {
        let report = include_str!("report_doubts.sql");
        Ok(self.client.query_as(report, &[&bigint(calls_max)]).await?)
    }
}
