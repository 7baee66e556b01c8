//! Entries and refunds, with the facts on which an operator's choices depend.

use std::collections::HashMap;

use database::Client;
use order::Money;
use postgres_from_row::FromRow;
use store::StoreError;
use store::money::{RefundRecord, records};

/// Entry or refund that has not ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OpenRecord {
    /// Row of `refunds`.
    pub record: RefundRecord,
    /// Facts about it and its order.
    pub facts: RecordFacts,
}

/// Facts about an entry or refund. Those about a remote order come from Overdue's copy.
#[derive(Debug, Clone, PartialEq, Eq, FromRow)]
pub struct RecordFacts {
    refund_no: String,
    /// Status of the order, which a view may define; `None` if this database has no row for the order.
    pub order_status: Option<String>,
    expected_minor: Option<i64>,
    expected_currency: Option<String>,
    /// True if the order is marked as paid with this payment.
    pub pays_order: bool,
    /// True if it is a joint payment with which another order is paid.
    pub pays_other_order: bool,
    /// IDs of the other orders that share the trade.
    pub joint_orders: Vec<String>,
    /// True if the refund has failed, and a retry cannot fix that.
    pub is_failure_final: bool,
}

impl RecordFacts {
    /// Returns the sum of the orders that share the trade.
    #[must_use]
    pub fn expected(&self) -> Option<Money> {
        Some(Money {
            minor: self.expected_minor?,
            currency: self.expected_currency.clone()?,
        })
    }
}

/// Returns those of these rows that have not ended, the oldest first.
pub(super) async fn load(client: &Client, numbers: &[String]) -> Result<Vec<OpenRecord>, StoreError> {
    if numbers.is_empty() {
        return Ok(Vec::new());
    }

    let condition = "refund_no = any($1) and state <> 'succeeded' order by created_at, refund_no";
    let rows = records(client, condition, &[&numbers]).await?;

    let facts: Vec<RecordFacts> = client.query_as(include_str!("record_facts.sql"), &[&numbers]).await?;
    let mut facts: HashMap<_, _> = facts.into_iter().map(|row| (row.refund_no.clone(), row)).collect();

    let with_facts = |record: RefundRecord| {
        let facts = facts.remove(&record.refund_no)?;
        Some(OpenRecord { record, facts })
    };
    Ok(rows.into_iter().filter_map(with_facts).collect())
}
