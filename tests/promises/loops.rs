//! A periodic loop that has stopped is reported. The crate `periodic` tests pauses and delays with a paused clock.

use store::monitoring::LOOP_DELAY_MAX;
use tests::{World, eventually, read};

#[tokio::test(flavor = "multi_thread")]
async fn metrics_and_doctor_report_a_loop_that_always_fails() {
    let world = World::new().await;
    world.execute("drop function overdue_return_freed_stock").await;
    let process = world.start(&["run", "--only", "sweep", "--listen", "127.0.0.1:0"]);
    let url = format!("{}/metrics", process.http_base().await);

    let reports = r#"select count(*) from processes where delayed_loops @> '[{"name": "stock_repairs"}]'"#;
    eventually("a heartbeat has the loop", async || world.query_i64(reports).await == 1).await;
    eventually("only the working loop has a success", async || {
        let metrics = tests::http::get(&url).await.unwrap().text().await.unwrap();
        let last_success = |name| gauge(&metrics, "last_success_timestamp_seconds", name);

        assert_eq!(last_success("stock_repairs"), 0.0);
        last_success("sweep") > 0.0 && gauge(&metrics, "delay_seconds", "stock_repairs") > 0.0
    })
    .await;

    // Add ten minutes to the delay, and keep the heartbeat recent.
    let subject = format!("loop stock_repairs of process {} on", process.id());
    process.kill().await;
    let age = r#"update processes set seen_at = now() + interval '1 hour', delayed_loops =
                     (select jsonb_agg(one || '{"delay_s": 600}') from jsonb_array_elements(delayed_loops) one)"#;
    world.execute(age).await;

    let output = world.run_cli(&["doctor"]).await;
    let report = String::from_utf8_lossy(&output.stdout);
    for text in [&subject, "has been failing for 10 min", "overdue_return_freed_stock"] {
        assert!(report.contains(text), "{text}: {report}");
    }

    world.close().await;
}

#[test]
fn alert_and_doctor_have_the_same_limit() {
    let rule = format!("'overdue_loop_delay_seconds > {}'", LOOP_DELAY_MAX.as_secs());
    assert!(read("deploy/prometheus/alerts.yml").contains(&rule));
}

fn gauge(metrics: &str, suffix: &str, name: &str) -> f64 {
    let series = format!("overdue_loop_{suffix}{{loop=\"{name}\"}} ");
    let value = metrics.lines().find_map(|line| line.strip_prefix(&series));
    value
        .unwrap_or_else(|| panic!("no {series}in {metrics}"))
        .parse()
        .unwrap()
}
