//! Closes while old orders are deleted, or reminders are sent, each beside the same closes without that.

use anyhow::Result;

use crate::bursts::{Beside, Burst};
use crate::calibration::Calibration;
use crate::flows::Flow;
use crate::results::Measurement;
use crate::servers::Servers;
use crate::stage::SweepWork;

/// Old orders of each run. They outlast it.
const OLD_ORDERS: u32 = 300_000;

const PRUNES: SweepWork = SweepWork {
    old_orders: OLD_ORDERS,
    settings: &["--keep-orders", "90days"],
};
const REMINDS: SweepWork = SweepWork {
    old_orders: OLD_ORDERS,
    settings: &["--remind-before", "5s"],
};
/// A sweep with its default settings.
const IDLES: SweepWork = SweepWork {
    old_orders: OLD_ORDERS,
    settings: &["--sweep-every", "30s"],
};

pub(crate) async fn measure(
    servers: &Servers,
    calibration: &Calibration,
    burst: &Burst,
    steady_s: u32,
) -> Result<Vec<Measurement>> {
    let (steady, mut measured) = (Flow::steady(1_000, steady_s), Vec::new());
    for (name, what, sweep) in [
        (
            "steady_with_old",
            format!("{}, beside {OLD_ORDERS} old orders", steady.what),
            IDLES,
        ),
        ("steady_pruning", "the same, while they are deleted".to_owned(), PRUNES),
        (
            "steady_reminding",
            "the same, each order with a reminder".to_owned(),
            REMINDS,
        ),
    ] {
        measured.push(
            Flow {
                name,
                what,
                sweep,
                ..steady.clone()
            }
            .measure(servers, calibration, burst.runs)
            .await?,
        );
    }
    for (name, what, sweep) in [
        (
            "burst_with_old",
            format!("{}, beside {OLD_ORDERS} old orders", burst.what),
            IDLES,
        ),
        ("burst_pruning", "the same, while they are deleted".to_owned(), PRUNES),
    ] {
        let burst = Burst {
            name: name.to_owned(),
            what,
            sweep,
            beside: Beside::Nothing,
            ..burst.clone()
        };
        measured.push(burst.measure(servers, calibration).await?);
    }
    Ok(measured)
}
