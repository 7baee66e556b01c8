//! Logs a shop's long-overdue orders that are on hold. They are only known once the sweep has listed them.

use std::time::Duration;

use database::Client;
use support::finding::Finding;

/// The pause between two counts grows by `PAUSE_MIN` each time, up to `PAUSE_MAX`.
const PAUSE_MIN: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(30);

/// Logs the number of orders on hold whenever it or the advice changes, while this process leads the sweep.
pub(super) async fn report(client: &Client, is_leader: impl Fn() -> bool) {
    let mut reported: Option<Finding> = None;
    let mut pause = PAUSE_MIN;

    loop {
        tokio::time::sleep(pause).await;
        pause = PAUSE_MAX.min(pause + PAUSE_MIN);

        // Errors are not logged, because the sweep reports a database that fails.
        if is_leader()
            && let Ok(Some(finding)) = store::held_orders_finding(client).await
            && reported.as_ref() != Some(&finding)
        {
            tracing::warn!(advice = finding.advice, "{}: {}", finding.object, finding.problem);
            reported = Some(finding);
        }
    }
}
