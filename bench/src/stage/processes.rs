//! Starts and stops the measured processes, and tracks their progress and CPU time.

use std::time::Duration;

use anyhow::{Result, ensure};
use tests::{Process, wait_for_zero};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use super::{Orders, Stage};
use crate::amqp::channel;
use crate::servers::Cpu;

const WARM_UP_ROUNDS: u32 = 4;
const ORDERS_PER_ROUND: u32 = 50;

/// The processes under measurement.
pub(crate) struct Running {
    pub(crate) processes: Vec<Process>,
    cpu_at_start: Cpu,
    /// Orders that were settled during the warm-up.
    settled_before: u64,
}

impl Running {
    /// Scrapes the metrics of the first process, which must have been started with `--listen`.
    pub(crate) async fn metrics(&self) -> Result<Metrics> {
        let base = self.processes[0].http_base().await;
        let response = reqwest::get(format!("{base}/metrics")).await?;

        Ok(Metrics(response.text().await?))
    }
}

/// Metrics in Prometheus' text format.
pub(crate) struct Metrics(String);

impl Metrics {
    /// Returns the sum of a metric over all its labels.
    pub(crate) fn sum(&self, name: &str) -> f64 {
        self.0
            .lines()
            .filter_map(|line| line.strip_prefix(name))
            .filter(|rest| rest.starts_with([' ', '{']))
            .filter_map(|rest| rest.rsplit_once(' '))
            .filter_map(|(_labels, value)| value.parse::<f64>().ok())
            .sum()
    }
}

impl Stage {
    /// Runs a relay until it has published all timeouts in the outbox.
    pub(crate) async fn publish_timeouts(&self) {
        let mut relay = self.world.start(&["run", "--only", "relay"]);
        self.wait_until_timeouts_published().await;

        relay.terminate().await;
        relay.wait_for_exit().await;
    }

    /// Starts `overdue run` processes, and waits until each has logged `ready_message`. They log their progress often
    /// enough for [`Self::wait_for_settled`] to time a burst.
    pub(crate) async fn start(&self, arguments: &[&str], processes: usize, ready_message: &str) -> Result<Running> {
        let arguments = [&["--report-every", "20ms"], arguments].concat();
        self.start_with(&arguments, processes, ready_message, &[]).await
    }

    /// Starts one process that logs at the default interval, for measurements that last longer than a burst.
    pub(crate) async fn start_quietly(&self, arguments: &[&str], ready_message: &str) -> Result<Running> {
        self.start_with(arguments, 1, ready_message, &[]).await
    }

    /// Starts `overdue run` processes with exactly these arguments and additional environment variables.
    pub(crate) async fn start_with(
        &self,
        arguments: &[&str],
        processes: usize,
        ready_message: &str,
        environment: &[(&str, String)],
    ) -> Result<Running> {
        let arguments = [&["run"], arguments].concat();
        let start = |_| {
            let mut command = self.world.command(&arguments);
            command.envs(environment.iter().map(|(name, value)| (*name, value)));
            self.world.start_command(command)
        };

        self.wait_until_ready((0..processes).map(start).collect(), ready_message)
            .await
    }

    /// Waits up to a minute for the broker to finish persisting messages: until it uses under 10 % of a core.
    pub(crate) async fn wait_until_broker_idle(&self) -> Result<()> {
        let mut before = self.servers.cpu(&[])?;
        for _ in 0..60 {
            tokio::time::sleep(Duration::from_secs(1)).await;
            let now = self.servers.cpu(&[])?;
            if now.since(before).broker < 0.1 {
                break;
            }
            before = now;
        }

        Ok(())
    }

    /// Waits until each process has logged `ready_message`, and starts counting CPU time.
    pub(crate) async fn wait_until_ready(&self, processes: Vec<Process>, ready_message: &str) -> Result<Running> {
        for process in &processes {
            process.wait_for_log(ready_message).await;
        }

        let mut running = Running {
            processes,
            cpu_at_start: Cpu::default(),
            settled_before: 0,
        };
        running.cpu_at_start = self.cpu(&running)?;
        Ok(running)
    }

    /// Has the workers settle some orders, one per message, so that the measurement excludes their startup costs.
    pub(crate) async fn warm_up(&self, running: &mut Running) -> Result<()> {
        let deadline = self.seconds_from_now(-1.0).await?;
        let timestamp = deadline.unix_timestamp();
        let (_connection, channel) = channel(&self.world.amqp_url).await?;
        let shards = self.world.lanes.shards();

        for round in 0..WARM_UP_ROUNDS {
            let prefix = format!("warm{timestamp}-{round}-");
            let orders = Orders {
                prefix: &prefix,
                armed: false,
                ..Orders::due_at(deadline, ORDERS_PER_ROUND)
            };
            self.seed(orders).await?;

            for number in 1..=ORDERS_PER_ROUND {
                let body = orders.id(number);
                let key = format!("now.payment{}", shards.of(&body));
                channel
                    .basic_publish(
                        "overdue.due".into(),
                        key.into(),
                        Default::default(),
                        body.as_bytes(),
                        Default::default(),
                    )
                    .await?
                    .await?;
            }

            running.settled_before += u64::from(ORDERS_PER_ROUND);
            self.wait_for_settled(running, 0).await?;
        }

        running.cpu_at_start = self.cpu(running)?;
        Ok(())
    }

    fn cpu(&self, running: &Running) -> Result<Cpu> {
        let ids: Vec<u32> = running.processes.iter().map(Process::id).collect();
        self.servers.cpu(&ids)
    }

    /// Returns the CPU time used since the processes became ready, or since their warm-up.
    pub(crate) fn cpu_used(&self, running: &Running) -> Result<Cpu> {
        Ok(self.cpu(running)?.since(running.cpu_at_start))
    }

    /// Waits until the processes have together settled this many orders after the warm-up. Returns the time at which
    /// they finished, according to their logs.
    pub(crate) async fn wait_for_settled(&self, running: &Running, orders: u64) -> Result<OffsetDateTime> {
        let mut last = OffsetDateTime::UNIX_EPOCH;
        let expected = orders + running.settled_before;

        wait_for_zero(&format!("{orders} orders are settled"), async || {
            let reports: Vec<Progress> = running
                .processes
                .iter()
                .filter_map(|process| Progress::latest_in(&process.log_text()))
                .collect();

            last = reports.iter().map(|report| report.logged_at).max().unwrap_or(last);
            expected.saturating_sub(reports.iter().map(|report| report.settled).sum())
        })
        .await;

        Ok(last)
    }

    /// Stops the processes gracefully, and fails unless they exit successfully.
    pub(crate) async fn stop(&self, running: Running) -> Result<()> {
        for mut process in running.processes {
            process.terminate().await;
            let status = process.wait_for_exit().await;
            ensure!(
                status.success(),
                "the process exited with {status}:\n{}",
                process.log_text()
            );
        }
        Ok(())
    }

    /// Stops the processes and deletes the stage of a run that has no result.
    pub(crate) async fn discard(self, running: Running) -> Result<()> {
        self.stop(running).await?;
        self.world.close().await;
        Ok(())
    }

    /// Stops the processes, audits the data and deletes the stage. A failed audit invalidates the run.
    pub(crate) async fn close(self, running: Option<Running>) -> Result<()> {
        if let Some(running) = running {
            self.stop(running).await?;
        }

        let audit = self.world.run_cli(&["audit", "--grace", "1h"]).await;
        let report = [audit.stdout, audit.stderr].concat();
        ensure!(
            audit.status.success(),
            "the audit failed: {}",
            String::from_utf8_lossy(&report)
        );

        self.world.close().await;
        Ok(())
    }
}

/// A worker's log line `<time> … worker settled <count> …`.
struct Progress {
    settled: u64,
    logged_at: OffsetDateTime,
}

impl Progress {
    fn latest_in(log: &str) -> Option<Self> {
        let (head, tail) = log.lines().rev().find_map(|line| line.split_once("worker settled "))?;
        let time = head.split_whitespace().next()?;
        let count = tail.split(' ').next()?;

        Some(Self {
            settled: count.parse().ok()?,
            logged_at: OffsetDateTime::parse(time, &Rfc3339).ok()?,
        })
    }
}

/// Work that a sweep does while orders close.
#[derive(Clone, Copy, Default)]
pub(crate) struct SweepWork {
    /// Number of orders that were paid long ago.
    pub(crate) old_orders: u32,
    /// Flags for the sweep. If there are none, no sweep runs.
    pub(crate) settings: &'static [&'static str],
}

impl SweepWork {
    /// Returns the arguments of a process that runs the roles in `only`, plus the sweep if there is one.
    pub(crate) fn arguments<'a>(&self, only: &'a str) -> Vec<&'a str> {
        let sweep: &[&str] = if self.settings.is_empty() {
            &[]
        } else {
            &["--only", "sweep"]
        };
        [&["--only", only], sweep, self.settings].concat()
    }
}
