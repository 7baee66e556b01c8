//! The parts of the benchmark, and the measurements that each consists of.

use anyhow::Result;
use clap::ValueEnum;

use crate::bursts::{Burst, Limit};
use crate::calibration::Calibration;
use crate::flows::Flow;
use crate::one_order_per_message::Route;
use crate::results::{Measurement, Run};
use crate::servers::Servers;
use crate::sizes::{CATCH_UP_PER_SECOND, ODD_PER_SECOND, STEADY_PER_SECOND, Sizes, WEBHOOKS_PER_SECOND};
use crate::stage::{Orders, Stage};
use crate::{
    alternatives, anatomy, arming, backlog, console, dry_run, flows, gateway, hops, idle, large_burst, limits,
    one_order_per_message, pruning, reads, reconciliation, recovery, shops, timers, webhooks,
};

/// A value of `--only`. The parts marked "(more)" belong to `make bench-more`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Part {
    /// Orders due at one instant
    Burst,
    /// A burst of a million orders
    LargeBurst,
    /// A burst that is already overdue when the worker starts (more)
    Cold,
    /// One order per message, through a lane and through a shop's dead-letter exchange
    Single,
    /// One transaction per order, without Overdue (more)
    OneByOne,
    /// A steady flow of orders
    Steady,
    /// A steady flow with random deadlines (more)
    Odd,
    /// A steady flow with one common deadline (more)
    ClockTime,
    /// Recovery after the relay was down (more)
    CatchUp,
    /// Many clients that arm orders (more)
    Arming,
    /// The outbox while an old transaction is open (more)
    Snapshot,
    /// Timers due at one instant
    Timers,
    /// Timers due at arbitrary times (more)
    TimersOdd,
    /// Webhooks: a backlog, with a dead endpoint, and at a steady rate (more)
    Webhooks,
    /// An idle process
    Idle,
    /// Throughput of the relay (more)
    Relay,
    /// A burst with one SKU in every order (more)
    Hot,
    /// A burst in which 70 % of the orders are already paid (more)
    Paid,
    /// Hash-partitioned tables (more)
    Partitioned,
    /// While old orders are deleted, or reminders sent (more)
    Pruning,
    /// A burst with millions of other orders pending (more)
    Backlog,
    /// A burst at a rate-limited payment gateway, and other orders during it
    Gateway,
    /// Old orders at a rate-limited payment gateway, and new ones beside them (more)
    GatewayOld,
    /// Payments whose notifications are lost, and closes beside early queries
    Recovery,
    /// A burst with different numbers of workers and pipelines (more)
    Scale,
    /// What each part of a close costs (more)
    Anatomy,
    /// Cost of moving a message between delay queues (more)
    Hops,
    /// Other ways to close orders
    Alternatives,
    /// Order lookups, with and without a cache (more)
    Reads,
    /// A burst in a shop's own MariaDB, and in its own PostgreSQL
    Shops,
    /// Statements at a shop's database, idle and at one order per second
    ShopStatements,
    /// Bursts in other setups of a shop's own MariaDB (more)
    ShopBurst,
    /// Orders in a shop's own MariaDB, due at arbitrary times (more)
    ShopOdd,
    /// Customers of the shop while orders close (more)
    ShopCustomers,
    /// `overdue shop compare` in a large shop (more)
    ShopCompare,
    /// A shop's own PostgreSQL: orders due at arbitrary times, and a burst with a trigger (more)
    ShopPostgres,
    /// `overdue reconcile` with a large statement, for a shop in PostgreSQL and in MariaDB
    ShopReconcile,
    /// The console's start page and search, with a million orders
    Console,
    /// Rows that the report of a dry run reads
    DryRun,
}

impl Part {
    pub(crate) fn name(self) -> String {
        self.to_possible_value()
            .map(|value| value.get_name().to_owned())
            .unwrap_or_default()
    }

    /// Returns true if the manual quotes the part from the run of `make bench`.
    pub(crate) fn is_quoted(self) -> bool {
        matches!(
            self,
            Self::Burst
                | Self::LargeBurst
                | Self::Single
                | Self::Steady
                | Self::Timers
                | Self::Idle
                | Self::Gateway
                | Self::Recovery
                | Self::ShopReconcile
                | Self::Console
                | Self::DryRun
                | Self::Alternatives
                | Self::Shops
                | Self::ShopStatements
        )
    }
}

pub(crate) async fn measure(
    part: Part,
    sizes: &Sizes,
    servers: &Servers,
    calibration: &Calibration,
) -> Result<Vec<Measurement>> {
    let Sizes {
        runs,
        burst_runs,
        steady_s,
        short_s,
        ..
    } = *sizes;

    let measurements = match part {
        Part::Burst | Part::Hot | Part::Paid | Part::Cold | Part::Partitioned => {
            vec![burst_for(part, sizes).measure(servers, calibration).await?]
        }
        Part::LargeBurst => vec![large_burst::measure(servers, sizes.orders).await?],
        Part::Pruning => pruning::measure(servers, calibration, &Burst::new(sizes.orders, runs), steady_s).await?,
        Part::Single => {
            let mut measured = Vec::new();
            for route in [Route::Lane, Route::ShopExchange] {
                let measure = one_order_per_message::measure(servers, calibration, route, sizes.single, burst_runs);
                measured.push(measure.await?);
            }
            measured
        }
        Part::OneByOne => vec![one_by_one(servers, calibration, sizes.one_by_one, runs).await?],
        Part::Steady => {
            let flow = Flow::steady(STEADY_PER_SECOND, steady_s);
            let baseline = flows::ttl_alone(servers, calibration, runs, STEADY_PER_SECOND, steady_s).await?;
            vec![flow.measure(servers, calibration, runs).await?, baseline]
        }
        Part::Odd => {
            let flow = Flow::odd(ODD_PER_SECOND, steady_s);
            vec![flow.measure(servers, calibration, runs).await?]
        }
        Part::ClockTime => clock_time(servers, calibration, 2 * steady_s, runs).await?,
        Part::CatchUp => vec![flows::catch_up(servers, calibration, runs, CATCH_UP_PER_SECOND, sizes.down_s).await?],
        Part::Arming => vec![arming::measure(servers, calibration, runs).await?],
        Part::Snapshot => vec![arming::snapshot(servers, calibration, runs, sizes.relay).await?],
        Part::Timers => vec![timers::burst(servers, calibration, sizes.timers, runs).await?],
        Part::TimersOdd => vec![timers::odd(servers, calibration, ODD_PER_SECOND, steady_s, runs).await?],
        Part::Webhooks => vec![
            webhooks::backlog(servers, calibration, sizes.webhooks, 0, runs).await?,
            webhooks::backlog(servers, calibration, sizes.webhooks, sizes.webhooks_dead, runs).await?,
            webhooks::steady(servers, calibration, WEBHOOKS_PER_SECOND, steady_s, runs).await?,
        ],
        Part::Idle => vec![idle::measure(servers, calibration, runs).await?],
        Part::Relay => flows::relay(servers, calibration, runs, sizes.relay).await?,
        Part::Backlog => {
            let mut measured = vec![backlog::coalesced_memory(servers, sizes.orders).await?];
            measured.extend(backlog::measure(servers, sizes.backlog_orders, sizes.backlog).await?);
            measured
        }
        Part::Gateway => vec![gateway::measure(servers, calibration, sizes.gateway, runs).await?],
        Part::GatewayOld => vec![gateway::old_orders(servers, calibration, runs).await?],
        Part::Recovery => recovery::measure(servers, sizes).await?,
        Part::Scale => scale(servers, calibration, sizes.scale, runs).await?,
        Part::Hops => hops::measure(servers, calibration, runs, short_s).await?,
        Part::Alternatives => alternatives::measure(servers, calibration, runs, sizes.alternatives, short_s).await?,
        Part::Reads => reads::measure(servers, calibration, runs, sizes.reads, short_s).await?,
        Part::Shops => vec![
            shops::mall_burst(servers, calibration, runs).await?,
            shops::postgres::batched_burst(servers, calibration, runs).await?,
        ],
        Part::ShopStatements => shops::statements::measure(servers, runs).await?,
        Part::ShopBurst => shops::bursts(servers, calibration, runs).await?,
        Part::ShopOdd => shops::odd(servers, calibration, runs, steady_s).await?,
        Part::ShopCustomers => shops::customers(servers, calibration, runs, steady_s).await?,
        Part::ShopPostgres => shops::postgres::measure(servers, calibration, runs, steady_s).await?,
        Part::ShopCompare => shops::comparisons(calibration, runs).await?,
        Part::ShopReconcile => reconciliation::measure(calibration, sizes.reconciled, runs).await?,
        Part::Console => console::measure(calibration, sizes.searched, runs).await?,
        Part::DryRun => dry_run::measure(servers, sizes.searched).await?,
        Part::Anatomy => anatomy::measure(servers, sizes.scale, runs).await?,
    };

    Ok(measurements)
}

/// Returns the variant of the standard burst that a part measures.
fn burst_for(part: Part, sizes: &Sizes) -> Burst {
    let standard = Burst::new(sizes.orders, sizes.burst_runs);
    let variant = |name: &str, description: &str| Burst {
        name: name.to_owned(),
        description: description.to_owned(),
        ..standard.clone()
    };

    match part {
        Part::Hot => Burst {
            hot: true,
            ..variant("hot", "burst: one SKU in every order")
        },
        Part::Paid => Burst {
            paid_percent: 70,
            limit: Some(Limit::Load),
            ..variant("paid", "burst: 70 % paid before the deadline")
        },
        Part::Cold => Burst {
            cold: true,
            limit: None,
            ..variant("cold", "burst: overdue already when the worker starts")
        },
        Part::Partitioned => Burst {
            partitioned: true,
            ..variant("partitioned", "burst: tables in 8 hash partitions")
        },
        _ => standard,
    }
}

/// Measures a flow whose orders share one deadline, and a burst of the same size as its baseline.
async fn clock_time(
    servers: &Servers,
    calibration: &Calibration,
    seconds: u32,
    runs: usize,
) -> Result<Vec<Measurement>> {
    let flow = Flow::clock_time(ODD_PER_SECOND, seconds);
    let orders = flow.per_second * flow.seconds;
    let burst = Burst {
        name: "clock_time_burst".to_owned(),
        description: format!("{orders} orders of one timeout, for comparison"),
        limit: None,
        ..Burst::new(orders, runs)
    };

    let baseline = burst.measure(servers, calibration).await?;
    Ok(vec![flow.measure(servers, calibration, runs).await?, baseline])
}

/// Measures the usual approach without Overdue: one transaction per order.
async fn one_by_one(servers: &Servers, calibration: &Calibration, orders: u32, runs: usize) -> Result<Measurement> {
    let run = async || {
        let stage = Stage::new(servers).await;
        let due = Orders::due_at(stage.seconds_from_now(-1.0).await?, orders).unarmed();
        stage.seed(due).await?;
        stage.vacuum_and_checkpoint().await?;

        let run = Run {
            rate: Some(limits::one_by_one(&stage, due).await?),
            ..Run::default()
        };
        stage.close(None).await?;
        Ok(run)
    };
    let runs = calibration.repeat(runs, run).await?;

    let description = format!("one transaction per order, {} connections", limits::CONNECTIONS);
    Ok(Measurement::new("one_by_one", description, runs))
}

async fn scale(servers: &Servers, calibration: &Calibration, orders: u32, runs: usize) -> Result<Vec<Measurement>> {
    let mut measurements = Vec::new();
    for (workers, pipelines) in [(1, 1), (1, 2), (1, 4), (1, 8), (2, 2), (4, 1)] {
        let burst = Burst {
            name: format!("scale_{workers}_{pipelines}"),
            description: format!("{orders} due at one instant, {workers} workers of {pipelines} pipelines"),
            workers,
            pipelines,
            limit: None,
            ..Burst::new(orders, runs)
        };
        measurements.push(burst.measure(servers, calibration).await?);
    }

    Ok(measurements)
}
