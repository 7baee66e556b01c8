//! Findings about processes, from their heartbeats.

use std::collections::BTreeSet;
use std::time::Duration;

use periodic::LoopName;
use store::monitoring::{DelayedLoop, LOOP_DELAY_MAX, ProcessRow};
use support::finding::{Code, Component, Finding};
use support::plural::counted;

/// Whether a deployment needs a process with the role `webhooks`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WebhooksRole {
    /// Its absence is a finding.
    Required,
    /// Its absence is not reported.
    Optional,
}

/// Returns a finding for each needed role without a running process, for each silent process (one whose heartbeats have
/// stopped) that was not replaced, for each process that drops log lines, for each stopped loop, and for different
/// versions. The sweep is not among the roles, because [`store::orders::sweep_lock::has_sweep_leader()`] checks it by
/// its lock.
#[must_use]
pub fn process_findings(processes: &[ProcessRow], webhooks: WebhooksRole) -> Vec<Finding> {
    let alive: Vec<&ProcessRow> = processes.iter().filter(|process| !process.is_silent()).collect();

    let mut findings = missing_roles(&alive, webhooks);
    findings.extend(mixed_versions(&alive));
    findings.extend(alive.iter().copied().filter_map(dropped_log_lines));
    findings.extend(alive.iter().copied().flat_map(stopped_loops));

    for process in processes {
        if process.is_silent() && !is_replaced(process, &alive) {
            findings.push(missing_heartbeat(process));
        }
    }

    findings
}

/// Returns a finding for each running process whose loops cannot be checked.
#[must_use]
pub(crate) fn unchecked_loops(processes: &[ProcessRow]) -> Vec<Finding> {
    processes
        .iter()
        .filter(|process| !process.is_silent() && process.heartbeat.delayed_loops.is_none())
        .map(|process| format!("loops of {}", name(process)))
        .map(|loops| {
            Finding::new(
                Code::CheckSkipped,
                loops,
                "its version does not report them",
                "upgrade it",
            )
        })
        .collect()
}

fn missing_roles(alive: &[&ProcessRow], webhooks: WebhooksRole) -> Vec<Finding> {
    if alive.is_empty() {
        let advice = "start `overdue run`; without a process no order is closed";
        return vec![Finding::new(Code::NoProcess, "processes", "none is running", advice)];
    }

    let mut needed = vec![("relay", Component::Relay), ("worker", Component::Worker)];
    if webhooks == WebhooksRole::Required {
        needed.push(("webhooks", Component::Webhooks));
    }

    needed
        .into_iter()
        .filter(|(role, _)| !alive.iter().any(|process| process.serves(role)))
        .map(|(role, component)| {
            let advice = format!("start one: `overdue run --only {role}`");
            Finding::new(Code::RoleMissing, format!("role {role}"), "no process runs it", advice).at(component)
        })
        .collect()
}

fn mixed_versions(alive: &[&ProcessRow]) -> Option<Finding> {
    let versions: BTreeSet<&str> = alive.iter().map(|process| process.heartbeat.version.as_str()).collect();
    if versions.len() <= 1 {
        return None;
    }

    let problem = format!("run in different versions: {}", Vec::from_iter(versions).join(", "));
    let advice = "finish the upgrade or undo it: restart the processes of the other version";
    Some(Finding::new(Code::VersionsMixed, "processes", problem, advice))
}

fn dropped_log_lines(process: &ProcessRow) -> Option<Finding> {
    let lines = *process.heartbeat.counters.get("log_lines_dropped")?;
    if lines == 0 {
        return None;
    }

    let problem = format!(
        "has dropped {} of its log, because its standard error is not read fast enough",
        counted(lines, "line")
    );
    let advice = "check that the program that collects the logs runs and reaches its server, then restart the process";
    Some(Finding::new(Code::LogLinesDropped, name(process), problem, advice))
}

fn stopped_loops(process: &ProcessRow) -> impl Iterator<Item = Finding> {
    let loops = process.heartbeat.delayed_loops.iter().flatten();
    loops
        .filter(|delayed| delayed.delay_s > LOOP_DELAY_MAX.as_secs())
        .map(|stopped| stopped_loop(process, stopped))
}

fn stopped_loop(process: &ProcessRow, stopped: &DelayedLoop) -> Finding {
    let delay = format_duration(Duration::from_secs(stopped.delay_s));
    let (problem, fix) = match &stopped.error {
        Some(error) => (
            format!("has been failing for {delay}: {error}"),
            "fix the cause, and the loop continues by itself",
        ),
        None => (
            format!("has made no progress for {delay}"),
            "check the servers that it uses, then restart the process",
        ),
    };

    let object = format!("loop {} of {}", stopped.name, name(process));
    Finding::new(Code::LoopStopped, object, problem, fix).at(loop_component(&stopped.name))
}

/// Returns the part whose outage stops a loop. Most loops read orders.
fn loop_component(name: &str) -> Component {
    use LoopName as L;

    match LoopName::ALL.iter().find(|known| <&str>::from(*known) == name) {
        Some(L::RelayTimeouts | L::RelayEvents | L::RelayRejectedEvents | L::BlockedQueues | L::Samples) => {
            Component::Relay
        }
        Some(L::Heartbeat | L::MinuteTotals | L::Mode | L::Accounts | L::LatePaymentRule | L::Tidy | L::Prune)
        | Some(L::ExpiredParked | L::StockRepairs | L::StoppedEndpoints | L::StoredResponses)
        | None => Component::Other,
        Some(_) => Component::Worker,
    }
}

fn missing_heartbeat(process: &ProcessRow) -> Finding {
    let roles = process.heartbeat.roles.join(", ");
    let silent_for = format_duration(process.silent_for);

    let problem = format!("has sent no heartbeat for {silent_for} ({roles})");
    let advice = "check that it runs and reaches the database; this finding ends an hour after its last heartbeat";
    Finding::new(Code::HeartbeatMissing, name(process), problem, advice)
}

/// Returns true if a process that was started later on the same machine has the same roles.
fn is_replaced(silent: &ProcessRow, alive: &[&ProcessRow]) -> bool {
    alive.iter().any(|process| {
        let is_equivalent =
            process.heartbeat.host == silent.heartbeat.host && process.heartbeat.roles == silent.heartbeat.roles;
        is_equivalent && process.heartbeat.started_at > silent.heartbeat.started_at
    })
}

pub(super) fn name(process: &ProcessRow) -> String {
    format!("process {} on {}", process.heartbeat.pid, process.heartbeat.host)
}

fn format_duration(duration: Duration) -> String {
    match duration.as_secs() {
        seconds @ ..120 => format!("{seconds} s"),
        seconds => format!("{} min", seconds / 60),
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use std::collections::BTreeMap;

    use store::monitoring::{Heartbeat, Lateness};
    use time::OffsetDateTime;

    use super::*;

    /// Returns a running process of version 1. Processes with a higher PID have started later.
    pub(crate) fn process(pid: u32, roles: &[&str]) -> ProcessRow {
        let now = OffsetDateTime::UNIX_EPOCH + Duration::from_secs(1_000_000);
        let heartbeat = Heartbeat {
            id: format!("{pid}"),
            host: "a".to_owned(),
            pid,
            version: "1".to_owned(),
            roles: roles.iter().map(|role| (*role).to_owned()).collect(),
            started_at: now + Duration::from_secs(pid.into()),
            is_first: false,
            follows_mode: false,
            delayed_loops: Some(Vec::new()),
            startup: None,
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
            silent_for: Duration::ZERO,
            up_for: Duration::from_secs(9),
        }
    }

    fn silent_for(seconds: u64, mut process: ProcessRow) -> ProcessRow {
        process.silent_for = Duration::from_secs(seconds);
        process
    }

    fn problems(processes: &[ProcessRow], webhooks: WebhooksRole) -> Vec<String> {
        process_findings(processes, webhooks)
            .into_iter()
            .map(|finding| format!("{}: {}", finding.object, finding.problem))
            .collect()
    }

    const ROLES: &[&str] = &["relay", "worker", "sweep"];
    const NO_PROBLEMS: [&str; 0] = [];

    #[test]
    fn one_version_with_every_role_has_no_finding() {
        let single = [silent_for(14, process(1, ROLES))];
        assert_eq!(problems(&single, WebhooksRole::Optional), NO_PROBLEMS);

        let split = [process(1, &["relay"]), process(2, &["worker"])];
        assert_eq!(problems(&split, WebhooksRole::Optional), NO_PROBLEMS);
    }

    #[test]
    fn missing_roles_are_reported() {
        assert_eq!(problems(&[], WebhooksRole::Required), ["processes: none is running"]);

        let only_worker = [process(1, &["worker"])];
        assert_eq!(
            problems(&only_worker, WebhooksRole::Optional),
            ["role relay: no process runs it"]
        );

        let no_webhooks = [process(1, ROLES)];
        assert_eq!(
            problems(&no_webhooks, WebhooksRole::Required),
            ["role webhooks: no process runs it"]
        );
    }

    #[test]
    fn mixed_versions_are_reported() {
        let mut upgraded = process(2, ROLES);
        upgraded.heartbeat.version = "2".to_owned();

        assert_eq!(
            problems(&[process(1, ROLES), upgraded], WebhooksRole::Optional),
            ["processes: run in different versions: 1, 2"]
        );
    }

    #[test]
    fn only_loops_with_a_long_delay_are_reported() {
        let mut delayed = process(1, ROLES);
        delayed.heartbeat.delayed_loops = Some(vec![
            DelayedLoop::new("tidy", LOOP_DELAY_MAX, Some("down")),
            DelayedLoop::new("refunds", Duration::from_mins(6), Some("down\0")),
            DelayedLoop::new("sweep", Duration::from_mins(7), None),
        ]);

        assert_eq!(
            problems(&[delayed.clone()], WebhooksRole::Optional),
            [
                "loop refunds of process 1 on a: has been failing for 6 min: down",
                "loop sweep of process 1 on a: has made no progress for 7 min"
            ]
        );

        let restarted = [silent_for(60, delayed), process(2, ROLES)];
        assert_eq!(problems(&restarted, WebhooksRole::Optional), NO_PROBLEMS);
    }

    #[test]
    fn a_process_that_does_not_report_its_loops_is_unchecked() {
        let mut older = process(1, ROLES);
        older.heartbeat.delayed_loops = None;
        let processes = [older.clone(), silent_for(60, older), process(2, ROLES)];

        assert_eq!(problems(&processes, WebhooksRole::Optional), NO_PROBLEMS);
        let objects: Vec<String> = unchecked_loops(&processes)
            .into_iter()
            .map(|point| point.object)
            .collect();
        assert_eq!(objects, ["loops of process 1 on a"]);
    }

    #[test]
    fn a_silent_process_is_reported() {
        let processes = [process(1, ROLES), silent_for(200, process(2, &["relay"]))];

        assert_eq!(
            problems(&processes, WebhooksRole::Optional),
            ["process 2 on a: has sent no heartbeat for 3 min (relay)"]
        );
    }

    #[test]
    fn a_silent_process_does_not_count_as_running() {
        let processes = [silent_for(16, process(1, ROLES))];

        assert_eq!(
            problems(&processes, WebhooksRole::Optional),
            [
                "processes: none is running",
                "process 1 on a: has sent no heartbeat for 16 s (relay, worker, sweep)"
            ]
        );
    }

    #[test]
    fn a_restarted_process_is_not_reported() {
        let processes = [silent_for(60, process(1, ROLES)), process(2, ROLES)];

        assert_eq!(problems(&processes, WebhooksRole::Optional), NO_PROBLEMS);
    }
}
