//! Startup checks for shops that replace Overdue's tables with views over their own.

use database::Client;
use support::finding::Finding;

/// Logs missing indexes and problems of views, because both slow the roles down or stop them.
pub(super) async fn warn_of_findings(client: Client) {
    match store::check::slow_lookups(&client).await {
        Ok(findings) => findings.into_iter().for_each(warn),
        Err(error) => tracing::warn!(%error, "cannot check whether indexes are missing"),
    }

    match doctor::database_setup::view_findings(&client).await {
        Ok(findings) => findings.into_iter().for_each(warn),
        Err(error) => tracing::warn!(%error, "cannot check the views"),
    }
}

fn warn(finding: Finding) {
    tracing::warn!(advice = finding.advice, "{} {}", finding.object, finding.problem);
}
