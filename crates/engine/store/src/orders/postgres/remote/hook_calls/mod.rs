//! Calls of the shop's hook (`hook_calls`). A process claims an order before each call, which excludes all other calls
//! for that order. The claim of a close also adds its row to `shop_closes`.

mod doubts;

use std::collections::HashMap;
use std::time::Duration;

use database::{Arguments, Client};
use order::{Deadline, OrderId};
use shop_types::ShopStatus;
use support::finding::{Code, Finding};
use support::plural::counted;

pub use self::doubts::{Doubt, ReportIf};
use crate::StoreError;
use crate::orders::Payment;
use crate::orders::postgres::payments::early_queries::schedule_decision;
use crate::sql::{array_of, bigint, order_ids};

/// Time for which the shop's code may still run after Overdue has stopped waiting. Web servers commonly end a request
/// after 30 or 60 seconds.
pub const HOLD: Duration = Duration::from_mins(1);

/// Time from a claim to its request, and from the response to its record.
const RECORD_WITHIN: Duration = Duration::from_secs(15);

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

/// Conditions of a claim.
#[derive(Debug, Clone, Copy)]
pub struct ClaimTerms<'a> {
    /// Time within which the hook should respond.
    pub timeout: Duration,
    /// True if a call that is broken off leaves no changes behind.
    pub is_atomic: bool,
    /// Earlier calls whose pause does not apply.
    pub skipped_pauses: &'a [&'a HookClaim],
}

/// Time before the next call for an order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Pause {
    /// Length from the end of the call.
    pub length: Duration,
    /// True if the call has failed although other orders succeed.
    pub is_order_at_fault: bool,
    /// True if the hook has postponed the order.
    pub is_requested: bool,
}

/// End of a claim. The last three keep the order held.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CallEnd {
    /// No request was sent for the order.
    NotSent,
    /// The order has the requested status.
    Done,
    /// The hook has changed nothing, and requests another call.
    Postponed,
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
    /// Claim of the call.
    pub claim: HookClaim,
    /// Deadline of a close. `None` means a payment.
    pub deadline: Option<Deadline>,
    /// True if the call may still change the order.
    pub is_held: bool,
    /// Time since its start.
    pub age: Duration,
    /// Last error for the order.
    pub error: Option<String>,
    /// Number of calls that have failed.
    pub failures: u32,
    /// True if the last call has failed although other orders succeeded.
    pub is_order_at_fault: bool,
    /// Time until the next call is due.
    pub pause_left: Duration,
    /// Time since the hook first postponed the order.
    pub postponed_for: Duration,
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
        let find = "select order_id, attempt::text, deadline, held_until > now as is_held, error, failures,
                           is_order_at_fault, extract(epoch from now - begun_at)::float8 as age_s,
                           extract(epoch from retry_at - now)::float8 as pause_s,
                           extract(epoch from now - postponed_since)::float8 as postponed_s
                    from hook_calls, clock_timestamp() as now where order_id = any($1)";

        let mut calls = HashMap::new();
        for row in self.client.query(find, &[&array_of(ids, |id| id.as_str())]).await? {
            let Ok(id) = OrderId::new(row.try_get("order_id")?) else {
                continue;
            };
            let duration = |column| {
                let seconds: Option<f64> = row.try_get(column)?;
                Ok::<_, StoreError>(Duration::try_from_secs_f64(seconds.unwrap_or_default()).unwrap_or_default())
            };

            let call = LastCall {
                claim: HookClaim {
                    id: id.clone(),
                    attempt: row.try_get("attempt")?,
                },
                deadline: row.try_get::<_, Option<_>>("deadline")?.map(Deadline::at),
                is_held: row.try_get("is_held")?,
                age: duration("age_s")?,
                error: row.try_get("error")?,
                failures: row.try_get::<_, i32>("failures")?.unsigned_abs(),
                is_order_at_fault: row.try_get("is_order_at_fault")?,
                pause_left: duration("pause_s")?,
                postponed_for: duration("postponed_s")?,
            };
            calls.insert(id, call);
        }

        Ok(calls)
    }

    /// Claims those of these orders that are neither held nor in a pause. An order with a deadline is to be closed, and
    /// one without is to be paid. `orders` has each order once.
    pub async fn claim(
        &self,
        orders: &[(&OrderId, Option<Deadline>)],
        terms: ClaimTerms<'_>,
    ) -> Result<HashMap<OrderId, HookClaim>, StoreError> {
        let ids = array_of(orders, |(id, _)| id.as_str());
        let deadlines = array_of(orders, |(_, deadline)| deadline.map(Deadline::instant));
        let hold = terms.timeout + HOLD;
        let skipped = array_of(terms.skipped_pauses, |claim| claim.attempt.as_str());
        let report_s = (!terms.is_atomic).then(|| (hold + RECORD_WITHIN).as_secs_f64());
        let arguments: Arguments<'_> = &[&ids, &deadlines, &hold.as_secs_f64(), &skipped, &report_s];

        let mut claims = HashMap::new();
        for row in self.client.query(include_str!("claim.sql"), arguments).await? {
            let attempt = row.try_get("attempt")?;
            if let Ok(id) = OrderId::new(row.try_get("order_id")?) {
                claims.insert(id.clone(), HookClaim { id, attempt });
            }
        }

        Ok(claims)
    }

    /// Ends these claims. Returns the orders that have ended the other way, which only their copies may show.
    pub async fn end(&self, ends: &[(HookClaim, CallEnd, Option<Pause>)]) -> Result<Vec<OrderId>, StoreError> {
        let ids = array_of(ends, |(claim, ..)| claim.id.as_str());
        let attempts = array_of(ends, |(claim, ..)| claim.attempt.as_str());
        let (results, errors): (Vec<&str>, Vec<Option<&String>>) = ends
            .iter()
            .map(|(_, end, _)| match end {
                CallEnd::NotSent => ("not_sent", None),
                CallEnd::Done => ("done", None),
                CallEnd::Postponed => ("postponed", None),
                CallEnd::Failed(error) => ("failed", Some(error)),
                CallEnd::Accepted(error) => ("accepted", Some(error)),
                CallEnd::Unknown(error) => ("unknown", error.as_ref()),
                CallEnd::Overtaken => ("overtaken", None),
            })
            .unzip();
        let pauses = array_of(ends, |(.., pause)| pause.map(|pause| pause.length.as_secs_f64()));
        let faults = array_of(ends, |(.., pause)| pause.map(|pause| pause.is_order_at_fault));
        let requests = array_of(ends, |(.., pause)| pause.map(|pause| pause.is_requested));

        let hold_s = HOLD.as_secs_f64();
        let arguments: Arguments<'_> = &[&ids, &attempts, &results, &errors, &hold_s, &pauses, &faults, &requests];
        order_ids(
            &self.client.query(include_str!("end.sql"), arguments).await?,
            "order_id",
        )
    }

    /// Schedules the next attempt to record a payment that the hook has postponed.
    pub async fn postpone_payment(&self, payment: &Payment, delay: Duration) -> Result<(), StoreError> {
        let scheduled = schedule_decision(&self.client, &payment.gateway, &payment.trade_no, Some(delay));
        scheduled.await.map(drop)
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
        let advice = "look up that request in the shop's log, and correct the hook: see docs/reference/hooks.md";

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
