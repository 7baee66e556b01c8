//! Checks of the systemd units and of their sandbox.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use tests::{World, read, repository};

use crate::tools::{run_checked, tool};

const UNIT: &str = "deploy/systemd/overdue@.service";

/// Maximum exposure score from `systemd-analyze security`, in tenths: 1.5 of 10.
const EXPOSURE_MAX: &str = "--threshold=15";

/// Verifies the units with `systemd-analyze`, and checks their commands and exposure score.
pub(crate) async fn units() -> String {
    let folder = std::env::temp_dir().join(format!("overdue-units-{}", std::process::id()));
    std::fs::create_dir_all(&folder).expect("a folder");
    let program = tests::binary();
    let unit = read(UNIT).replace("/usr/bin/overdue", &format!("'{}'", program.display()));

    let mut units: Vec<PathBuf> = Vec::new();
    for role in ["relay", "worker", "sweep", "webhooks", "api", "console"] {
        let path = folder.join(format!("overdue@{role}.service"));
        std::fs::write(&path, &unit).expect("a unit");
        units.push(path);

        let arguments = unit
            .lines()
            .find_map(|line| line.strip_prefix("ExecStart="))
            .expect("a command")
            .replace("%i", role);
        run_checked(tool("bash").args(["-c", &format!("{arguments} --help")])).await;
    }

    let target = folder.join("overdue.target");
    std::fs::write(&target, read("deploy/systemd/overdue.target")).expect("a unit");
    units.push(target);

    let output = tool("systemd-analyze")
        .args(["verify", "--man=no"])
        .args(&units)
        .output()
        .await
        .expect("the process runs");
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{stderr}");

    // Ignore warnings about the host's units.
    let warnings: Vec<&str> = stderr.lines().filter(|line| line.contains("overdue")).collect();
    assert_eq!(warnings, Vec::<&str>::new());

    let security = ["security", "--offline=true", EXPOSURE_MAX];
    let report = run_checked(tool("systemd-analyze").args(security).arg(&units[0])).await;
    std::fs::remove_dir_all(folder).expect("the folder");

    let exposure = report
        .lines()
        .find_map(|line| line.split("overdue@relay.service: ").nth(1))
        .expect("a level");
    let exposure = exposure.split(' ').next().unwrap_or_default();
    format!("{} units verified; exposure {exposure} of 10", units.len())
}

/// Runs a worker as the unit does, and compares the system calls that it makes with those that the unit allows.
pub(crate) async fn sandbox() -> String {
    let world = World::new().await;
    world.add_stock("tea", 5).await;

    let folder = std::env::temp_dir().join(format!("overdue-sandbox-{}", world.vhost));
    std::fs::create_dir_all(&folder).expect("a folder");
    std::fs::write(folder.join("database-url"), &world.database_url).expect("a credential");
    std::fs::write(folder.join("amqp-url"), &world.amqp_url).expect("a credential");

    let summary_file = folder.join("calls");
    let mut command = tool("strace");
    command
        .env_clear()
        .args(["--follow-forks", "--summary-only", "--output"])
        .arg(&summary_file);
    command
        .arg(repository("target/dist/overdue"))
        .args(["run", "--only", "relay,worker,sweep"]);
    for line in read(UNIT).lines().filter_map(|line| line.strip_prefix("Environment=")) {
        let (name, value) = line.split_once('=').expect("a variable");
        command.env(name, value.replace("%d", folder.to_str().expect("a path")));
    }

    let mut role = world.start_command(command);
    role.wait_for_log("running").await;
    let order = world.create_order("tea", Duration::from_secs(1)).await;
    world.wait_for_status(&order.id, "closed").await;

    let log = role.log_text();
    let pid = log
        .split("pid=")
        .nth(1)
        .and_then(|rest| rest.split_whitespace().next())
        .expect("its ID")
        .to_owned();
    run_checked(tool("kill").args(["-TERM", &pid])).await;
    assert!(role.wait_for_exit().await.success(), "{}", role.log_text());

    // strace's table has two header lines, the name in the last column, and a rule and a total at the end.
    let summary = std::fs::read_to_string(&summary_file).expect("strace's summary");
    let used: BTreeSet<&str> = summary
        .lines()
        .skip(2)
        .filter_map(|line| line.split_whitespace().last())
        .filter(|name| *name != "total" && !name.starts_with('-'))
        .collect();
    assert!(used.contains("epoll_wait") && used.len() > 20, "{used:?}");

    let mut allowed = syscalls_in_group("@system-service").await;
    for forbidden in ["@privileged", "@resources"] {
        assert!(read(UNIT).contains(forbidden), "the unit");
        allowed = &allowed - &syscalls_in_group(forbidden).await;
    }

    let denied: Vec<&&str> = used.iter().filter(|name| !allowed.contains(**name)).collect();
    assert!(denied.is_empty(), "the unit forbids {denied:?}");

    std::fs::remove_dir_all(folder).expect("the folder");
    world.close().await;
    format!("all {} system calls of the roles are allowed", used.len())
}

/// Returns the system calls of a systemd filter group, including nested groups.
async fn syscalls_in_group(name: &str) -> BTreeSet<String> {
    let mut calls = BTreeSet::new();
    let mut groups = vec![name.to_owned()];

    while let Some(group) = groups.pop() {
        let listed = run_checked(tool("systemd-analyze").args(["syscall-filter", &group])).await;
        for name in listed
            .lines()
            .map(str::trim)
            .skip(1)
            .filter(|line| !line.is_empty() && !line.starts_with('#'))
        {
            if name.starts_with('@') {
                groups.push(name.to_owned());
            } else {
                calls.insert(name.to_owned());
            }
        }
    }

    calls
}
