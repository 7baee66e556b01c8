//! The units, and whether the program can live in their sandbox.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use tests::{Process, World, read, repository};

use crate::tools::{succeeds, tool};

const UNIT: &str = "deploy/systemd/overdue@.service";

/// The most that a unit may be exposed, in tenths of what `systemd-analyze security` counts to ten.
const EXPOSURE_MAX: &str = "--threshold=15";

/// What systemd says of them.
pub(crate) async fn units() -> String {
    let folder = std::env::temp_dir().join(format!("overdue-units-{}", std::process::id()));
    std::fs::create_dir_all(&folder).expect("a folder");
    let program = tests::binary();
    let unit = read(UNIT).replace("/usr/bin/overdue", &format!("'{}'", program.display()));
    let mut units: Vec<PathBuf> = Vec::new();
    for role in ["relay", "worker", "sweep", "webhooks", "api", "console"] {
        units.push(folder.join(format!("overdue@{role}.service")));
        std::fs::write(units.last().expect("a path"), &unit).expect("a unit");
        let arguments = unit
            .lines()
            .find_map(|line| line.strip_prefix("ExecStart="))
            .expect("a command")
            .replace("%i", role);
        succeeds(tool("bash").args(["-c", &format!("{arguments} --help")])).await;
    }
    units.push(folder.join("overdue.target"));
    std::fs::write(units.last().expect("a path"), read("deploy/systemd/overdue.target")).expect("a unit");
    let said = tool("systemd-analyze")
        .args(["verify", "--man=no"])
        .args(&units)
        .output()
        .await
        .expect("it runs");
    let said = String::from_utf8_lossy(&said.stderr).into_owned();
    // Those of this machine are none of ours.
    let ours: Vec<&str> = said.lines().filter(|line| line.contains("overdue")).collect();
    assert_eq!(ours, Vec::<&str>::new());
    let security = ["security", "--offline=true", EXPOSURE_MAX];
    let report = succeeds(tool("systemd-analyze").args(security).arg(&units[0])).await;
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
    world.stock("tea", 5).await;
    let folder = std::env::temp_dir().join(format!("overdue-sandbox-{}", world.vhost));
    std::fs::create_dir_all(&folder).expect("a folder");
    std::fs::write(folder.join("database-url"), &world.database_url).expect("a credential");
    std::fs::write(folder.join("amqp-url"), &world.amqp_url).expect("a credential");
    let calls = folder.join("calls");
    let mut command = tool("strace");
    command
        .env_clear()
        .args(["--follow-forks", "--summary-only", "--output"])
        .arg(&calls);
    command
        .arg(repository("target/dist/overdue"))
        .args(["run", "--only", "relay,worker,sweep"]);
    for line in read(UNIT).lines().filter_map(|line| line.strip_prefix("Environment=")) {
        let (name, value) = line.split_once('=').expect("a variable");
        command.env(name, value.replace("%d", folder.to_str().expect("a path")));
    }
    let mut role = world.start_command(command);
    role.says("running").await;
    let order = world.order("tea", Duration::from_secs(1)).await;
    world.becomes(&order.id, "closed").await;
    let log = role.log_text();
    let process = log
        .split("pid=")
        .nth(1)
        .and_then(|rest| rest.split_whitespace().next())
        .expect("its ID")
        .to_owned();
    succeeds(tool("kill").args(["-TERM", &process])).await;
    assert!(Process::ended(&mut role).await.success(), "{}", role.log_text());
    let made = std::fs::read_to_string(&calls).expect("the calls");
    let made: BTreeSet<&str> = made
        .lines()
        .skip(2)
        .filter_map(|line| line.split_whitespace().last())
        .collect();
    let made: BTreeSet<&str> = made
        .into_iter()
        .filter(|name| *name != "total" && !name.starts_with('-'))
        .collect();
    assert!(made.contains("epoll_wait") && made.len() > 20, "{made:?}");

    let mut allowed = group("@system-service").await;
    for forbidden in ["@privileged", "@resources"] {
        assert!(read(UNIT).contains(forbidden), "the unit");
        allowed = &allowed - &group(forbidden).await;
    }
    let refused: Vec<&&str> = made.iter().filter(|name| !allowed.contains(**name)).collect();
    assert!(refused.is_empty(), "the unit forbids {refused:?}");
    std::fs::remove_dir_all(folder).expect("the folder");
    world.close().await;
    format!("all {} system calls of the roles are allowed", made.len())
}

/// The system calls of a group, with those of the groups in it.
async fn group(name: &str) -> BTreeSet<String> {
    let (mut calls, mut groups) = (BTreeSet::new(), vec![name.to_owned()]);
    while let Some(group) = groups.pop() {
        let listed = succeeds(tool("systemd-analyze").args(["syscall-filter", &group])).await;
        for name in listed
            .lines()
            .map(str::trim)
            .skip(1)
            .filter(|line| !line.is_empty() && !line.starts_with('#'))
        {
            if name.starts_with('@') {
                groups.push(name.to_owned())
            } else {
                calls.extend([name.to_owned()])
            };
        }
    }
    calls
}
