//! Comparison of the sessions of both drivers, for `overdue doctor`: they must reach the same server and database as
//! the same user, with the same search path and TLS.

use std::time::Duration;

use sqlx::{PgConnection, Row as _};

use crate::pool::{PoolSettings, SqlxPool};
use crate::{CallError, Client, DatabaseError, DatabaseUrl, Purpose};

/// Properties of a session.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SessionProperties {
    /// Name and value of each property that must be equal: `database`, `user`, `search path` and so on.
    pub facts: Vec<(&'static str, String)>,
    /// True if the server is a standby.
    pub in_recovery: bool,
    /// True if the session rejects writes.
    pub read_only: bool,
    /// True if the requested settings are in effect. A pooler between the program and the server may drop them.
    pub has_requested_settings: bool,
}

/// Property that differs between the drivers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Difference {
    /// Name of the property.
    pub property: &'static str,
    /// Value with sqlx, which relay and order service use.
    pub sqlx: String,
    /// Value with tokio-postgres, which worker and sweep use.
    pub tokio: String,
}

const NAMES: [&str; 6] = ["address", "database", "user", "search path", "TLS", "in recovery"];

/// Query for the properties in the order of [`NAMES`], followed by the read-only state and the plan cache mode.
const PROPERTIES_QUERY: &str = "
    select coalesce(host(inet_server_addr()) || ' port ' || inet_server_port(), 'Unix-domain socket'),
           current_database()::text,
           current_user::text,
           current_setting('search_path'),
           coalesce((select version from pg_stat_ssl where pid = pg_backend_pid() and ssl), 'none'),
           pg_is_in_recovery()::text,
           current_setting('transaction_read_only'),
           current_setting('plan_cache_mode')";

/// Result of [`PROPERTIES_QUERY`].
type Columns = [String; 8];

/// Returns the properties of a session with each driver: sqlx, tokio-postgres.
///
/// # Errors
/// [`DatabaseError`] of the driver that cannot connect.
pub async fn session_properties(
    url: &DatabaseUrl,
    statement_timeout: Duration,
) -> Result<(SessionProperties, SessionProperties), DatabaseError> {
    let settings = PoolSettings {
        connections_max: 1,
        statement_timeout,
        purpose: Purpose::Settle,
    };
    let unreachable = |reason: String| DatabaseError::Unreachable {
        address: url.address(),
        reason,
    };

    let mut connection = SqlxPool::new(url, &settings)?.get().await?;
    let by_sqlx = query_with_sqlx(&mut connection)
        .await
        .map_err(|error| unreachable(trace::causes(&error)))?;

    let client = Client::new(url, &settings)?;
    let row = client
        .query_one(PROPERTIES_QUERY, &[])
        .await
        .map_err(|error| match error {
            CallError::Unreachable(error) => error,
            other => unreachable(other.to_string()),
        })?;
    let by_tokio = properties(&std::array::from_fn(|index| row.get(index)));

    Ok((by_sqlx, by_tokio))
}

async fn query_with_sqlx(connection: &mut PgConnection) -> Result<SessionProperties, sqlx::Error> {
    let row = sqlx::query(PROPERTIES_QUERY).fetch_one(connection).await?;

    let mut columns = Columns::default();
    for (index, column) in columns.iter_mut().enumerate() {
        *column = row.try_get(index)?;
    }

    Ok(properties(&columns))
}

/// Converts the columns of `PROPERTIES_QUERY`. `Purpose::Settle` sets `plan_cache_mode`, so its value shows whether the
/// session's settings have arrived.
fn properties(columns: &Columns) -> SessionProperties {
    let [.., in_recovery, read_only, plan_cache_mode] = columns;

    SessionProperties {
        facts: NAMES.into_iter().zip(columns.iter().cloned()).collect(),
        in_recovery: in_recovery == "true",
        read_only: read_only == "on",
        has_requested_settings: plan_cache_mode == "force_generic_plan",
    }
}

/// Returns the properties that differ.
#[must_use]
pub fn differences(sqlx: &SessionProperties, tokio: &SessionProperties) -> Vec<Difference> {
    let mut differences = Vec::new();
    for ((name, sqlx_value), (_, tokio_value)) in sqlx.facts.iter().zip(&tokio.facts) {
        if sqlx_value != tokio_value {
            differences.push(Difference {
                property: name,
                sqlx: sqlx_value.clone(),
                tokio: tokio_value.clone(),
            });
        }
    }

    differences
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_difference_is_named() {
        let session = |database: &str| {
            let columns = [
                "127.0.0.1 port 5432",
                database,
                "u",
                "public",
                "none",
                "false",
                "off",
                "force_generic_plan",
            ];
            properties(&columns.map(str::to_owned))
        };

        assert_eq!(differences(&session("shop"), &session("shop")), []);

        let found = differences(&session("shop"), &session("stock"));
        assert_eq!(
            found,
            [Difference {
                property: "database",
                sqlx: "shop".to_owned(),
                tokio: "stock".to_owned()
            }]
        );
    }
}
