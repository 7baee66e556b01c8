//! The records in Overdue's database.

use std::collections::HashMap;

use async_trait::async_trait;
use database::Client;
use gateway_statements::Period;
use order::Money;
use store::reconciliation::{DifferenceKey, DifferenceKind, Differences, StoredHandling};

use crate::accepted_refunds::AcceptedRefund;
use crate::error::ReconcileError;
use crate::inputs::{Handling, RecordedRefund, Records, Subject};

const BATCH_SUBJECTS_MAX: usize = 1000;

/// Refunds and entries of a deployment.
pub struct StoredRecords {
    client: Client,
}

impl StoredRecords {
    /// Returns the records of this database.
    #[must_use]
    pub fn new(client: Client) -> Self {
        Self { client }
    }
}

#[async_trait]
impl Records for StoredRecords {
    async fn refunds(&self, period: Period, after: Option<&str>) -> Result<Vec<RecordedRefund>, ReconcileError> {
        let refunds =
            crate::accepted_refunds::accepted_refunds(&self.client, period.since..period.until, after).await?;
        Ok(refunds.into_iter().map(recorded_refund).collect())
    }

    async fn handling(&self, subjects: &[Subject]) -> Result<HashMap<Subject, Handling>, ReconcileError> {
        let differences = Differences::new(self.client.clone());
        let mut found = HashMap::new();

        for batch in subjects.chunks(BATCH_SUBJECTS_MAX) {
            let keys: Vec<_> = batch.iter().map(difference_key).collect();
            let codes = differences.handling(&keys).await?;

            for (subject, code) in batch.iter().zip(codes) {
                let handling = match code {
                    Some(StoredHandling::InProgress) => Handling::InProgress,
                    Some(StoredHandling::Refunded) => Handling::Refunded,
                    Some(StoredHandling::Open) => Handling::Open,
                    Some(StoredHandling::Resolved) => Handling::Resolved,
                    Some(StoredHandling::Applied) => Handling::Applied,
                    Some(StoredHandling::Explained) => Handling::Explained,
                    None => continue,
                };
                found.insert(subject.clone(), handling);
            }
        }
        Ok(found)
    }
}

/// Returns the key under which a subject is looked up.
pub(crate) fn difference_key(subject: &Subject) -> DifferenceKey<'_> {
    let without_trade = |kind, reference| DifferenceKey {
        kind,
        reference,
        gateway: "",
        trade_no: "",
    };

    match subject {
        Subject::Payment {
            gateway,
            trade_no,
            transaction_id,
        } => DifferenceKey {
            kind: DifferenceKind::Payment,
            reference: transaction_id,
            gateway,
            trade_no,
        },
        Subject::Order(id) => without_trade(DifferenceKind::Order, id.as_str()),
        Subject::Refund(number) => without_trade(DifferenceKind::Refund, number.as_str()),
    }
}

fn recorded_refund(refund: AcceptedRefund) -> RecordedRefund {
    RecordedRefund {
        refund_no: refund.refund_no,
        order_id: refund.order_id,
        gateway: refund.gateway,
        trade_no: refund.trade_no,
        transaction_id: refund.transaction_id,
        amount: Money {
            minor: refund.amount_minor,
            currency: refund.currency,
        },
        requested: Period {
            since: refund.created_at,
            until: refund.accepted_by,
        },
    }
}
