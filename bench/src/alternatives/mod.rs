//! Compares Overdue with other common ways to close orders at their deadline.

mod arming;
mod batch_scan;
mod contest;
mod plain;
pub(crate) mod redis_server;
mod scheduler;

use anyhow::Result;

use crate::alternatives::redis_server::RedisServer;
use crate::alternatives::scheduler::Kind;
use crate::calibration::Calibration;
use crate::ratio::Ratio;
use crate::results::Measurement;
use crate::servers::Servers;

pub(crate) use scheduler::Scheduler;

struct Candidate {
    /// `None` for Overdue itself.
    kind: Option<Kind>,
    name: &'static str,
    description: &'static str,
}

/// Overdue comes first, because the others are compared with it.
const CANDIDATES: [Candidate; 6] = [
    Candidate {
        kind: None,
        name: "overdue",
        description: "Overdue, relay and worker in one process",
    },
    Candidate {
        kind: Some(Kind::BatchScan),
        name: "batch_scan",
        description: "a scan of the table every 100 ms, closing in batches",
    },
    Candidate {
        kind: Some(Kind::Scan),
        name: "scan",
        description: "a scan of the table every second, closing one by one",
    },
    Candidate {
        kind: Some(Kind::TtlQueue),
        name: "ttl_queue",
        description: "one TTL queue with a dead-letter exchange, closing one by one",
    },
    Candidate {
        kind: Some(Kind::Redis),
        name: "redis",
        description: "a Redis sorted set popped by a script every 100 ms, closing one by one",
    },
    Candidate {
        kind: Some(Kind::Memory),
        name: "memory",
        description: "a delay queue in memory that is filled from the table at its start, closing one by one",
    },
];

/// Runs the candidates in turns, so that a slow minute of the machine does not fall on all runs of one.
pub(crate) async fn measure(
    servers: &Servers,
    calibration: &Calibration,
    runs: usize,
    burst: u32,
    seconds: u32,
) -> Result<Vec<Measurement>> {
    let redis = RedisServer::start().await?;
    let mut measurements = CANDIDATES.map(|Candidate { name, description, .. }| {
        Measurement::new(
            format!("alternative_{name}"),
            format!("comparison: {description}"),
            Vec::new(),
        )
    });

    for _ in 0..runs {
        for (candidate, measurement) in CANDIDATES.iter().zip(&mut measurements) {
            let contest = async || contest::run(candidate.kind, servers, &redis, burst, seconds).await;
            measurement.runs.push(calibration.run_undisturbed(contest).await?);
        }
    }

    let overdue_rate = measurements[0].rate();
    let compare = |measurement: Measurement| {
        let ratio = Ratio::of(measurement.rate(), overdue_rate);
        measurement.with_ratio("rate relative to Overdue", ratio)
    };
    Ok(measurements.map(compare).into())
}
