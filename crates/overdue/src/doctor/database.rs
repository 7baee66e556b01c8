//! Findings about the database server and the connections to it.

use std::time::Instant;

use database::{DatabaseError, Purpose, SchemaError, SessionProperties};
use support::finding::{Diagnosis, Evidence, Finding};
use time::OffsetDateTime;

use super::clock::compare_clocks;
use super::contents::{LocalSettings, escaped, examine_contents};
use crate::failure::Failure;
use crate::servers;
use crate::settings::DatabaseSettings;

/// Adds a finding for each fault. Returns the time of the database and the instant at which it was read, or `None`
/// if a fault of the connection or a failed query has ended the examination.
pub(super) async fn examine(
    settings: &DatabaseSettings,
    local: &LocalSettings<'_>,
    report: &mut Diagnosis,
) -> Result<Option<(OffsetDateTime, Instant)>, Failure> {
    let findings = &mut report.findings;
    let mut evidence = Evidence::default();

    // The client has two connections, so that the probe can detect a pooler that gives both the same session.
    let sessions = servers::client(settings, 2, Purpose::Shop)?.probe_sessions().await;
    if let Err(error @ DatabaseError::SharedSessions { .. }) = sessions {
        let advice = "nothing else can be checked until each connection has a session of its own";
        findings.push(Finding::new("database sessions", error.to_string(), advice));
        return Ok(None);
    }
    let (by_sqlx, by_tokio) = match database::session_properties(&settings.url()?, settings.statement_timeout.0).await {
        Ok(seen) => seen,
        Err(DatabaseError::HiddenRows(hidden)) => {
            findings.push(Finding::new("row security", hidden.problem(), hidden.advice()));
            return Ok(None);
        }
        Err(error @ (DatabaseError::Unreachable { .. } | DatabaseError::Refused { .. })) => {
            let advice = "check that the server runs, that the URL and its certificates are correct, and that the user may log in";
            findings.push(Finding::new("database", error.to_string(), advice));
            return Ok(None);
        }
        Err(error) => return Err(error.into()),
    };
    findings.extend(compare_servers(&by_sqlx, &by_tokio));
    // An error within this block becomes a finding below, so that the findings so far are still reported.
    let examined = async {
        let mut connection = servers::pool(settings, 1, Purpose::Shop)?.get().await?;
        let client = servers::client(settings, 1, Purpose::Shop)?;
        let now = compare_clocks(&mut connection, findings).await?;
        match database::check(&mut connection).await {
            Ok(_) => {
                let unfit = store::unfit_columns(&client).await?;
                if unfit.is_empty() {
                    // The client has a worker's settings, so that the checks see the query plans that a worker gets.
                    let settling = servers::client(settings, 1, Purpose::Settle)?;
                    findings.extend(store::slow_lookups(&settling).await?);
                    findings.extend(store::view_findings(&settling).await?.into_iter().map(escaped));
                    evidence.merge(store::view_assumptions(&client).await?);
                    evidence.merge(store::try_closing(&client).await?);
                }
                let advice = "change the column, or the view that replaces its table";
                findings.extend(unfit.into_iter().map(|column| Finding::new("columns", column, advice)));
                examine_contents(&mut connection, &client, local, findings).await?;
            }
            Err(SchemaError::Database(error)) => return Err(error.into()),
            Err(error) => {
                let advice = "nothing else can be checked until the schema matches this version";
                findings.push(Finding::new("schema", error.to_string(), advice));
            }
        }
        Ok::<_, Failure>(now)
    };
    let examined = examined.await;

    report.merge(Evidence {
        failed: evidence.failed.into_iter().map(escaped).collect(),
        ..evidence
    });
    match examined {
        Ok(now) => Ok(Some(now)),
        Err(failure) => {
            let advice = "log in as a user with the role overdue_operator, which may read everything that is checked; if the connection was lost, run the check again";
            report
                .findings
                .push(Finding::new("database", failure.to_string(), advice));
            Ok(None)
        }
    }
}

/// Compares the servers that the two drivers have reached, which must be the same.
fn compare_servers(by_sqlx: &SessionProperties, by_tokio: &SessionProperties) -> Vec<Finding> {
    let mut findings = Vec::new();
    for difference in database::differences(by_sqlx, by_tokio) {
        let database::Difference { what, sqlx, tokio } = difference;
        let problem = format!("{what} is {sqlx} for the relay and the order service, but {tokio} for worker and sweep");
        let advice = "configure the load balancer or pooler in between to send all connections to the same server";
        findings.push(Finding::new("database sessions", problem, advice));
    }
    if by_tokio.in_recovery || by_tokio.read_only {
        let problem = if by_tokio.in_recovery {
            "is a standby"
        } else {
            "does not accept writes"
        };
        let advice = "name the primary in the URL, or all hosts, so that Overdue finds the one that accepts writes";
        findings.push(Finding::new("database", problem, advice));
    }
    if !by_tokio.is_as_set {
        let problem = "lack the settings that Overdue has requested, because a pooler in between drops them";
        let advice = "use a pooler in session mode, or none";
        findings.push(Finding::new("database sessions", problem, advice));
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn drivers_that_reach_different_servers_are_a_finding() {
        let seen = |database: &str, read_only| SessionProperties {
            facts: vec![("database", database.to_owned())],
            in_recovery: false,
            read_only,
            is_as_set: true,
        };
        assert_eq!(compare_servers(&seen("shop", false), &seen("shop", false)), []);
        assert!(
            compare_servers(&seen("shop", false), &seen("stock", false))[0]
                .problem
                .contains("shop")
        );
        assert_eq!(
            compare_servers(&seen("shop", true), &seen("shop", true))[0].problem,
            "does not accept writes"
        );
    }
}
