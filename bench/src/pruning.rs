//! The effect on closes of a sweep that deletes old orders or sends reminders, compared with an idle sweep.

use anyhow::Result;

use crate::bursts::Burst;
use crate::calibration::Calibration;
use crate::flows::Flow;
use crate::results::Measurement;
use crate::servers::Servers;
use crate::sizes::STEADY_PER_SECOND;
use crate::stage::SweepWork;

/// Number of old orders, which is more than a sweep can delete during one run.
const OLD_ORDERS: u32 = 300_000;

const PRUNING: SweepWork = SweepWork {
    old_orders: OLD_ORDERS,
    settings: &["--keep-orders", "90days"],
};

const REMINDING: SweepWork = SweepWork {
    old_orders: OLD_ORDERS,
    settings: &["--remind-before", "5s"],
};

/// A sweep with its default settings.
const IDLE: SweepWork = SweepWork {
    old_orders: OLD_ORDERS,
    settings: &["--sweep-every", "30s"],
};

pub(crate) async fn measure(
    servers: &Servers,
    calibration: &Calibration,
    burst: &Burst,
    steady_s: u32,
) -> Result<Vec<Measurement>> {
    let steady = Flow::steady(STEADY_PER_SECOND, steady_s);
    let flows = [
        Flow {
            name: "steady_with_old",
            description: format!("{}, with {OLD_ORDERS} old orders", steady.description),
            sweep: IDLE,
            ..steady.clone()
        },
        Flow {
            name: "steady_pruning",
            description: "the same, while they are deleted".to_owned(),
            sweep: PRUNING,
            ..steady.clone()
        },
        Flow {
            name: "steady_reminding",
            description: "the same, each order with a reminder".to_owned(),
            sweep: REMINDING,
            ..steady
        },
    ];

    let bursts = [
        Burst {
            name: "burst_with_old".to_owned(),
            description: format!("{}, with {OLD_ORDERS} old orders", burst.description),
            sweep: IDLE,
            limit: None,
            ..burst.clone()
        },
        Burst {
            name: "burst_pruning".to_owned(),
            description: "the same, while they are deleted".to_owned(),
            sweep: PRUNING,
            limit: None,
            ..burst.clone()
        },
    ];

    let mut measured = Vec::new();
    for flow in flows {
        measured.push(flow.measure(servers, calibration, burst.runs).await?);
    }
    for burst in bursts {
        measured.push(burst.measure(servers, calibration).await?);
    }
    Ok(measured)
}
