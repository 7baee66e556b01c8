//! Detects the program that has started this process, so that `overdue doctor` can name the command for a restart.

use std::path::Path;
use std::{env, fs, process};

use store::monitoring::Supervisor;

/// Additions of `overdue setup` to the unit. The name sorts before `override.conf`, so that `systemctl edit` wins.
pub const DROP_IN: &str = "/etc/systemd/system/overdue@.service.d/10-setup.conf";

/// Path of the program in the image of `deploy/docker`.
const IMAGE_PROGRAM: &str = "/overdue";

pub(crate) fn detect() -> Supervisor {
    if env::current_exe().is_ok_and(|program| program == Path::new(IMAGE_PROGRAM)) {
        return match env::var_os("KUBERNETES_SERVICE_HOST") {
            Some(_) => Supervisor::Kubernetes,
            None => Supervisor::Container,
        };
    }

    let groups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    let is_main_process = env::var("SYSTEMD_EXEC_PID").is_ok_and(|pid| pid == process::id().to_string());

    match system_unit(&groups) {
        Some(unit) if unit.starts_with("overdue@") && Path::new(DROP_IN).exists() => Supervisor::Setup,
        Some(unit) if unit.starts_with("overdue@") => Supervisor::Systemd("overdue.target".to_owned()),
        // A process that cron or a login has started is in their unit, whose restart would not help.
        Some(unit) if is_main_process => Supervisor::Systemd(unit.to_owned()),
        _ => Supervisor::Unknown,
    }
}

/// Returns the system service that a list of control groups names.
fn system_unit(groups: &str) -> Option<&str> {
    groups
        .lines()
        .filter(|line| line.contains("/system.slice/"))
        .filter_map(|line| line.rsplit('/').next())
        .find(|unit| unit.ends_with(".service"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_system_services_have_a_unit() {
        let role = "0::/system.slice/system-overdue.slice/overdue@worker.service\n";

        assert_eq!(system_unit(role), Some("overdue@worker.service"));
        assert_eq!(system_unit("0::/system.slice/docker-1f.scope\n"), None);
        assert_eq!(system_unit("0::/user.slice/user@1000.service/shop.service\n"), None);
    }
}
