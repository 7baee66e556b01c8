//! Cache for the report on the dry run page.

use std::sync::Arc;
use std::time::{Duration, Instant};

use dry_run::Report;
use tokio::sync::Mutex;

/// Report, or the reason why there is none. `None` means that the deployment has never watched.
pub(crate) type LastReport = Result<Option<Arc<Report>>, String>;

/// `ReportCache` lets all browser tabs share a report of the dry run. A report is expensive: it lists the shop's
/// pending orders, and may close some in transactions that are rolled back.
#[derive(Default)]
pub(crate) struct ReportCache(Mutex<Option<(Instant, LastReport)>>);

/// Time for which a report is shown again.
const FRESH_FOR: Duration = Duration::from_secs(10);

impl ReportCache {
    /// Returns the last report if it is fresh, and otherwise the result of `generate`.
    pub(crate) async fn get(&self, generate: impl Future<Output = Result<Option<Report>, String>>) -> LastReport {
        // The lock is held while the report is made, so that simultaneous requests wait for the same report.
        let mut cached = self.0.lock().await;
        if let Some((generated_at, report)) = cached.as_ref()
            && generated_at.elapsed() < FRESH_FOR
        {
            return report.clone();
        }

        let report = generate.await.map(|report| report.map(Arc::new));
        *cached = Some((Instant::now(), report.clone()));
        report
    }
}
