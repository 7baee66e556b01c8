//! Throughput and lateness of timers.

use anyhow::Result;
use time::format_description::well_known::Rfc3339;

use crate::bursts::lead_s;
use crate::calibration::Calibration;
use crate::flows::paced;
use crate::lead::{Lead, until_in_time};
use crate::limits;
use crate::results::{Lateness, Measurement, Run};
use crate::servers::Servers;
use crate::stage::Stage;

const ARMED: &str = "select count(*) from timers where state = 'armed'";

/// Measures timers that are all due at the same instant. The goals compare the rate with that of a burst of orders.
pub(crate) async fn burst(
    servers: &Servers,
    calibration: &Calibration,
    timers: u32,
    runs: usize,
) -> Result<Measurement> {
    let lead = Lead::new(lead_s(timers));
    let run = async || until_in_time(async || burst_after(servers, timers, &lead).await).await;
    let runs = calibration.repeat(runs, run).await?;

    let description = format!("timers: {timers} due at one instant");
    Ok(Measurement::new("timers", description, runs))
}

/// Runs a burst that is due after `lead`. Returns `None` if the setup takes longer than that.
async fn burst_after(servers: &Servers, timers: u32, lead: &Lead) -> Result<Option<Run>> {
    let stage = Stage::new(servers).await;
    let deadline = stage.seconds_from_now(lead.seconds()).await?;

    let at = deadline.format(&Rfc3339)?;
    let arm = format!(
        "insert into timers (kind, subject, due_at, data)
         select 'flash', 't' || lpad(g::text, 7, '0'), '{at}', '{{\"seat\":7}}' from generate_series(1, {timers}) g"
    );
    stage.world.execute(&arm).await;
    stage.publish_timeouts().await;
    stage.world.execute("analyze timers").await;
    stage.vacuum_and_checkpoint().await?;

    let running = stage.start(&["--only", "worker"], 1, "consuming").await?;
    if !lead.end_setup(&stage, deadline).await? {
        stage.discard(running).await?;
        return Ok(None);
    }

    stage.sleep_until(deadline).await?;
    stage.wait_for_count("all timers have fired", ARMED, 0).await;

    let last = stage.query_time("select max(fired_at) from timers").await?;
    let cpu = stage.cpu_used(&running)?;
    let rate = f64::from(timers) / (last - deadline).as_seconds_f64();
    let run = Run {
        rate: Some(rate),
        cpu: Some(cpu),
        lateness: Some(lateness(&stage).await?),
        ..Run::default()
    };

    stage.close(Some(running)).await?;
    Ok(Some(run))
}

/// Measures the lateness of a steady flow of timers with random due times.
pub(crate) async fn odd(
    servers: &Servers,
    calibration: &Calibration,
    per_second: u32,
    seconds: u32,
    runs: usize,
) -> Result<Measurement> {
    let run = async || {
        let stage = Stage::new(servers).await;
        let running = stage.start_quietly(&["--only", "relay,worker"], "consuming").await?;
        let pool = limits::pool(&stage.world.database_url)?;

        let arm = "select overdue_arm('odd', 't' || g, clock_timestamp() + (3 + 27 * random()) * interval '1 second')
                   from generate_series($1, $2) g";
        paced(per_second, seconds, async |numbers| {
            sqlx::query(arm)
                .bind(numbers.start as i32)
                .bind(numbers.end as i32 - 1)
                .execute(&pool)
                .await?;
            Ok(())
        })
        .await?;

        let last = stage.query_time("select max(due_at) from timers").await?;
        stage.sleep_until(last).await?;
        stage.wait_for_count("all timers have fired", ARMED, 0).await;

        let run = Run {
            lateness: Some(lateness(&stage).await?),
            cpu: Some(stage.cpu_used(&running)?),
            ..Run::default()
        };

        pool.close().await;
        stage.close(Some(running)).await?;
        Ok(run)
    };
    let runs = calibration.repeat(runs, run).await?;

    let description = format!("timers: {per_second}/s for {seconds} s, due uniformly after 3 to 30 s");
    Ok(Measurement::new("timers_odd", description, runs))
}

/// Returns how long after their due time the timers fired.
async fn lateness(stage: &Stage) -> Result<Lateness> {
    stage
        .percentiles("select fired_at - due_at from timers where state = 'fired'")
        .await
}
