//! Findings about processes, from their heartbeats.

use std::collections::BTreeSet;
use std::time::Duration;

use support::finding::Finding;

use crate::ProcessRow;

/// Returns a finding for each needed role without a running process, for each silent process (one whose heartbeats have
/// stopped) that was not replaced, for each process that drops log lines, and for different versions. The sweep is not
/// among the roles, because [`crate::has_sweep_leader()`] checks it by its lock.
#[must_use]
pub fn process_findings(processes: &[ProcessRow], needs_webhooks: bool) -> Vec<Finding> {
    let needed: &[&str] = if needs_webhooks {
        &["relay", "worker", "webhooks"]
    } else {
        &["relay", "worker"]
    };
    let mut findings = Vec::new();
    let alive: Vec<&ProcessRow> = processes.iter().filter(|process| !process.is_silent()).collect();
    if alive.is_empty() {
        let advice = "start `overdue run`; without a process no order is closed";
        findings.push(Finding::new("processes", "none is running", advice));
    }
    // If no process runs, the finding above stands for all roles.
    let is_served = |role: &str| processes.iter().any(|process| process.serves(role));
    for role in needed.iter().filter(|role| !alive.is_empty() && !is_served(role)) {
        let advice = format!("start one: `overdue run --only {role}`");
        findings.push(Finding::new(format!("role {role}"), "no process runs it", advice));
    }
    let versions: BTreeSet<&str> = alive.iter().map(|process| process.heartbeat.version.as_str()).collect();
    if versions.len() > 1 {
        let versions: Vec<&str> = versions.into_iter().collect();
        let advice = "finish the upgrade or undo it: restart the processes of the other version";
        let problem = format!("run in different versions: {}", versions.join(", "));
        findings.push(Finding::new("processes", problem, advice));
    }
    for process in &alive {
        let Some(lines @ 1..) = process.heartbeat.counters.get("log_lines_dropped") else {
            continue;
        };
        let problem =
            format!("has dropped {lines} lines of its log, because its standard error is not read fast enough");
        let advice =
            "check that the program that collects the logs runs and reaches its server, then restart the process";
        findings.push(Finding::new(name(process), problem, advice));
    }
    for process in processes
        .iter()
        .filter(|process| process.is_silent() && !is_replaced(process, &alive))
    {
        let (roles, silent) = (process.heartbeat.roles.join(", "), rough(process.silent_for));
        let problem = format!("has sent no heartbeat for {silent} ({roles})");
        let advice = "check that it runs and reaches the database; this finding ends an hour after its last heartbeat";
        findings.push(Finding::new(name(process), problem, advice));
    }
    findings
}

/// Returns true if a process that was started later on the same machine has the same roles.
fn is_replaced(gone: &ProcessRow, alive: &[&ProcessRow]) -> bool {
    alive.iter().any(|process| {
        let same = process.heartbeat.host == gone.heartbeat.host && process.heartbeat.roles == gone.heartbeat.roles;
        same && process.heartbeat.started_at > gone.heartbeat.started_at
    })
}

fn name(process: &ProcessRow) -> String {
    format!("process {} on {}", process.heartbeat.pid, process.heartbeat.host)
}

fn rough(duration: Duration) -> String {
    match duration.as_secs() {
        seconds @ ..120 => format!("{seconds} s"),
        seconds => format!("{} min", seconds / 60),
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use std::collections::BTreeMap;

    use time::OffsetDateTime;

    use super::*;
    use crate::{Heartbeat, Lateness};

    pub(crate) fn process(pid: u32, roles: &[&str], version: &str, silent_s: u64) -> ProcessRow {
        let now = OffsetDateTime::UNIX_EPOCH + Duration::from_secs(1_000_000);
        let heartbeat = Heartbeat {
            id: format!("{pid}"),
            host: "a".to_owned(),
            pid,
            version: version.to_owned(),
            roles: roles.iter().map(|role| (*role).to_owned()).collect(),
            started_at: now + Duration::from_secs(pid.into()),
            is_first: false,
            follows_mode: false,
            sweep_leader: false,
            held_orders: 0,
            counters: BTreeMap::new(),
            circuits: Vec::new(),
            lateness: Lateness::default(),
            paid: 0,
            fired: 0,
            rescued: 0,
        };
        ProcessRow {
            heartbeat,
            seen_at: now,
            silent_for: Duration::from_secs(silent_s),
            up_for: Duration::from_secs(9),
        }
    }

    fn problems(processes: &[ProcessRow], needs_webhooks: bool) -> Vec<String> {
        let findings = process_findings(processes, needs_webhooks).into_iter();
        findings
            .map(|finding| format!("{}: {}", finding.object, finding.problem))
            .collect()
    }

    const ALL: [&str; 3] = ["relay", "worker", "sweep"];

    #[test]
    fn one_version_with_every_role_has_no_finding() {
        assert_eq!(problems(&[process(1, &ALL, "1", 14)], false), [""; 0]);
        assert_eq!(
            problems(
                &[process(1, &["relay"], "1", 0), process(2, &["worker"], "1", 0)],
                false
            ),
            [""; 0]
        );
    }

    #[test]
    fn missing_roles_different_versions_and_silent_processes_are_findings() {
        assert_eq!(problems(&[], true), ["processes: none is running"]);
        assert_eq!(
            problems(&[process(1, &["worker"], "1", 0)], false),
            ["role relay: no process runs it"]
        );
        assert_eq!(
            problems(&[process(1, &ALL, "1", 0)], true),
            ["role webhooks: no process runs it"]
        );
        let two = [process(1, &ALL, "1", 0), process(2, &ALL, "2", 0)];
        assert_eq!(problems(&two, false), ["processes: run in different versions: 1, 2"]);
        let silent = [process(1, &ALL, "1", 0), process(2, &["relay"], "1", 200)];
        assert_eq!(
            problems(&silent, false),
            ["process 2 on a: has sent no heartbeat for 3 min (relay)"]
        );
        let dead = [process(1, &ALL, "1", 16)];
        assert_eq!(
            problems(&dead, false),
            [
                "processes: none is running",
                "process 1 on a: has sent no heartbeat for 16 s (relay, worker, sweep)"
            ]
        );
    }

    #[test]
    fn a_restarted_process_is_not_missed() {
        assert_eq!(
            problems(&[process(1, &ALL, "1", 60), process(2, &ALL, "1", 0)], false),
            [""; 0]
        );
    }
}
