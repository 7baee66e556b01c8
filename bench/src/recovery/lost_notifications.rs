//! Time until a payment without a notification is recovered, and the gateway calls that early queries add.
//!
//! Three deployments run side by side: with the standard schedule, without early queries, and with the standard
//! schedule sped up, which covers the whole life of a 30-minute order.

use std::time::Duration;

use anyhow::{Context as _, Result};

use super::trial::{Group, Timeline, Trial};
use crate::results::{Lateness, Measurement, Run};
use crate::servers::Servers;
use crate::stage::Stage;

// Keys in `Run::extra`.
pub(crate) const SHORTEST_S: &str = "payment to paid order, minimum (s)";
pub(crate) const P50_S: &str = "payment to paid order, p50 (s)";
pub(crate) const P99_S: &str = "payment to paid order, p99 (s)";
pub(crate) const AGE_WHEN_FOUND: &str = "slowest later payment, sped up: age when found (ms)";
pub(crate) const AGE_WHEN_PAID: &str = "slowest later payment, sped up: age when paid (ms)";
pub(crate) const ABANDONED_EXTRA_CALLS: &str = "abandoned order, sped up: additional calls";
pub(crate) const RECORDED_EXTRA_CALLS: &str = "order that the shop records: additional calls";

const TIMEOUT: Duration = Duration::from_mins(30);

/// Factor by which the third deployment's schedule, timeouts and customers are faster.
const SPEED_UP: u32 = 10;

/// Time after the last payment in which the standard schedule recovers it.
const AFTERMATH: Duration = Duration::from_secs(40);

pub(super) async fn measure(servers: &Servers, customers: u32) -> Result<Measurement> {
    let lost = Group {
        prefix: "lost",
        count: customers,
        timeout: TIMEOUT,
        pays_after: Some(Duration::from_secs(10)..Duration::from_mins(3)),
        is_recorded: false,
    };
    // The timeout is short, so that calls at the deadline are counted too.
    let recorded = Group {
        prefix: "recorded",
        count: customers / 10,
        timeout: Duration::from_mins(2),
        pays_after: Some(Duration::from_secs(10)..Duration::from_secs(50)),
        is_recorded: true,
    };
    let abandoned = Group {
        prefix: "abandoned",
        count: customers / 10,
        timeout: TIMEOUT / SPEED_UP,
        pays_after: None,
        is_recorded: false,
    };
    let later = Group {
        prefix: "later",
        count: customers / 2,
        pays_after: Some(Duration::from_mins(3) / SPEED_UP..Duration::from_mins(29) / SPEED_UP),
        ..abandoned
    };

    let standard = Trial::start(servers, "on").await?;
    let off = Trial::start(servers, "off").await?;
    let fast = Trial::start(servers, &fast_schedule(&standard.stage).await?).await?;

    tokio::try_join!(
        standard.serve([&lost, &recorded]),
        off.serve([&abandoned, &recorded]),
        fast.serve([&abandoned, &later]),
    )?;
    tokio::time::sleep(AFTERMATH).await;
    for trial in [&standard, &off, &fast] {
        trial.stage.wait_until_all_closed().await;
    }

    let mut run = recovery_times(&standard.timelines(&lost).await?);
    run.extra.extend(slowest_ages(&fast.timelines(&later).await?)?);
    run.extra.extend([
        (ABANDONED_EXTRA_CALLS, fast.calls(&abandoned) - off.calls(&abandoned)),
        ("abandoned order: calls without early queries", off.calls(&abandoned)),
        (RECORDED_EXTRA_CALLS, standard.calls(&recorded) - off.calls(&recorded)),
        (
            "order that the shop records: calls without early queries",
            off.calls(&recorded),
        ),
    ]);

    for trial in [standard, off, fast] {
        trial.close().await?;
    }

    let description = format!("{customers} payments without a notification, made 10 s to 3 min after their start");
    Ok(Measurement::new("recovery", description, vec![run]))
}

/// Returns the schedule of a stage up to `TIMEOUT`, sped up, as a value of `--early-queries`.
async fn fast_schedule(stage: &Stage) -> Result<String> {
    let query =
        "select extract(epoch from overdue_next_early_query(start, start + $2 * interval '1 s') - start)::float8
                 from (select now() - $1 * interval '1 s' as start) attempt";
    let age_after = async |age_s: f64| {
        let next = sqlx::query_scalar::<_, Option<f64>>(query)
            .bind(age_s + 1.0)
            .bind(TIMEOUT.as_secs_f64());
        next.fetch_one(&stage.world.pool).await
    };

    let mut ages = Vec::new();
    let mut age_s = 0.0;
    while let Some(next_s) = age_after(age_s).await? {
        ages.push(format!("{:.0}s", next_s / f64::from(SPEED_UP)));
        age_s = next_s;
    }
    Ok(ages.join(","))
}

fn recovery_times(payments: &[Timeline]) -> Run {
    let waits_s = payments
        .iter()
        .map(|payment| (payment.recovered_at - payment.paid_at).as_seconds_f64());
    let waits = Lateness::of(waits_s.clone().map(|seconds| seconds * 1000.0).collect());

    let extra = [
        (SHORTEST_S, waits_s.fold(f64::INFINITY, f64::min)),
        (P50_S, waits.p50_ms / 1000.0),
        (P99_S, waits.p99_ms / 1000.0),
    ];
    Run {
        extra: extra.into(),
        ..Run::default()
    }
}

/// Returns the ages of the payment that was found latest in relation to its age.
fn slowest_ages(payments: &[Timeline]) -> Result<[(&'static str, f64); 2]> {
    let slowest = payments
        .iter()
        .max_by(|left, right| age_ratio(left).total_cmp(&age_ratio(right)))
        .context("there are no later payments")?;

    let times = [(AGE_WHEN_FOUND, slowest.found_at), (AGE_WHEN_PAID, slowest.paid_at)];
    Ok(times.map(|(label, at)| (label, (at - slowest.started_at).as_seconds_f64() * 1000.0)))
}

fn age_ratio(payment: &Timeline) -> f64 {
    (payment.found_at - payment.started_at) / (payment.paid_at - payment.started_at)
}
