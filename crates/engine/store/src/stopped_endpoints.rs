//! Stopped webhook endpoints, which are the rows of `webhook_endpoints`. An operator stops an endpoint, or the role
//! `webhooks` does if the endpoint returns HTTP 410.

use database::Client;
use postgres_from_row::FromRow;
use serde::Serialize;
use time::OffsetDateTime;

use crate::StoreError;

/// Endpoints of webhooks that get no events until an operator resumes them.
#[derive(Clone)]
pub struct StoppedEndpoints {
    client: Client,
}

/// Endpoint that gets no events.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, FromRow)]
pub struct StoppedEndpoint {
    /// Name of the endpoint.
    pub name: String,
    /// Time at which the endpoint was stopped.
    #[serde(with = "time::serde::rfc3339")]
    pub stopped_at: OffsetDateTime,
    /// Reason for stopping the endpoint.
    pub reason: String,
    /// Component, or operator, that stopped the endpoint.
    pub stopped_by: String,
}

impl StoppedEndpoints {
    /// Returns the stopped endpoints of this database.
    #[must_use]
    pub fn new(client: Client) -> Self {
        Self { client }
    }

    /// Returns all stopped endpoints by ascending name.
    pub async fn all(&self) -> Result<Vec<StoppedEndpoint>, StoreError> {
        let all = "select name, stopped_at, reason, stopped_by from webhook_endpoints order by name";
        Ok(self.client.query_as(all, &[]).await?)
    }

    /// Stops an endpoint and announces that by an event. Returns false if the endpoint was already stopped.
    pub async fn stop(&self, name: &str, reason: &str, by: &str) -> Result<bool, StoreError> {
        let stop = "with stopped as (
                 insert into webhook_endpoints (name, reason, stopped_by) values ($1, $2, $3)
                 on conflict (name) do nothing
                 returning name, stopped_at, reason, stopped_by
             )
             insert into outbox (order_id, due_at, traceparent, event, event_id, data)
             select e.* from stopped, overdue_event('endpoint.stopped', stopped.name,
                 concat_ws(':', 'endpoint', stopped.name, extract(epoch from stopped.stopped_at)),
                 stopped.stopped_at, null, null, null,
                 fact_at => stopped.stopped_at, reason => stopped.reason, actor => stopped.stopped_by) e";

        Ok(self.client.execute(stop, &[&name, &reason, &by]).await? > 0)
    }

    /// Resumes an endpoint. Returns true if it was stopped.
    pub async fn resume(&self, name: &str) -> Result<bool, StoreError> {
        let delete = "delete from webhook_endpoints where name = $1";
        Ok(self.client.execute(delete, &[&name]).await? > 0)
    }
}
