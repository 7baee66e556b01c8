//! Compares the shop files that the running processes have loaded.

use std::collections::{BTreeMap, BTreeSet};

use store::monitoring::{ProcessRow, Startup, Supervisor};
use support::finding::{Code, Diagnosis, Finding};
use support::text::escape;

use super::heartbeats::name;

/// Roles whose work depends on the shop file.
const ROLES: [&str; 4] = ["worker", "sweep", "api", "console"];

/// Running processes by the fingerprint of their file.
type Versions<'a> = BTreeMap<&'a str, Vec<(&'a ProcessRow, &'a Supervisor)>>;

/// Compares the files of the processes with each other and with `current`, the fingerprint of the caller's file, and
/// adds the result to the report.
pub(crate) fn compare_shop_files(processes: &[ProcessRow], current: Option<&str>, report: &mut Diagnosis) {
    let uses_file = |process: &&ProcessRow| ROLES.iter().any(|role| process.serves(role));
    let mut versions = Versions::new();
    let mut unreported = Vec::new();

    for process in processes.iter().filter(uses_file) {
        match &process.heartbeat.startup {
            Some(Startup {
                shop_file: Some(file),
                supervisor,
            }) => {
                versions.entry(file.as_str()).or_default().push((process, supervisor));
            }
            Some(_) => {}
            None => unreported.push(process),
        }
    }

    if current.is_none() && versions.is_empty() {
        return;
    }
    if current.is_none() {
        report.add_unverified([Finding::new(
            Code::CheckSkipped,
            "edits of the shop file",
            "this process has no shop file",
            "set OVERDUE_SHOP_FILE",
        )]);
    }
    report.add_unverified(unreported.iter().map(|process| {
        let object = escape(&format!("shop file of {}", name(process)));
        Finding::new(
            Code::CheckSkipped,
            object,
            "its version does not report it",
            "upgrade it",
        )
    }));

    let has_current = current.is_some_and(|current| versions.remove(current).is_some());
    match (current, versions.len()) {
        (Some(_), 1..) => report.findings.push(difference("differs from", &versions)),
        (None, 2..) => report.findings.push(difference("has several versions:", &versions)),
        _ if has_current && unreported.is_empty() => {
            report
                .verified
                .push("the running processes have loaded this shop file".to_owned());
        }
        _ => {}
    }
}

fn difference(introduction: &str, versions: &Versions<'_>) -> Finding {
    let mut descriptions = Vec::new();
    let mut fixes = BTreeSet::new();

    for processes in versions.values() {
        let names: Vec<_> = processes.iter().map(|(process, _)| name(process)).collect();
        descriptions.push(format!("the version loaded by {}", names.join(", ")));
        fixes.extend(
            processes
                .iter()
                .map(|(process, supervisor)| fix(&process.heartbeat.host, supervisor)),
        );
    }

    let problem = format!("{introduction} {}", descriptions.join(", and "));
    let advice = format!(
        "a process reads the file only at its start; give all of them the same file, then {}",
        Vec::from_iter(fixes).join("; ")
    );
    Finding::new(Code::ShopFileDiffers, "shop file", escape(&problem), escape(&advice))
}

fn fix(host: &str, supervisor: &Supervisor) -> String {
    match supervisor {
        Supervisor::Setup => format!("run `overdue setup` on {host}"),
        Supervisor::Systemd(unit) => format!("run `systemctl restart {unit}` on {host}"),
        Supervisor::Container => {
            "restart the containers, with Compose by `./secrets && docker compose restart worker sweep api console`"
                .to_owned()
        }
        Supervisor::Kubernetes => {
            "run `helm upgrade` with `--set-file shopFile=FILE`, or without Helm `kubectl rollout restart`".to_owned()
        }
        Supervisor::Unknown => format!("stop Overdue on {host} and start it again"),
    }
}

#[cfg(test)]
mod tests {
    use store::monitoring::SILENT_AFTER;

    use super::*;
    use crate::processes::heartbeats::tests::process;

    fn with_file(pid: u32, role: &str, file: &str) -> ProcessRow {
        let mut process = process(pid, &[role]);
        process.heartbeat.startup = Some(Startup {
            shop_file: Some(file.to_owned()),
            supervisor: Supervisor::Setup,
        });
        process
    }

    fn compare(processes: &[ProcessRow], current: Option<&str>) -> Diagnosis {
        let mut report = Diagnosis::default();
        compare_shop_files(processes, current, &mut report);
        report
    }

    #[test]
    fn only_running_processes_that_use_another_file_are_named() {
        let mut stopped = with_file(4, "worker", "old");
        stopped.silent_for = 2 * SILENT_AFTER;
        let processes = [
            with_file(1, "worker", "old"),
            with_file(2, "sweep", "new"),
            with_file(3, "relay", "old"),
            stopped,
        ];

        let report = compare(&processes, Some("new"));
        assert_eq!(
            report.findings[0].problem,
            "differs from the version loaded by process 1 on a"
        );
        assert!(report.findings[0].advice.ends_with("run `overdue setup` on a"));
        assert!(report.verified.is_empty());

        assert_eq!(compare(&processes[1..], Some("new")).verified.len(), 1);
    }

    #[test]
    fn without_a_file_the_processes_are_compared_with_each_other() {
        let processes = [with_file(1, "worker", "old"), with_file(2, "sweep", "new")];
        assert_eq!(compare(&processes, None).findings.len(), 1);

        let report = compare(&processes[1..], None);
        assert!(report.findings.is_empty() && report.verified.is_empty());
        assert_eq!(report.unchecked.len(), 1);
    }

    #[test]
    fn a_process_of_an_earlier_release_is_not_verified() {
        let processes = [process(1, &["worker"]), with_file(2, "sweep", "new")];

        let report = compare(&processes, Some("new"));
        assert!(report.findings.is_empty() && report.verified.is_empty());
        assert_eq!(report.not_verified[0].object, "shop file of process 1 on a");

        assert!(compare(&processes[..1], None).unchecked.is_empty());
    }
}
