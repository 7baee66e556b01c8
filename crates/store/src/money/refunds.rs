//! Table of refunds. Workers claim refunds and record each request or query; operators list, retry and resolve them.
//! Only rows of the kind `refund` are sent to a gateway. The others are entries for an operator.

use std::time::Duration;

use database::{Arguments, Client};
use order::{Money, OrderId};
use serde::Serialize;
use time::OffsetDateTime;
use tokio_postgres::Row;

use super::follow_ups::FollowUps;
use super::operator_reason::OperatorReason;
use crate::StoreError;
use crate::sql::{accepted_clock_range, seconds};

/// Refunds of payments that do not pay an order.
#[derive(Clone)]
pub struct Refunds {
    client: Client,
}

/// Refund whose next step is due.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DueRefund {
    /// Refund number, which all attempts share.
    pub refund_no: String,
    /// Order whose payment is refunded.
    pub order_id: OrderId,
    /// Name of the gateway.
    pub gateway: String,
    /// Number of the trade at the gateway.
    pub trade_no: String,
    /// Transaction that is refunded.
    pub transaction_id: String,
    /// Amount of the refund.
    pub amount: Money,
    /// Reason of the refund.
    pub reason: String,
    /// Next step.
    pub step: RefundStep,
    /// Attempts without a result since the last progress.
    pub attempts: u32,
    /// Time since the refund was created, or since an operator last retried it.
    pub age: Duration,
    /// True if the shop has since marked the order as paid with this payment, so that the refund must not be requested.
    pub is_kept: bool,
    /// True if the order was unpaid when the refund was created, and no operator has retried the refund. The worker
    /// then checks whether the shop has marked the order as paid after all, before it requests the refund.
    pub is_late: bool,
}

/// Step of a refund.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RefundStep {
    /// Request the refund from the gateway.
    Request,
    /// Query whether the money has arrived.
    Query,
}

/// Result of a step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RefundProgress {
    /// The refund needs a further step after `wait`.
    Again {
        /// Next step.
        step: RefundStep,
        /// Attempts without a result, including this one.
        attempts: u32,
        /// Problem of this attempt, if any.
        problem: Option<String>,
        /// Time until the next step.
        wait: Duration,
    },
    /// The money has arrived, at this time if the gateway reports it.
    Succeeded(Option<OffsetDateTime>),
    /// An operator must decide, for this reason.
    NeedsOperator(String),
    /// The refund was not requested, because the shop has marked the order as paid. An operator must decide.
    Kept,
    /// The refund has failed after it had succeeded. An operator must decide.
    Reversed,
}

impl RefundProgress {
    /// Returns the problem if the refund needs an operator.
    #[must_use]
    pub fn operator_problem(&self) -> Option<&str> {
        match self {
            Self::NeedsOperator(problem) => Some(problem),
            Self::Kept => {
                Some("the order is paid with this payment: resolve the refund, or cancel the order and retry it")
            }
            Self::Reversed => Some("the gateway had reported the refund as succeeded, and now as failed"),
            Self::Again { .. } | Self::Succeeded(_) => None,
        }
    }
}

/// Kind of a row of `refunds`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, strum::EnumString)]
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

/// Refund as it is stored.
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
    /// Code of the reason why the row was created or, for a refund that needs an operator, why it does.
    pub cause: String,
    /// `accepted`, `returned`, `resolved` or `matched` if the row has ended without a refund by Overdue.
    pub resolution: Option<String>,
}

impl RefundRecord {
    /// Returns the reason why the row needs an operator, if it does.
    #[must_use]
    pub fn operator_reason(&self) -> Option<OperatorReason> {
        if self.state != "needs_person" {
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

impl Refunds {
    /// Returns the refunds of this database.
    #[must_use]
    pub fn new(client: Client) -> Self {
        Self { client }
    }

    /// Returns the payments of the same database that need a follow-up.
    #[must_use]
    pub fn follow_ups(&self) -> FollowUps {
        FollowUps::new(self.client.clone())
    }

    /// Claims refunds at these gateways whose next step is due. No other process claims them until the lease ends.
    pub async fn claim(
        &self,
        gateways: &[String],
        count_max: i64,
        lease: Duration,
    ) -> Result<Vec<DueRefund>, StoreError> {
        let statement = include_str!("claim_refunds.sql");
        let rows = self
            .client
            .query(
                statement,
                &[&gateways, &count_max, &lease.as_secs_f64(), &accepted_clock_range()],
            )
            .await?;

        Ok(rows
            .iter()
            .filter_map(|row| due_refund(row).transpose())
            .collect::<Result<_, _>>()?)
    }

    /// Records the result of a step, and returns true if it was recorded. `record_refund.sql` has the conditions.
    pub async fn record(&self, refund_no: &str, progress: &RefundProgress) -> Result<bool, StoreError> {
        let update = RefundUpdate::new(progress);
        let arguments: Arguments<'_> = &[
            &refund_no,
            &update.state,
            &update.attempts,
            &update.problem,
            &update.wait.as_secs_f64(),
            &update.succeeded_at,
            &accepted_clock_range(),
            &update.blocker.map(OperatorReason::code),
        ];

        let recorded = self.client.query(include_str!("record_refund.sql"), arguments).await?;
        Ok(!recorded.is_empty())
    }

    /// Returns refunds, the newest first. `None` means any state.
    pub async fn list(&self, state: Option<&str>, count_max: i64) -> Result<Vec<RefundRecord>, StoreError> {
        let condition = "$1::text is null or state = $1 order by created_at desc, refund_no limit $2";
        self.records(condition, &[&state, &count_max]).await
    }

    /// Returns refunds that need an operator, the oldest first, starting after the refund with this time and number.
    pub async fn needing_operator(
        &self,
        after: Option<(OffsetDateTime, &str)>,
        count_max: i64,
    ) -> Result<Vec<RefundRecord>, StoreError> {
        let (at, refund_no) = after.unwrap_or((OffsetDateTime::UNIX_EPOCH, ""));
        let condition =
            "state = 'needs_person' and (created_at, refund_no) > ($1, $2) order by created_at, refund_no limit $3";
        self.records(condition, &[&at, &refund_no, &count_max]).await
    }

    /// Returns the refunds of an order, the oldest first.
    pub async fn of_order(&self, id: &str) -> Result<Vec<RefundRecord>, StoreError> {
        self.records("order_id = $1 order by created_at, refund_no limit 100", &[&id])
            .await
    }

    /// Returns a refund.
    pub async fn get(&self, refund_no: &str) -> Result<Option<RefundRecord>, StoreError> {
        Ok(self.records("refund_no = $1", &[&refund_no]).await?.pop())
    }

    async fn records(&self, condition: &str, values: Arguments<'_>) -> Result<Vec<RefundRecord>, StoreError> {
        let list = format!(
            "select refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency, reason, state,
                    problem, attempts, created_at, succeeded_at, went_back, said, next_attempt_at, kind, resolution,
                    case when kind = 'refund' and state = 'needs_person' then coalesce(obstacle, 'refund_failed')
                         else cause end as cause
             from refunds where {condition}"
        );

        let rows = self.client.replanning().query(&list, values).await?;
        Ok(rows.iter().map(refund_record).collect::<Result<_, _>>()?)
    }

    /// Returns a refund that needed an operator to the workers, which request it again under the same number. Returns
    /// false if no refund with this number needs an operator, or if the row is of another kind.
    pub async fn retry(&self, refund_no: &str) -> Result<bool, StoreError> {
        let retry = "update refunds
                     set state = 'requested', attempts = 0, next_attempt_at = clock_timestamp(),
                         retried_at = clock_timestamp(), updated_at = clock_timestamp()
                     where refund_no = $1 and state = 'needs_person' and kind = 'refund'";

        Ok(self.client.execute(retry, &[&refund_no]).await? == 1)
    }

    /// Immediately retries all refunds that need an operator or wait for their next request, for example after the
    /// merchant has deposited funds at the gateway. Returns the number of refunds.
    pub async fn retry_all(&self) -> Result<u64, StoreError> {
        let retry = "update refunds
                     set state = 'requested', next_attempt_at = clock_timestamp(), updated_at = clock_timestamp(),
                         attempts = case state when 'requested' then attempts else 0 end,
                         retried_at = case state when 'requested' then retried_at else clock_timestamp() end
                     where state in ('needs_person', 'requested') and kind = 'refund'";

        Ok(self.client.replanning().execute(retry, &[]).await?)
    }

    /// Marks a refund that needed an operator as resolved, and stores the note. Returns false if no refund with this
    /// number needs an operator.
    pub async fn resolve(&self, refund_no: &str, note: &str) -> Result<bool, StoreError> {
        let resolve = "update refunds
                       set state = 'succeeded', succeeded_at = clock_timestamp(), updated_at = clock_timestamp(),
                           resolution = 'resolved', problem = concat_ws('; ', problem, 'resolved by hand: ' || $2)
                       where refund_no = $1 and state = 'needs_person'";

        Ok(self.client.execute(resolve, &[&refund_no, &note]).await? == 1)
    }
}

/// Values that `record_refund.sql` stores for the result of a step.
#[derive(Default)]
struct RefundUpdate<'a> {
    state: &'static str,
    /// `None` keeps the stored number.
    attempts: Option<i32>,
    problem: Option<&'a str>,
    wait: Duration,
    succeeded_at: Option<OffsetDateTime>,
    blocker: Option<OperatorReason>,
}

impl<'a> RefundUpdate<'a> {
    fn new(progress: &'a RefundProgress) -> Self {
        let needs_operator = |blocker| Self {
            state: "needs_person",
            problem: progress.operator_problem(),
            blocker,
            ..Self::default()
        };

        match progress {
            RefundProgress::Again {
                step,
                attempts,
                problem,
                wait,
            } => Self {
                state: match step {
                    RefundStep::Request => "requested",
                    RefundStep::Query => "processing",
                },
                attempts: Some(i32::try_from(*attempts).unwrap_or(i32::MAX)),
                problem: problem.as_deref(),
                wait: *wait,
                ..Self::default()
            },
            RefundProgress::Succeeded(at) => Self {
                state: "succeeded",
                succeeded_at: *at,
                ..Self::default()
            },
            RefundProgress::NeedsOperator(_) => needs_operator(None),
            RefundProgress::Kept => needs_operator(Some(OperatorReason::PaidAfterClose)),
            RefundProgress::Reversed => needs_operator(Some(OperatorReason::RefundReversed)),
        }
    }
}

/// Returns the refund of a row, or `None` if the row has no valid order ID.
fn due_refund(row: &Row) -> Result<Option<DueRefund>, tokio_postgres::Error> {
    let Ok(order_id) = OrderId::new(row.try_get("order_id")?) else {
        return Ok(None);
    };

    let step = match row.try_get("state")? {
        "requested" => RefundStep::Request,
        _ => RefundStep::Query,
    };

    Ok(Some(DueRefund {
        refund_no: row.try_get("refund_no")?,
        order_id,
        gateway: row.try_get("gateway")?,
        trade_no: row.try_get("trade_no")?,
        transaction_id: row.try_get("transaction_id")?,
        amount: Money {
            minor: row.try_get("amount_minor")?,
            currency: row.try_get("currency")?,
        },
        reason: row.try_get("reason")?,
        step,
        attempts: u32::try_from(row.try_get::<_, i32>("attempts")?).unwrap_or(0),
        is_kept: row.try_get("is_kept")?,
        is_late: row.try_get("is_late")?,
        age: seconds(row.try_get("age_s")?),
    }))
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
    })
}
