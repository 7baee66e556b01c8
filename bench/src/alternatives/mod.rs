//! Compares Overdue with other common ways to close orders at their deadline.

mod arming;
mod contest;
mod plain;
pub(crate) mod redis_server;
mod scheduler;

use anyhow::Result;

use crate::alternatives::contest::Amounts;
use crate::alternatives::redis_server::RedisServer;
use crate::alternatives::scheduler::Kind;
use crate::calibration::Calibration;
use crate::results::Measurement;
use crate::servers::Servers;

pub(crate) use scheduler::Scheduler;

struct Candidate {
    /// `None` for Overdue itself.
    kind: Option<Kind>,
    name: &'static str,
    description: &'static str,
}

const CANDIDATES: [Candidate; 6] = [
    Candidate {
        kind: None,
        name: "overdue",
        description: "Overdue, relay and worker in one process",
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
        description: "a delay queue in memory, closing one by one",
    },
    Candidate {
        kind: Some(Kind::MemoryRefilled),
        name: "memory_refilled",
        description: "the same, filled from the table at its start",
    },
];

pub(crate) async fn measure(
    servers: &Servers,
    calibration: &Calibration,
    runs: usize,
    burst: u32,
    seconds: u32,
) -> Result<Vec<Measurement>> {
    let redis = RedisServer::start().await?;
    let amounts = Amounts {
        burst,
        killed: burst / 2,
        seconds,
    };

    let mut measurements = Vec::new();
    for Candidate {
        kind,
        name,
        description,
    } in CANDIDATES
    {
        let run = async || contest::run(kind, servers, &redis, amounts).await;
        let runs = calibration.repeat(runs, run).await?;

        measurements.push(Measurement::new(format!("alternative_{name}"), description, runs));
    }

    Ok(measurements)
}
