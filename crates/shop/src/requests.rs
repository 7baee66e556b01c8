//! Requests with an idempotency key. A request is executed once, and each repetition gets the same response, as in the
//! IETF's draft of the header `Idempotency-Key`
//! (<https://datatracker.ietf.org/doc/draft-ietf-httpapi-idempotency-key-header/>).
//!
//! A caller starts with `claim_request`, changes orders inside a `Change`, and stores the response with
//! `finish_request`. After a failure it calls `abandon_request`. `delete_old_requests` removes responses after a day.

use std::time::Duration;

use order::agreeing_times;
use sqlx::{Connection, PgConnection, Postgres, Row as _, Transaction};
use time::OffsetDateTime;

/// Result of claiming a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Claim {
    /// The request belongs to this caller, which must execute it and store the response.
    Claimed(Request),
    /// The request was executed before, with this response.
    Done {
        /// HTTP status.
        status: u16,
        /// Response body.
        body: String,
    },
    /// Another caller is executing the request.
    InFlight,
    /// The key was used for another request.
    OtherRequest,
}

/// Request that the owner of this value has claimed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Request {
    key: String,
    /// UUID of this claim. It is replaced if another caller takes the request over, so that this caller's writes fail.
    claim: String,
    /// True if an earlier caller committed the change and died before it stored the response. Only the response is
    /// missing then.
    changed: bool,
}

/// Change of orders for a request. Its transaction also marks the request as changed, so that the change is made once.
pub struct Change<'a> {
    transaction: Transaction<'a, Postgres>,
    request: Option<&'a Request>,
}

impl<'a> Change<'a> {
    /// Starts the change. Returns `None` if an earlier caller has made it for this request.
    ///
    /// # Errors
    /// [`sqlx::Error`] if the database cannot be queried.
    pub async fn begin(
        connection: &'a mut PgConnection,
        request: Option<&'a Request>,
    ) -> Result<Option<Self>, sqlx::Error> {
        if request.is_some_and(|request| request.changed) {
            return Ok(None);
        }

        Ok(Some(Self {
            transaction: connection.begin().await?,
            request,
        }))
    }

    /// Returns the connection on which the change must be made.
    pub fn connection(&mut self) -> &mut PgConnection {
        &mut self.transaction
    }

    /// Commits the change. Without this call it is rolled back.
    ///
    /// # Errors
    /// [`sqlx::Error`] if the database cannot be queried, or `RowNotFound` if another caller has claimed the request.
    pub async fn commit(mut self) -> Result<(), sqlx::Error> {
        if let Some(request) = self.request {
            let marked = sqlx::query("update api_requests set changed = true where key = $1 and claim = $2::uuid")
                .bind(&request.key)
                .bind(&request.claim)
                .execute(&mut *self.transaction)
                .await?;
            // Another caller has claimed the request meanwhile and will make the change.
            if marked.rows_affected() != 1 {
                return Err(sqlx::Error::RowNotFound);
            }
        }

        self.transaction.commit().await
    }
}

/// Claims a request, unless another caller has claimed it. `fingerprint` identifies the request. If the caller does not
/// finish within `lease`, another one may claim the request.
pub async fn claim_request(
    connection: &mut PgConnection,
    key: &str,
    fingerprint: &str,
    lease: Duration,
) -> Result<Claim, sqlx::Error> {
    let lease_ms = i64::try_from(lease.as_millis()).unwrap_or(i64::MAX);
    let claimed: Option<(String, bool)> = sqlx::query_as(
        "insert into api_requests (key, fingerprint, claimed_until)
         values ($1, $2, clock_timestamp() + $3 * interval '1 millisecond')
         on conflict (key) do update set claimed_until = excluded.claimed_until, claim = excluded.claim
         where api_requests.status is null and api_requests.claimed_until < clock_timestamp()
           and api_requests.fingerprint = excluded.fingerprint
         returning claim::text, changed",
    )
    .bind(key)
    .bind(fingerprint)
    .bind(lease_ms)
    .fetch_optional(&mut *connection)
    .await?;
    if let Some((claim, changed)) = claimed {
        return Ok(Claim::Claimed(Request {
            key: key.to_owned(),
            claim,
            changed,
        }));
    }

    existing_claim(connection, key, fingerprint).await
}

/// Returns the state of a request whose key could not be claimed.
async fn existing_claim(connection: &mut PgConnection, key: &str, fingerprint: &str) -> Result<Claim, sqlx::Error> {
    let row = sqlx::query("select fingerprint, status, body from api_requests where key = $1")
        .bind(key)
        .fetch_optional(connection)
        .await?;
    let Some(row) = row else {
        // The row has just been deleted, so a retry can claim the key.
        return Ok(Claim::InFlight);
    };

    let stored_fingerprint: &str = row.try_get("fingerprint")?;
    if stored_fingerprint != fingerprint {
        return Ok(Claim::OtherRequest);
    }

    let status: Option<i32> = row.try_get("status")?;
    let body: Option<String> = row.try_get("body")?;
    Ok(match (status, body) {
        (Some(status), Some(body)) => Claim::Done {
            status: u16::try_from(status).unwrap_or(500),
            body,
        },
        _ => Claim::InFlight,
    })
}

/// Stores the response for repetitions of the request, unless another caller has claimed it meanwhile.
pub async fn finish_request(
    connection: &mut PgConnection,
    request: &Request,
    status: u16,
    body: &str,
) -> Result<(), sqlx::Error> {
    sqlx::query(
        "update api_requests set status = $3, body = $4 where key = $1 and claim = $2::uuid and status is null",
    )
    .bind(&request.key)
    .bind(&request.claim)
    .bind(i32::from(status))
    .bind(body)
    .execute(connection)
    .await?;

    Ok(())
}

/// Releases a request that failed, so that the next caller can claim it immediately.
pub async fn abandon_request(connection: &mut PgConnection, request: &Request) -> Result<(), sqlx::Error> {
    sqlx::query(
        "update api_requests set claimed_until = '-infinity' where key = $1 and claim = $2::uuid and status is null",
    )
    .bind(&request.key)
    .bind(&request.claim)
    .execute(connection)
    .await?;

    Ok(())
}

/// Retention of responses.
const RETENTION: Duration = Duration::from_hours(24);

/// Maximum number of rows that one call deletes.
const DELETED_MAX: i64 = 10_000;

/// Deletes some of the responses that are older than a day, and returns their number. Deletes none if the clocks of
/// process and database differ, because repeated requests would be executed again if recent responses were deleted.
pub async fn delete_old_requests(connection: &mut PgConnection) -> Result<u64, sqlx::Error> {
    // The statement deletes only if the database's time is in this range around the time of the process.
    let (first, last) = agreeing_times(OffsetDateTime::now_utc()).into_inner();
    let deleted = sqlx::query(
        "delete from api_requests where key = any(array(
             select key from api_requests
             where created_at < statement_timestamp() - $1 * interval '1 second'
               and statement_timestamp() between $3 and $4 limit $2))",
    )
    .bind(RETENTION.as_secs_f64())
    .bind(DELETED_MAX)
    .bind(first)
    .bind(last)
    .execute(connection)
    .await?;

    Ok(deleted.rows_affected())
}
