//! The table `payment_decisions`.

use order::{Operator, OrderId};
use shop::{OrderError, PaymentDecision};
use sqlx::postgres::PgRow;
use sqlx::{PgConnection, Row as _};
use store::money::group::{Funds, Shown};

use super::request::{DecisionKind, DecisionRequest};

/// State of a decision.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DecisionState {
    /// The decision has taken effect.
    Applied,
    /// It has taken effect although a fact could not be verified, for this reason.
    Unverified(String),
    /// A worker applies it once it can verify the facts. The last attempt had this problem.
    Pending(String),
    /// Nothing has changed, for this reason.
    Rejected(String),
}

/// Decision as it is stored.
pub(super) struct StoredDecision {
    pub(super) request: DecisionRequest,
    pub(super) shown: Shown,
    pub(super) state: DecisionState,
}

pub(super) async fn insert(
    connection: &mut PgConnection,
    request: &DecisionRequest,
    number: &str,
) -> sqlx::Result<i64> {
    let operator = request.decision.operator.as_ref();

    sqlx::query_scalar(include_str!("submit.sql"))
        .bind(number)
        .bind(request.kind.code())
        .bind(request.rest_minor)
        .bind(&request.decision.reason)
        .bind(operator.map(|operator| &operator.kind))
        .bind(operator.map(|operator| &operator.name))
        .fetch_one(connection)
        .await
}

/// Returns `None` if a later decision has replaced this one.
pub(super) async fn load(connection: &mut PgConnection, id: i64) -> Result<Option<StoredDecision>, OrderError> {
    let find = sqlx::query("select * from payment_decisions where id = $1").bind(id);
    let row = find.fetch_optional(connection).await?;
    Ok(row.as_ref().map(stored_decision).transpose()?.flatten())
}

/// Changes the state of a pending decision, which locks it. Returns false if it is not pending.
pub(super) async fn update(connection: &mut PgConnection, id: i64, state: &DecisionState) -> sqlx::Result<bool> {
    let (code, problem) = match state {
        DecisionState::Applied => ("applied", None),
        DecisionState::Unverified(problem) => ("unverified", Some(problem)),
        DecisionState::Pending(problem) => ("pending", Some(problem)),
        DecisionState::Rejected(problem) => ("rejected", Some(problem)),
    };

    let update = "update payment_decisions
                  set state = $2, problem = $3,
                      due_at = case $2 when 'pending' then due_at else clock_timestamp() + interval '1 hour' end
                  where id = $1 and state = 'pending'";
    let updated = sqlx::query(update)
        .bind(id)
        .bind(code)
        .bind(problem)
        .execute(connection)
        .await?;
    Ok(updated.rows_affected() == 1)
}

fn stored_decision(row: &PgRow) -> sqlx::Result<Option<StoredDecision>> {
    let order = OrderId::new(row.try_get("order_id")?).ok();
    let Some((order, kind)) = order.zip(DecisionKind::of_code(row.try_get("kind")?)) else {
        return Ok(None);
    };

    let number: String = row.try_get("refund_no")?;
    let operator = Option::zip(row.try_get("operator_kind")?, row.try_get("operator_name")?);
    let problem = row.try_get::<Option<String>, _>("problem")?.unwrap_or_default();

    Ok(Some(StoredDecision {
        request: DecisionRequest {
            order,
            kind,
            decision: PaymentDecision {
                payment: Some(number.clone()),
                reason: row.try_get("reason")?,
                operator: operator.map(|(kind, name)| Operator { kind, name }),
            },
            rest_minor: row.try_get("rest_minor")?,
        },
        shown: Shown {
            number,
            reason: row.try_get::<&str, _>("shown_reason")?.parse().ok(),
            funds: if row.try_get("shown_went_back")? {
                Funds::Reduced(row.try_get("shown_minor")?)
            } else {
                Funds::Intact
            },
            is_order_open: row.try_get("shown_open")?,
        },
        state: match row.try_get("state")? {
            "applied" => DecisionState::Applied,
            "unverified" => DecisionState::Unverified(problem),
            "pending" => DecisionState::Pending(problem),
            _ => DecisionState::Rejected(problem),
        },
    }))
}
