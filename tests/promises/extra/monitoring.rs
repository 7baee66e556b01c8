//! The shipped Prometheus alerts and Grafana dashboard are valid, and match the metrics that Overdue exports.

use std::collections::BTreeSet;
use std::io::Write as _;
use std::process::{Command, Output, Stdio};

use serde_json::Value;
use tests::{EndpointFile, World, endpoint, env, eventually, read, repository};

/// Returns a command for Prometheus' `promtool`, which is downloaded if it is missing.
fn promtool() -> Command {
    let output = Command::new(repository("scripts/unpacked"))
        .args(["prometheus", "/usr/bin/promtool"])
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Command::new(String::from_utf8(output.stdout).unwrap().trim())
}

#[track_caller]
fn assert_success(output: &Output) {
    let text = [output.stdout.as_slice(), output.stderr.as_slice()].concat();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&text));
}

/// Returns the names that follow `prefix` at the start of a line.
fn alert_names(text: &str, prefix: &str) -> BTreeSet<String> {
    text.lines()
        .filter_map(|line| line.trim_start().strip_prefix(prefix))
        .map(|name| name.split([' ', ',']).next().unwrap_or_default().to_owned())
        .collect()
}

#[test]
fn every_alert_has_a_passing_rule_test() {
    let directory = repository("deploy/prometheus");
    for arguments in [["check", "rules", "alerts.yml"], ["test", "rules", "alerts.test.yml"]] {
        assert_success(&promtool().args(arguments).current_dir(&directory).output().unwrap());
    }

    let defined = alert_names(&read("deploy/prometheus/alerts.yml"), "- alert: ");
    let tested = alert_names(&read("deploy/prometheus/alerts.test.yml"), "alertname: ");
    assert!(defined.len() > 10);
    assert_eq!(defined, tested);
}

/// Returns the names of Overdue's metrics that occur in `text`.
fn metric_names(text: &str) -> BTreeSet<String> {
    let is_separator = |c: char| !(c.is_ascii_alphanumeric() || c == '_');
    text.split(is_separator)
        .filter(|name| name.starts_with("overdue_"))
        .map(str::to_owned)
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn alerts_and_dashboard_use_only_exported_metrics() {
    let world = World::new().await;
    let file = EndpointFile::create(&world, &[endpoint("shop", "https://127.0.0.1:9/", "")]);
    let webhooks = ["--webhooks", file.path()];
    assert_success(&world.run_cli(&[&["topology", "declare"], &webhooks[..]].concat()).await);

    let mut command = world.command(&[&["run", "--listen", "127.0.0.1:0"], &webhooks[..]].concat());
    command.env("OVERDUE_MANAGEMENT_URL", env("OVERDUE_MANAGEMENT_URL"));
    // The metrics per account appear only with a gateway.
    command.envs(tests::wechat_environment(&tests::simulator().await));
    let process = world.start_command(command);
    let url = format!("{}/metrics", process.http_base().await);
    let scrape = async || tests::http::get(&url).await.unwrap().text().await.unwrap();

    // The metrics per kind of timer appear only with the first timer.
    world.execute("select overdue_arm('sms', '1', now())").await;
    let mut metrics = String::new();
    eventually("queues and timers are counted", async || {
        metrics = scrape().await;
        metrics.contains("overdue_queue_messages") && metrics.contains("overdue_timer_lateness_seconds_bucket")
    })
    .await;

    let exported = metric_names(&metrics);
    let dashboard: Value = serde_json::from_str(&read("deploy/grafana/overdue.json")).unwrap();
    for (file, text) in [
        ("alerts", read("deploy/prometheus/alerts.yml")),
        ("dashboard", dashboard.to_string()),
    ] {
        let missing: Vec<String> = metric_names(&text).difference(&exported).cloned().collect();
        assert!(missing.is_empty(), "unknown metrics in the {file}: {missing:?}");
    }

    assert_follows_naming_conventions(&metrics);

    process.kill().await;
    world.close().await;
}

fn assert_follows_naming_conventions(metrics: &str) {
    let mut linter = promtool()
        .args(["check", "metrics"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();

    let input = to_prometheus_format(metrics);
    linter.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
    assert_success(&linter.wait_with_output().unwrap());
}

/// Converts OpenMetrics to the older format that `promtool` reads. There, the `TYPE` and `HELP` lines of a counter
/// include the suffix `_total`.
fn to_prometheus_format(metrics: &str) -> String {
    let mut converted = String::new();

    for line in metrics.lines().filter(|line| *line != "# EOF") {
        let words: Vec<&str> = line.split(' ').collect();
        if let ["#", "TYPE" | "HELP", name, ..] = words[..]
            && metrics.contains(&format!("# TYPE {name} counter"))
        {
            converted.push_str(&line.replacen(&format!(" {name} "), &format!(" {name}_total "), 1));
        } else {
            converted.push_str(line);
        }
        converted.push('\n');
    }

    converted
}
