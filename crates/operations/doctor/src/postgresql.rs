//! Findings about the database server and the connections to it.

use database::{DatabaseError, Purpose, SchemaError, SessionProperties};
use support::finding::{Code, Diagnosis, Evidence, Finding};

use crate::clock::{DatabaseClock, compare_clocks};
use crate::contents::examine_contents;
use crate::deployment::Deployment;
use crate::error::DoctorError;
use crate::escape::escaped;

/// Adds a finding for each problem. Returns the database's clock, or `None` if a connection problem or a failed query
/// has cut the examination short.
pub(crate) async fn examine(
    deployment: &Deployment<'_>,
    report: &mut Diagnosis,
) -> Result<Option<DatabaseClock>, DoctorError> {
    let is_usable = examine_sessions(deployment, &mut report.findings).await?;
    if !is_usable {
        return Ok(None);
    }

    let mut evidence = Evidence::default();
    let result = examine_database(deployment, &mut report.findings, &mut evidence).await;
    report.merge(Evidence {
        failed: evidence.failed.into_iter().map(escaped).collect(),
        ..evidence
    });

    // An error becomes a finding, so that the findings so far are still reported.
    if let Err(error) = &result {
        let advice = "log in as a user with the role overdue_operator, which may read everything that is checked; if \
                      the connection was lost, run the check again";
        report
            .findings
            .push(Finding::new(Code::CheckFailed, "database", error.to_string(), advice));
    }
    Ok(result.ok())
}

/// Connects with both drivers and compares their sessions. Returns false if no further check is possible.
async fn examine_sessions(deployment: &Deployment<'_>, findings: &mut Vec<Finding>) -> Result<bool, DoctorError> {
    let properties = database::session_properties(&deployment.database_url, deployment.statement_timeout).await;
    let (by_sqlx, by_tokio) = match properties {
        Ok(properties) => properties,
        Err(DatabaseError::HiddenRows(hidden)) => {
            findings.push(hidden.finding());
            return Ok(false);
        }
        Err(error @ DatabaseError::SharedSessions { .. }) => {
            let advice = "nothing else can be checked until each connection has a session of its own";
            findings.push(Finding::new(
                Code::SessionsShared,
                "database sessions",
                error.to_string(),
                advice,
            ));
            return Ok(false);
        }
        Err(error @ (DatabaseError::Unreachable { .. } | DatabaseError::Rejected { .. })) => {
            let advice = "check that the server runs, that the URL and its certificates are correct, and that the \
                          user may log in";
            findings.push(Finding::new(
                Code::DatabaseUnreachable,
                "database",
                error.to_string(),
                advice,
            ));
            return Ok(false);
        }
        Err(error) => return Err(error.into()),
    };

    findings.extend(compare_servers(&by_sqlx, &by_tokio));
    Ok(true)
}

/// Checks the clock and the schema and, if the schema matches this version, the tables and their contents.
async fn examine_database(
    deployment: &Deployment<'_>,
    findings: &mut Vec<Finding>,
    evidence: &mut Evidence,
) -> Result<DatabaseClock, DoctorError> {
    let mut connection = deployment.connect_sqlx().await?;
    let clock = compare_clocks(&mut connection, findings).await?;

    match database::check(&mut connection).await {
        Ok(_) => {
            examine_tables(deployment, findings, evidence).await?;
            examine_contents(&mut connection, deployment, findings).await?;
        }
        Err(SchemaError::Database(error)) => return Err(error.into()),
        Err(error) => {
            let advice = "nothing else can be checked until the schema matches this version";
            findings.push(Finding::new(Code::SchemaMismatch, "schema", error.to_string(), advice));
        }
    }
    Ok(clock)
}

/// Checks column types, indexes and views, which matter most if a shop has replaced Overdue's tables with its own.
async fn examine_tables(
    deployment: &Deployment<'_>,
    findings: &mut Vec<Finding>,
    evidence: &mut Evidence,
) -> Result<(), DoctorError> {
    let client = &deployment.client;

    let unfit = store::orders::unfit_columns(client).await?;
    if !unfit.is_empty() {
        let advice = "change the column, or the view that replaces its table";
        findings.extend(
            unfit
                .into_iter()
                .map(|column| Finding::new(Code::ColumnUnfit, "columns", column, advice)),
        );
        return Ok(());
    }

    // The client has a worker's settings, so that the checks see the query plans that a worker gets.
    let worker_client = deployment.new_client(1, Purpose::Settle)?;
    findings.extend(store::check::slow_lookups(&worker_client).await?);
    findings.extend(
        crate::database_setup::view_findings(&worker_client)
            .await?
            .into_iter()
            .map(escaped),
    );

    evidence.merge(crate::database_setup::view_assumptions(client).await?);
    evidence.merge(crate::database_setup::try_closing(client).await?);
    Ok(())
}

/// Compares the servers that the two drivers have reached, which must be the same.
fn compare_servers(by_sqlx: &SessionProperties, by_tokio: &SessionProperties) -> Vec<Finding> {
    let mut findings = Vec::new();

    for difference in database::differences(by_sqlx, by_tokio) {
        let database::Difference { property, sqlx, tokio } = difference;
        let problem =
            format!("{property} is {sqlx} for the relay and the order service, but {tokio} for worker and sweep");
        let advice = "configure the load balancer or pooler in between to send all connections to the same server";
        findings.push(Finding::new(Code::SessionsDiffer, "database sessions", problem, advice).with_part(property));
    }

    if by_tokio.in_recovery || by_tokio.read_only {
        let problem = if by_tokio.in_recovery {
            "is a standby"
        } else {
            "does not accept writes"
        };
        let advice = "name the primary in the URL, or all hosts, so that Overdue finds the one that accepts writes";
        findings.push(Finding::new(Code::DatabaseReadOnly, "database", problem, advice));
    }

    if !by_tokio.has_requested_settings {
        let problem = "lack the settings that Overdue has requested, because a pooler in between drops them";
        let advice = "use a pooler in session mode, or none";
        findings.push(Finding::new(
            Code::SessionSettingsDropped,
            "database sessions",
            problem,
            advice,
        ));
    }

    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    fn session(database: &str) -> SessionProperties {
        SessionProperties {
            facts: vec![("database", database.to_owned())],
            in_recovery: false,
            read_only: false,
            has_requested_settings: true,
        }
    }

    #[test]
    fn drivers_must_reach_the_same_database() {
        assert_eq!(compare_servers(&session("shop"), &session("shop")), []);

        let findings = compare_servers(&session("shop"), &session("stock"));
        assert!(findings[0].problem.contains("shop"));
    }

    #[test]
    fn read_only_server_is_reported() {
        let read_only = SessionProperties {
            read_only: true,
            ..session("shop")
        };

        let findings = compare_servers(&read_only, &read_only);

        assert_eq!(findings[0].problem, "does not accept writes");
    }
}
