//! Rate and memory in a burst of ten times the usual size.

use anyhow::Result;

use crate::bursts::{Burst, lead_s};
use crate::lead::Lead;
use crate::results::Measurement;
use crate::servers::Servers;
use crate::stage::SweepWork;

/// Name of the measurement.
pub(crate) const NAME: &str = "large_burst";

const FACTOR: u32 = 10;

/// A sweep at its default interval. It joins in if a burst outlasts its grace period.
const SWEEP: SweepWork = SweepWork {
    old_orders: 0,
    settings: &["--sweep-every", "30s"],
};

/// Runs the large burst once, because it lasts longer than all runs of the usual one together. Its limit is measured
/// before and after it, because the machine's speed drifts meanwhile.
pub(crate) async fn measure(servers: &Servers, usual_orders: u32) -> Result<Measurement> {
    let [usual, large] = [usual_orders, FACTOR * usual_orders].map(|orders| Burst {
        sweep: SWEEP,
        ..Burst::new(orders, 1)
    });

    let lead = Lead::new(lead_s(usual.orders));
    let before = usual.run(servers, &lead).await?;

    let large_lead = Lead::new(f64::from(FACTOR) * lead.seconds());
    let mut run = large.run(servers, &large_lead).await?;

    let after = usual.run(servers, &lead).await?;
    run.limit = before
        .rate
        .zip(after.rate)
        .map(|(before, after)| before.midpoint(after));

    let description = format!("large {}, with a sweep", large.description);
    Ok(Measurement::new(NAME, description, vec![run]).compared_with("a tenth of the orders, before and after (mean)"))
}
