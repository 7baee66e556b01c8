//! Rows of the table `refunds`, which holds both refunds and entries for an operator.

use database::{Arguments, Client};
use order::Money;
use serde::Serialize;
use support::rejection::Rejection;
use time::OffsetDateTime;
use tokio_postgres::Row;

use crate::StoreError;
use crate::money::OperatorReason;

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
    /// The row has ended in this way, without a refund by Overdue.
    Resolved(Resolution),
}

/// Way in which a row has ended without a refund.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, strum::EnumString)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum Resolution {
    /// The shop keeps the payment.
    Accepted,
    /// The entry has become a refund, which has its own row.
    Returned,
    /// It was settled outside Overdue.
    Resolved,
    /// A later decision has replaced it, or its reason has ended.
    Matched,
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

/// Refund or entry as it is stored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RefundRecord {
    /// Number of the row.
    pub refund_no: String,
    /// Order of the payment.
    pub order_id: String,
    /// Name of the gateway.
    pub gateway: String,
    /// Number of the trade at the gateway.
    pub trade_no: String,
    /// Transaction, or `None` if the gateway did not report it.
    pub transaction_id: Option<String>,
    /// Amount in the smallest unit of the currency, or `None` if the gateway did not report it.
    pub amount_minor: Option<i64>,
    /// Currency code (ISO 4217).
    pub currency: Option<String>,
    /// State of the row.
    pub status: RecordStatus,
    /// Code of the reason why the row was created or, while it needs an operator, why it does now. A newer version may
    /// store codes that this one does not have.
    pub cause: String,
    /// That reason as a sentence, from the time of the creation.
    pub summary: String,
    /// Last problem.
    pub problem: Option<String>,
    /// Times of the row.
    pub times: RecordTimes,
    /// Facts that only a refund or only an entry has.
    pub detail: RecordDetail,
}

/// Times of a refund or entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecordTimes {
    /// Creation of the row.
    pub created_at: OffsetDateTime,
    /// Last change.
    pub updated_at: OffsetDateTime,
    /// Next request, query or review, unless the row has ended.
    pub next_attempt_at: OffsetDateTime,
    /// Arrival of the money, or end of the entry.
    pub succeeded_at: Option<OffsetDateTime>,
}

/// Part of a row that depends on its kind.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RecordDetail {
    /// The row is a refund.
    Refund(RefundDetail),
    /// The row is an entry for an operator.
    Entry(EntryDetail),
}

/// Progress of a refund.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RefundDetail {
    /// Attempts without a result since the last progress.
    pub attempts: i32,
    /// True if it came to an operator by failing, and not by a hold.
    pub has_failed: bool,
    /// Reason why the gateway rejected the last attempt, if its error code is a common one.
    pub rejection: Option<Rejection>,
}

/// Facts about the payment of an entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EntryDetail {
    /// Kind of the entry.
    pub kind: RefundKind,
    /// Reason for which it was created.
    pub first_reason: Option<OperatorReason>,
    /// True if an operator has accepted the payment, and the entry waits for the shop to record it.
    pub is_accepted: bool,
    /// True if the gateway has refunded some or all of the payment.
    pub went_back: bool,
    /// Report that the gateway has signed, if an operator must read it.
    pub said: Option<String>,
}

impl RecordStatus {
    /// Returns the value of the column `state`.
    #[must_use]
    pub fn stored(self) -> &'static str {
        match self {
            Self::Requested => "requested",
            Self::Processing => "processing",
            Self::Refunded | Self::Resolved(_) => "succeeded",
            Self::NeedsOperator => "needs_person",
        }
    }
}

impl RefundRecord {
    /// Returns the progress if the row is a refund.
    #[must_use]
    pub fn refund(&self) -> Option<&RefundDetail> {
        match &self.detail {
            RecordDetail::Refund(refund) => Some(refund),
            RecordDetail::Entry(_) => None,
        }
    }

    /// Returns the facts about the payment if the row is an entry.
    #[must_use]
    pub fn entry(&self) -> Option<&EntryDetail> {
        match &self.detail {
            RecordDetail::Refund(_) => None,
            RecordDetail::Entry(entry) => Some(entry),
        }
    }

    /// Returns the value of the column `kind`.
    #[must_use]
    pub fn kind(&self) -> RefundKind {
        self.entry().map_or(RefundKind::Refund, |entry| entry.kind)
    }

    /// Returns true for an entry whose payment the gateway has refunded in whole or in part.
    #[must_use]
    pub fn went_back(&self) -> bool {
        self.entry().is_some_and(|entry| entry.went_back)
    }

    /// Returns the signed report of an entry, if it has one.
    #[must_use]
    pub fn said(&self) -> Option<&str> {
        self.entry()?.said.as_deref()
    }

    /// Returns why the gateway has rejected the last attempt of a refund, if its error code is a common one.
    #[must_use]
    pub fn rejection(&self) -> Option<Rejection> {
        self.refund()?.rejection
    }

    /// Returns true for a refund that waits for an operator to accept or return its payment.
    #[must_use]
    pub fn is_held(&self) -> bool {
        let is_failure = |reason| matches!(reason, OperatorReason::RefundFailed | OperatorReason::RefundReversed);
        self.refund().is_some() && self.operator_reason().is_some_and(|reason| !is_failure(reason))
    }

    /// Returns the reason why the row needs an operator, if it does.
    #[must_use]
    pub fn operator_reason(&self) -> Option<OperatorReason> {
        if self.status != RecordStatus::NeedsOperator {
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
pub async fn records(client: &Client, condition: &str, values: Arguments<'_>) -> Result<Vec<RefundRecord>, StoreError> {
    let list = format!(
        "select refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency, state,
                concat_ws('; ', reason, override_note) as reason,
                problem, attempts, created_at, succeeded_at, went_back, said, next_attempt_at, kind, resolution,
                case state when 'needs_person' then overdue_entry_reason(kind, cause, obstacle) else cause end
                    as cause,
                cause as first_cause, accepted_at is not null as is_accepted, updated_at, rejection,
                kind = 'refund' and state = 'needs_person'
                    and overdue_refund_failure(failure, obstacle, problem) is not null as has_failed
         from refunds where {condition}"
    );

    let rows = client.replanning().query(&list, values).await?;
    Ok(rows.iter().map(refund_record).collect::<Result<_, _>>()?)
}

fn refund_record(row: &Row) -> Result<RefundRecord, tokio_postgres::Error> {
    let status = match (row.try_get("state")?, row.try_get::<_, Option<&str>>("resolution")?) {
        ("requested", _) => RecordStatus::Requested,
        ("processing", _) => RecordStatus::Processing,
        ("succeeded", None) => RecordStatus::Refunded,
        ("succeeded", Some(how)) => RecordStatus::Resolved(how.parse().unwrap_or(Resolution::Resolved)),
        _ => RecordStatus::NeedsOperator,
    };

    Ok(RefundRecord {
        refund_no: row.try_get("refund_no")?,
        order_id: row.try_get("order_id")?,
        gateway: row.try_get("gateway")?,
        trade_no: row.try_get("trade_no")?,
        transaction_id: row.try_get("transaction_id")?,
        amount_minor: row.try_get("amount_minor")?,
        currency: row.try_get("currency")?,
        status,
        cause: row.try_get("cause")?,
        summary: row.try_get("reason")?,
        problem: row.try_get("problem")?,
        times: RecordTimes {
            created_at: row.try_get("created_at")?,
            updated_at: row.try_get("updated_at")?,
            next_attempt_at: row.try_get("next_attempt_at")?,
            succeeded_at: row.try_get("succeeded_at")?,
        },
        detail: record_detail(row)?,
    })
}

fn record_detail(row: &Row) -> Result<RecordDetail, tokio_postgres::Error> {
    // A newer version may write other kinds.
    let kind = row.try_get::<_, &str>("kind")?.parse().unwrap_or(RefundKind::Notice);
    if kind == RefundKind::Refund {
        return Ok(RecordDetail::Refund(RefundDetail {
            attempts: row.try_get("attempts")?,
            has_failed: row.try_get("has_failed")?,
            rejection: row.try_get::<_, Option<&str>>("rejection")?.and_then(Rejection::parse),
        }));
    }

    let said: Option<&[u8]> = row.try_get("said")?;
    Ok(RecordDetail::Entry(EntryDetail {
        kind,
        first_reason: row.try_get::<_, &str>("first_cause")?.parse().ok(),
        is_accepted: row.try_get("is_accepted")?,
        went_back: row.try_get("went_back")?,
        said: said.map(|bytes| String::from_utf8_lossy(bytes).into_owned()),
    }))
}
