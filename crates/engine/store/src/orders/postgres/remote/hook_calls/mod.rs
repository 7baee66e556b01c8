//! Calls of the shop's hook (`hook_calls`). A process claims an order before each call, which excludes all other calls
//! for that order. The claim of a close also adds its row to `shop_closes`.

use std::collections::HashMap;
use std::time::Duration;

use database::{Arguments, Client};
use order::{Deadline, OrderId};
use shop_types::ShopStatus;
use support::finding::{Code, Finding};
use support::plural::counted;

use crate::StoreError;
use crate::sql::{array_of, bigint, order_ids};

/// Time for which the shop's code may still run after Overdue has stopped waiting. Web servers commonly end a request
/// after 30 or 60 seconds.
const HOLD: Duration = Duration::from_mins(1);

/// Table of the calls that are running or have failed.
#[derive(Clone)]
pub struct HookCalls {
    client: Client,
}

/// Exclusive right to call the hook for an order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HookClaim {
    /// ID of the order.
    pub id: OrderId,
    attempt: String,
}

/// End of a claim. The last three keep the order held.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CallEnd {
    /// No request was sent for the order.
    NotSent,
    /// The order has the requested status.
    Done,
    /// The call has ended with this error, and has left the order unchanged.
    Failed(String),
    /// The hook has accepted the call, and a job may follow. The string is the error in case none does.
    Accepted(String),
    /// The call may still be running after this error, or its result cannot be read.
    Unknown(Option<String>),
    /// The order has ended the other way, and the call must not change it.
    Overtaken,
}

/// Last call for an order, unless it has succeeded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LastCall {
    /// True if the call may still change the order.
    pub is_held: bool,
    /// Time since its start.
    pub age: Duration,
    /// Last error for the order.
    pub error: Option<String>,
}

/// Unfinished call whose order has stopped waiting.
#[derive(Debug, Clone)]
pub struct OvertakenCall {
    /// Claim of the call.
    pub claim: HookClaim,
    /// True if the call may still change the order.
    pub is_held: bool,
    /// Status that the call must not produce: cancelled if the order was paid meanwhile, or paid if it was cancelled.
    pub forbidden_status: Option<ShopStatus>,
}

impl HookCalls {
    /// Returns the table of this database.
    #[must_use]
    pub fn new(client: Client) -> Self {
        Self { client }
    }

    /// Returns the last calls for these orders.
    pub async fn last(&self, ids: &[&OrderId]) -> Result<HashMap<OrderId, LastCall>, StoreError> {
        let find = "select order_id, held_until > clock_timestamp() as is_held, error,
                           extract(epoch from clock_timestamp() - begun_at)::float8 as age_s
                    from hook_calls where order_id = any($1)";

        let mut calls = HashMap::new();
        for row in self.client.query(find, &[&array_of(ids, |id| id.as_str())]).await? {
            let call = LastCall {
                is_held: row.try_get("is_held")?,
                age: Duration::try_from_secs_f64(row.try_get("age_s")?).unwrap_or_default(),
                error: row.try_get("error")?,
            };
            if let Ok(id) = OrderId::new(row.try_get("order_id")?) {
                calls.insert(id, call);
            }
        }

        Ok(calls)
    }

    /// Claims those of these orders that are not held, for calls with this time limit. An order with a deadline is to
    /// be closed, and one without is to be paid. `orders` has each order once.
    pub async fn claim(
        &self,
        orders: &[(&OrderId, Option<Deadline>)],
        timeout: Duration,
    ) -> Result<HashMap<OrderId, HookClaim>, StoreError> {
        let ids = array_of(orders, |(id, _)| id.as_str());
        let deadlines = array_of(orders, |(_, deadline)| deadline.map(Deadline::instant));
        let hold_s = (timeout + HOLD).as_secs_f64();

        let mut claims = HashMap::new();
        for row in self
            .client
            .query(include_str!("claim.sql"), &[&ids, &deadlines, &hold_s])
            .await?
        {
            let attempt = row.try_get("attempt")?;
            if let Ok(id) = OrderId::new(row.try_get("order_id")?) {
                claims.insert(id.clone(), HookClaim { id, attempt });
            }
        }

        Ok(claims)
    }

    /// Ends these claims. Returns the orders that have ended the other way, which only their copies may show.
    pub async fn end(&self, ends: &[(HookClaim, CallEnd)]) -> Result<Vec<OrderId>, StoreError> {
        if ends.is_empty() {
            return Ok(Vec::new());
        }

        let ids = array_of(ends, |(claim, _)| claim.id.as_str());
        let attempts = array_of(ends, |(claim, _)| claim.attempt.as_str());
        let (results, errors): (Vec<&str>, Vec<Option<&String>>) = ends
            .iter()
            .map(|(_, end)| match end {
                CallEnd::NotSent => ("not_sent", None),
                CallEnd::Done => ("done", None),
                CallEnd::Failed(error) => ("failed", Some(error)),
                CallEnd::Accepted(error) => ("accepted", Some(error)),
                CallEnd::Unknown(error) => ("unknown", error.as_ref()),
                CallEnd::Overtaken => ("overtaken", None),
            })
            .unzip();

        let arguments: Arguments<'_> = &[&ids, &attempts, &results, &errors, &HOLD.as_secs_f64()];
        order_ids(
            &self.client.query(include_str!("end.sql"), arguments).await?,
            "order_id",
        )
    }

    /// Returns the unfinished calls whose order has stopped waiting, until [`Self::end_review`].
    pub async fn overtaken(&self, calls_max: usize) -> Result<Vec<OvertakenCall>, StoreError> {
        let mut calls = Vec::new();
        for row in self
            .client
            .query(include_str!("overtaken.sql"), &[&bigint(calls_max)])
            .await?
        {
            let forbidden: Option<&str> = row.try_get("forbidden_status")?;
            let attempt = row.try_get("attempt")?;
            if let Ok(id) = OrderId::new(row.try_get("order_id")?) {
                calls.push(OvertakenCall {
                    claim: HookClaim { id, attempt },
                    is_held: row.try_get("is_held")?,
                    forbidden_status: forbidden.and_then(|status| status.parse().ok()),
                });
            }
        }

        Ok(calls)
    }

    /// Creates an entry for an operator about an order that is both cancelled and paid. Returns true if it is new.
    pub async fn report_conflict(&self, claim: &HookClaim) -> Result<bool, StoreError> {
        let report = include_str!("report_conflict.sql");
        Ok(self
            .client
            .query_value(report, &[&claim.id.as_str(), &claim.attempt])
            .await?)
    }

    /// Marks these overtaken calls as ended.
    pub async fn end_review(&self, expired: &[&OrderId]) -> Result<(), StoreError> {
        let end = "update hook_calls set state = 'ended' where order_id = any($1) and held_until <= clock_timestamp()";

        self.client
            .execute(end, &[&array_of(expired, |id| id.as_str())])
            .await?;
        Ok(())
    }

    /// Deletes the rows that have no further use.
    pub async fn prune(&self) -> Result<(), StoreError> {
        self.client.execute(include_str!("prune.sql"), &[]).await?;
        Ok(())
    }

    /// Returns a finding per action whose calls fail.
    pub async fn findings(&self) -> Result<Vec<Finding>, StoreError> {
        let advice = "look up that request in the shop's log, and correct the hook: see docs/hooks.md";

        let mut findings = Vec::new();
        for row in self.client.query(include_str!("failures.sql"), &[]).await? {
            let action: &str = row.try_get("action")?;
            let id: &str = row.try_get("order_id")?;
            let error: &str = row.try_get("error")?;

            let problem = match row.try_get::<_, i64>("orders")? {
                1 => format!("does not {action} order {id}: {error}"),
                orders => format!("does not {action} {}, such as {id}: {error}", counted(orders, "order")),
            };
            findings.push(Finding::new(Code::HookCallsFailing, "the shop's hook", problem, advice).with_part(action));
        }

        Ok(findings)
    }
}
