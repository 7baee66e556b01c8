use database::Client;
use support::finding::Finding;

/// Logs missing indexes and faults of views at the start of a process, because both slow the roles down or stop them.
/// Such faults mostly occur where a shop has replaced Overdue's tables with views over its own tables.
pub(super) async fn warn_of_findings(client: Client) {
    let warn = |Finding {
                    object,
                    problem,
                    advice,
                }| tracing::warn!(advice, "{object} {problem}");
    match store::slow_lookups(&client).await {
        Ok(findings) => findings.into_iter().for_each(warn),
        Err(error) => tracing::warn!(%error, "cannot check whether indexes are missing"),
    }
    match store::view_findings(&client).await {
        Ok(findings) => findings.into_iter().for_each(warn),
        Err(error) => tracing::warn!(%error, "cannot check the views"),
    }
}
