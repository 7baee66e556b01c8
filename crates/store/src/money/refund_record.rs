//! Rows of the table `refunds`, which holds both refunds and entries for an operator.

use database::{Arguments, Client};
use order::Money;
use serde::Serialize;
use support::rejection::Rejection;
use time::OffsetDateTime;
use tokio_postgres::Row;

use crate::{OperatorReason, StoreError};

/// Meaning of a row's state. The stored state is ambiguous, because `succeeded` includes resolved entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecordStatus {
    /// The gateway has not accepted the refund yet.
    Requested,
    /// The gateway has accepted the refund.
    Processing,
    /// The customer has received the refund.
    Refunded,
    /// An operator must decide.
    NeedsOperator,
    /// The row has ended without a refund by Overdue.
    Resolved,
}

/// Kind of a row of `refunds`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, strum::EnumString, strum::IntoStaticStr)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum RefundKind {
    /// Refund at a gateway.
    Refund,
    /// Payment that could not be credited, and may still pay its order.
    Unmatched,
    /// Payment that is neither kept nor refunded without an operator.
    Disputed,
    /// Payment whose transaction pays another trade.
    Shared,
    /// Entry that an operator can only resolve.
    Notice,
}

/// Refund or entry as it is stored. Its JSON is the output of `overdue refunds list --json`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct RefundRecord {
    /// Refund number.
    pub refund_no: String,
    /// Order whose payment is refunded.
    pub order_id: String,
    /// Name of the gateway.
    pub gateway: String,
    /// Number of the trade at the gateway.
    pub trade_no: String,
    /// Transaction that is refunded, or `None` if the gateway did not report it.
    pub transaction_id: Option<String>,
    /// Amount in the smallest unit of the currency, or `None` if the gateway did not report it.
    pub amount_minor: Option<i64>,
    /// Currency code (ISO 4217).
    pub currency: Option<String>,
    /// Reason of the refund.
    pub reason: String,
    /// `requested`, `processing`, `succeeded` or `needs_person`.
    pub state: String,
    /// Last problem.
    pub problem: Option<String>,
    /// Attempts without a result since the last progress.
    pub attempts: i32,
    /// Time at which the refund was recorded.
    #[serde(with = "time::serde::rfc3339")]
    pub created_at: OffsetDateTime,
    /// Time at which the money arrived.
    #[serde(with = "time::serde::rfc3339::option")]
    pub succeeded_at: Option<OffsetDateTime>,
    /// True if the gateway has already refunded a payment that could not be credited.
    pub went_back: bool,
    /// Report that the gateway has signed, if an operator must read it.
    pub said: Option<String>,
    /// Time of the next attempt, unless the refund has ended.
    #[serde(with = "time::serde::rfc3339")]
    pub next_attempt_at: OffsetDateTime,
    /// Kind of the row.
    pub kind: RefundKind,
    /// Code of the reason why the row was created or, while it needs an operator, why it does now.
    pub cause: String,
    /// `accepted`, `returned`, `resolved` or `matched` if the row has ended without a refund by Overdue.
    pub resolution: Option<String>,
    /// Reason for which an entry was created. It is `None` for a refund.
    #[serde(skip)]
    pub first_reason: Option<OperatorReason>,
    /// True if an operator has accepted the payment, and its entry waits for the shop to record it.
    #[serde(skip)]
    pub is_accepted: bool,
    /// True if a refund came to an operator by failing, and not by a hold.
    #[serde(skip)]
    pub has_failed: bool,
    /// Reason why the gateway rejected the last attempt, if its error code is a common one.
    #[serde(skip)]
    pub rejection: Option<Rejection>,
    /// Hold in spite of which an operator has requested the refund.
    #[serde(skip)]
    pub overridden_hold: Option<OperatorReason>,
    /// Time of the last change.
    #[serde(skip)]
    pub updated_at: OffsetDateTime,
}

impl RefundRecord {
    /// Returns the meaning of the row's state.
    #[must_use]
    pub fn status(&self) -> RecordStatus {
        match self.state.as_str() {
            "requested" => RecordStatus::Requested,
            "processing" => RecordStatus::Processing,
            "succeeded" if self.resolution.is_none() => RecordStatus::Refunded,
            "succeeded" => RecordStatus::Resolved,
            _ => RecordStatus::NeedsOperator,
        }
    }

    /// Returns true for a refund that waits for an operator to accept or return its payment.
    #[must_use]
    pub fn is_held(&self) -> bool {
        let is_failure = |reason| matches!(reason, OperatorReason::RefundFailed | OperatorReason::RefundReversed);
        self.kind == RefundKind::Refund && self.operator_reason().is_some_and(|reason| !is_failure(reason))
    }

    /// Returns the reason why the row needs an operator, if it does.
    #[must_use]
    pub fn operator_reason(&self) -> Option<OperatorReason> {
        if self.status() != RecordStatus::NeedsOperator {
            return None;
        }

        self.cause.parse().ok()
    }

    /// Returns the amount, if the gateway has reported it.
    #[must_use]
    pub fn amount(&self) -> Option<Money> {
        Some(Money {
            minor: self.amount_minor?,
            currency: self.currency.clone()?,
        })
    }
}

/// Returns the rows that meet a condition, which may be followed by their order and limit.
pub(crate) async fn records(
    client: &Client,
    condition: &str,
    values: Arguments<'_>,
) -> Result<Vec<RefundRecord>, StoreError> {
    let list = format!(
        "select refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency, state,
                concat_ws('; ', reason, override_note) as reason,
                problem, attempts, created_at, succeeded_at, went_back, said, next_attempt_at, kind, resolution,
                case state when 'needs_person' then overdue_entry_reason(kind, cause, obstacle) else cause end
                    as cause,
                cause as first_cause, accepted_at is not null as is_accepted, overridden_hold, updated_at, rejection,
                kind = 'refund' and state = 'needs_person'
                    and overdue_refund_failure(failure, obstacle, problem) is not null as has_failed
         from refunds where {condition}"
    );

    let rows = client.replanning().query(&list, values).await?;
    Ok(rows.iter().map(refund_record).collect::<Result<_, _>>()?)
}

fn refund_record(row: &Row) -> Result<RefundRecord, tokio_postgres::Error> {
    Ok(RefundRecord {
        refund_no: row.try_get("refund_no")?,
        order_id: row.try_get("order_id")?,
        gateway: row.try_get("gateway")?,
        trade_no: row.try_get("trade_no")?,
        transaction_id: row.try_get("transaction_id")?,
        amount_minor: row.try_get("amount_minor")?,
        currency: row.try_get("currency")?,
        reason: row.try_get("reason")?,
        state: row.try_get("state")?,
        problem: row.try_get("problem")?,
        rejection: row.try_get::<_, Option<&str>>("rejection")?.and_then(Rejection::parse),
        attempts: row.try_get("attempts")?,
        created_at: row.try_get("created_at")?,
        succeeded_at: row.try_get("succeeded_at")?,
        went_back: row.try_get("went_back")?,
        said: row
            .try_get::<_, Option<&[u8]>>("said")?
            .map(|bytes| String::from_utf8_lossy(bytes).into_owned()),
        next_attempt_at: row.try_get("next_attempt_at")?,
        // A newer version may write other kinds.
        kind: row.try_get::<_, &str>("kind")?.parse().unwrap_or(RefundKind::Notice),
        cause: row.try_get("cause")?,
        resolution: row.try_get("resolution")?,
        first_reason: row.try_get::<_, &str>("first_cause")?.parse().ok(),
        is_accepted: row.try_get("is_accepted")?,
        has_failed: row.try_get("has_failed")?,
        overridden_hold: row
            .try_get::<_, Option<&str>>("overridden_hold")?
            .and_then(|code| code.parse().ok()),
        updated_at: row.try_get("updated_at")?,
    })
}
