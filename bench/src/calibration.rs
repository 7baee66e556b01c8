//! Detects and repeats runs that were disturbed by other load, which is common on virtual machines.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::Result;

use crate::results::Run;

/// The time that a fixed workload takes on this machine when it is undisturbed.
pub(crate) struct Calibration {
    best: Duration,
}

/// A run counts as disturbed if the fixed workload is slower than its best time by more than this factor.
const SLOWDOWN_MAX: f64 = 1.15;

/// A run also counts as disturbed if the hypervisor stole more than this share of the CPU time.
const STOLEN_MAX: f64 = 0.03;

/// Duration from which the calibrations at the ends of a run do not represent it, so that only stolen time counts.
const LONG_RUN: Duration = Duration::from_mins(2);

/// Number of calibrations, about one per second, within which a disturbance must end for the run to be repeated.
const CALM_CHECKS_MAX: usize = 5;

impl Calibration {
    pub(crate) fn new() -> Self {
        let best = (0..10).map(|_| fixed_work()).min().unwrap_or_default();
        Self { best }
    }

    /// Runs `run`, and repeats it once if it was disturbed. If the machine stays slow, a repetition would be no better.
    pub(crate) async fn run_undisturbed(&self, mut run: impl AsyncFnMut() -> Result<Run>) -> Result<Run> {
        let (measured, is_disturbed) = self.attempt(&mut run).await?;
        if !is_disturbed || !self.calms_down().await {
            return Ok(measured);
        }

        eprintln!("        repeating the run");
        let (repeated, _) = self.attempt(&mut run).await?;
        Ok(repeated)
    }

    /// Collects the results of `runs` runs, retrying the disturbed ones.
    pub(crate) async fn repeat(&self, runs: usize, mut run: impl AsyncFnMut() -> Result<Run>) -> Result<Vec<Run>> {
        let mut results = Vec::with_capacity(runs);
        for _ in 0..runs {
            results.push(self.run_undisturbed(&mut run).await?);
        }
        Ok(results)
    }

    /// Calibrates before and after `run`. Returns its result, and true if it was disturbed.
    async fn attempt(&self, run: &mut impl AsyncFnMut() -> Result<Run>) -> Result<(Run, bool)> {
        let slowdown_before = self.slowdown().await;
        let ticks_before = CpuTicks::read();
        let started = Instant::now();
        let mut measured = run().await?;

        let is_short = started.elapsed() < LONG_RUN;
        let stolen = CpuTicks::read().stolen_share_since(&ticks_before);
        let slowdown = slowdown_before.max(self.slowdown().await);
        measured.slowdown = Some(slowdown);

        let is_disturbed = (is_short && slowdown > SLOWDOWN_MAX) || stolen > STOLEN_MAX;
        if is_disturbed {
            eprintln!(
                "        disturbed: calibration took {slowdown:.2} times its best, CPU steal was {:.1} %",
                stolen * 100.0
            );
        }
        Ok((measured, is_disturbed))
    }

    async fn calms_down(&self) -> bool {
        for _ in 0..CALM_CHECKS_MAX {
            if self.slowdown().await <= SLOWDOWN_MAX {
                return true;
            }
        }
        false
    }

    async fn slowdown(&self) -> f64 {
        // Let the servers finish the work of the previous run, which is not noise.
        tokio::time::sleep(Duration::from_millis(500)).await;

        let now = (0..5).map(|_| fixed_work()).min().unwrap_or_default();
        now.as_secs_f64() / self.best.as_secs_f64()
    }
}

/// Runs a xorshift loop on every core, and returns the time until the slowest one finishes.
fn fixed_work() -> Duration {
    let started = Instant::now();
    let cores = thread::available_parallelism().map_or(1, usize::from);

    thread::scope(|scope| {
        for seed in 1..=cores as u64 {
            scope.spawn(move || {
                let mut state = seed;
                for _ in 0..10_000_000 {
                    state ^= state << 13;
                    state ^= state >> 7;
                    state ^= state << 17;
                }
                std::hint::black_box(state)
            });
        }
    });

    started.elapsed()
}

/// CPU time of the whole machine since boot.
struct CpuTicks {
    /// Time that the hypervisor gave to other machines.
    stolen: f64,
    total: f64,
}

impl CpuTicks {
    /// Position of `steal` in `/proc/stat`. The fields after it are included in earlier ones; see proc(5).
    const STEAL_FIELD: usize = 7;

    fn read() -> Self {
        let stat = std::fs::read_to_string("/proc/stat").unwrap_or_default();
        let fields: Vec<f64> = stat
            .lines()
            .next()
            .unwrap_or_default()
            .split_whitespace()
            .filter_map(|word| word.parse().ok())
            .collect();

        Self {
            stolen: fields.get(Self::STEAL_FIELD).copied().unwrap_or_default(),
            total: fields.iter().take(Self::STEAL_FIELD + 1).sum(),
        }
    }

    fn stolen_share_since(&self, before: &Self) -> f64 {
        let stolen = self.stolen - before.stolen;
        let total = self.total - before.total;

        if total > 0.0 { stolen / total } else { 0.0 }
    }
}
