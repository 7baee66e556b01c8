//! Measures the CPU, memory and disk usage of the local PostgreSQL and RabbitMQ, mostly through `/proc`.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result};
use reqwest::Method;
use serde::Serialize;
use serde_json::Value;
use tests::management;

/// The servers that `scripts/local` has started, identified by their data directory.
#[derive(Clone)]
pub(crate) struct Servers {
    directory: PathBuf,
    /// Version of Overdue that installs and runs each stage. Without it, stages are copied from a template.
    pub(crate) program: Option<PathBuf>,
}

/// Memory of the broker, in bytes.
pub(crate) struct BrokerMemory {
    /// Used by the queues of one virtual host.
    pub(crate) queues: f64,
    /// Resident size of the whole node.
    pub(crate) node: f64,
}

/// CPU time in seconds, by component.
#[derive(Debug, Clone, Copy, Default, Serialize)]
pub(crate) struct Cpu {
    pub(crate) overdue: f64,
    pub(crate) broker: f64,
    pub(crate) database: f64,
}

impl Cpu {
    pub(crate) fn since(self, before: Self) -> Self {
        Self {
            overdue: self.overdue - before.overdue,
            broker: self.broker - before.broker,
            database: self.database - before.database,
        }
    }

    pub(crate) fn total(self) -> f64 {
        self.overdue + self.broker + self.database
    }
}

/// The unit of times in `/proc/*/stat`. `getconf CLK_TCK` is 100 on Linux.
const TICKS_PER_SECOND: f64 = 100.0;

impl Servers {
    pub(crate) fn local() -> Result<Self> {
        let directory = std::env::var("OVERDUE_LOCAL_SERVERS").context("run the bench with `make bench`")?;
        Ok(Self {
            directory: directory.into(),
            program: None,
        })
    }

    /// Returns the same servers for stages with this program.
    pub(crate) fn running(&self, program: &Path) -> Self {
        Self {
            program: Some(program.to_owned()),
            ..self.clone()
        }
    }

    /// Returns the IDs of the servers' processes.
    pub(crate) fn processes(&self) -> Result<Vec<u32>> {
        let postmaster: u32 = read_pid(&self.directory.join("postgres/data/postmaster.pid"))?;
        let broker: u32 = read_pid(&self.directory.join("rabbitmq/pid"))?;

        let is_server = |id, stat: &Stat| id == postmaster || stat.parent == postmaster || id == broker;
        Ok(all_processes()?
            .filter(|(id, stat)| is_server(*id, stat))
            .map(|(id, _)| id)
            .collect())
    }

    /// Returns the cumulative CPU time of the servers, and of the Overdue processes with these IDs.
    pub(crate) fn cpu(&self, overdue: &[u32]) -> Result<Cpu> {
        let postmaster: u32 = read_pid(&self.directory.join("postgres/data/postmaster.pid"))?;
        let broker: u32 = read_pid(&self.directory.join("rabbitmq/pid"))?;

        let mut cpu = Cpu::default();
        for (id, stat) in all_processes()? {
            if id == postmaster {
                // The time of closed connections is accounted to the postmaster's exited children.
                cpu.database += stat.cpu_s + stat.exited_children_cpu_s;
            } else if stat.parent == postmaster {
                cpu.database += stat.cpu_s;
            } else if id == broker {
                cpu.broker += stat.cpu_s;
            } else if overdue.contains(&id) {
                cpu.overdue += stat.cpu_s;
            }
        }

        Ok(cpu)
    }

    /// Returns the size of the broker's data directory in bytes.
    pub(crate) fn broker_disk(&self) -> Result<f64> {
        let output = Command::new("du")
            .args(["-sb"])
            .arg(self.directory.join("rabbitmq/data"))
            .output()?;

        let text = String::from_utf8_lossy(&output.stdout);
        text.split_whitespace()
            .next()
            .and_then(|word| word.parse().ok())
            .context("du prints a number")
    }

    pub(crate) async fn broker_memory(&self, vhost: &str) -> Result<BrokerMemory> {
        // Collect garbage first, so that only live data is counted.
        let output = Command::new("scripts/local")
            .args(["rabbitmqctl", "force_gc"])
            .output()?;
        anyhow::ensure!(
            output.status.success(),
            "rabbitmqctl force_gc: {}",
            String::from_utf8_lossy(&output.stderr)
        );

        // The broker updates its queue statistics every five seconds.
        tokio::time::sleep(Duration::from_secs(7)).await;
        let queues = management(Method::GET, &["queues", vhost], None).await;
        let queues: f64 = queues
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(|queue| queue["memory"].as_f64())
            .sum();

        let nodes = management(Method::GET, &["nodes"], None).await;
        let node = nodes[0]["name"].as_str().context("a node")?.to_owned();
        let memory = management(Method::GET, &["nodes", &node, "memory"], None).await;
        Ok(BrokerMemory {
            queues,
            node: memory["memory"]["total"]["rss"].as_f64().context("rss")?,
        })
    }

    /// Describes the hardware, the server versions and the commit, for the header of the results.
    pub(crate) async fn describe(&self, postgres_version: &str) -> Value {
        let overview = management(Method::GET, &["overview"], None).await;
        let kernel = fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
        let commit = Command::new("git")
            .args(["describe", "--always", "--dirty"])
            .output()
            .map(|output| String::from_utf8_lossy(&output.stdout).trim().to_owned())
            .unwrap_or_default();

        serde_json::json!({
            "cpu": proc_field("/proc/cpuinfo", "model name").unwrap_or_default(),
            "cores": std::thread::available_parallelism().map_or(0, usize::from),
            "memory": proc_field("/proc/meminfo", "MemTotal").unwrap_or_default(),
            "kernel": kernel.trim(),
            "rabbitmq": overview["rabbitmq_version"],
            "erlang": overview["erlang_version"],
            "postgresql": postgres_version,
            "redis": redis_version(),
            "commit": commit,
        })
    }
}

/// Returns the largest resident memory that a running process has had.
pub(crate) fn peak_memory_mb(id: u32) -> Option<f64> {
    let peak = proc_field(&format!("/proc/{id}/status"), "VmHWM")?;
    let kibibytes: f64 = peak.strip_suffix(" kB")?.parse().ok()?;

    Some(kibibytes * 1024.0 / 1e6)
}

/// Returns a value from a file of `name: value` lines.
fn proc_field(path: &str, name: &str) -> Option<String> {
    let text = fs::read_to_string(path).ok()?;
    let (_, value) = text.lines().find(|line| line.starts_with(name))?.split_once(':')?;

    Some(value.trim().to_owned())
}

/// Returns the version of Redis, if it is installed.
fn redis_version() -> Option<String> {
    let output = Command::new("redis-server").arg("--version").output().ok()?;
    String::from_utf8_lossy(&output.stdout)
        .split(' ')
        .find_map(|word| word.strip_prefix("v="))
        .map(str::to_owned)
}

/// Returns all processes of the machine.
fn all_processes() -> Result<impl Iterator<Item = (u32, Stat)>> {
    let ids = fs::read_dir("/proc")?
        .flatten()
        .filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    Ok(ids.filter_map(|id| Some((id, Stat::read(id)?))))
}

struct Stat {
    parent: u32,
    cpu_s: f64,
    exited_children_cpu_s: f64,
}

impl Stat {
    // Positions in `/proc/<id>/stat`, counted from the field after the process name. See proc(5).
    const PPID: usize = 1;
    const UTIME: usize = 11;
    const STIME: usize = 12;
    const CUTIME: usize = 13;
    const CSTIME: usize = 14;

    /// Returns `None` if the process has exited.
    fn read(id: u32) -> Option<Self> {
        let text = fs::read_to_string(format!("/proc/{id}/stat")).ok()?;
        // The name in parentheses may contain spaces.
        let fields: Vec<&str> = text.rsplit_once(')')?.1.split_whitespace().collect();
        let seconds = |index: usize| {
            fields
                .get(index)?
                .parse::<f64>()
                .ok()
                .map(|ticks| ticks / TICKS_PER_SECOND)
        };

        Some(Self {
            parent: fields.get(Self::PPID)?.parse().ok()?,
            cpu_s: seconds(Self::UTIME)? + seconds(Self::STIME)?,
            exited_children_cpu_s: seconds(Self::CUTIME)? + seconds(Self::CSTIME)?,
        })
    }
}

fn read_pid(path: &Path) -> Result<u32> {
    let text = fs::read_to_string(path).with_context(|| format!("{} cannot be read", path.display()))?;
    text.lines()
        .next()
        .and_then(|line| line.trim().parse().ok())
        .with_context(|| format!("{} contains no process ID", path.display()))
}
