//! `overdue notify` passes each change of the findings to the owner's command.

use tempfile::TempDir;
use tests::World;
use tokio::process::Command;

use crate::helpers::EXIT_OTHER_ERROR;

/// Lines that a release without codes stores if no process runs and the refund `first` needs an operator.
const STATE_WITHOUT_CODES: &[&str] = &[
    "audit: the rule \"no refund needs an operator\" is broken by rows",
    "processes: none is running",
    "queue overdue.v1.commands: has no consumer; messages wait",
    "queue overdue.v1.due.gateway.0: has no consumer; messages wait",
    "queue overdue.v1.due.gateway: has no consumer; messages wait",
    "queue overdue.v1.due.payment.0: has no consumer; messages wait",
    "queue overdue.v1.due.payment: has no consumer; messages wait",
    "queue overdue.v1.due.timer.0: has no consumer; messages wait",
    "queue overdue.v1.due.timer: has no consumer; messages wait",
    "refund first",
    "refunds: need an operator",
    "sweep: no process sweeps",
];

/// Lines that a release with codes, but without `overdue attention`, stores for that refund.
const REFUND_WITH_CODES: [&str; 3] = [
    r#"["audit_rule_violated","audit","refunds_arrive"]"#,
    r#"["entry","first","refund","refund_failed"]"#,
    r#"["refunds_need_operator","refunds",null]"#,
];

/// Runs `overdue notify` in a temporary directory, which keeps its state file between runs.
struct Notifier {
    world: World,
    folder: TempDir,
}

impl Notifier {
    async fn new() -> Self {
        Self {
            world: World::new().await,
            folder: tempfile::tempdir().unwrap(),
        }
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = self.world.command(&["notify", "--state-file", "state/notified"]);
        command.args(arguments).current_dir(self.folder.path());
        command
    }

    /// Runs `overdue notify` and returns the message that it sent, if any.
    async fn message(&self, flags: &[&str], variables: &[(&str, &str)]) -> Option<String> {
        let file = self.folder.path().join("message");
        let _ = std::fs::remove_file(&file);

        let output = self
            .command(flags)
            .args(["sh", "-c", "cat >message"])
            .envs(variables.iter().copied())
            .output()
            .await
            .unwrap();
        assert!(output.status.success(), "{output:?}");
        std::fs::read_to_string(file).ok()
    }

    /// Inserts a refund that needs an operator.
    async fn add_refund(&self, number: &str) {
        let insert = format!(
            "insert into refunds (refund_no, order_id, gateway, trade_no, amount_minor, currency, reason, state)
             values ('{number}', 'A-1', 'wechat', '{number}', 1, 'CNY', 'late', 'needs_person')"
        );
        self.world.execute(&insert).await;
    }
}

#[tokio::test]
async fn each_refund_that_needs_an_operator_is_reported_once() {
    let notifier = Notifier::new().await;
    notifier.add_refund("first").await;

    let message = notifier.message(&[], &[]).await.unwrap();
    assert!(
        message.contains("Order A-1: The refund of 0.01 CNY at WeChat Pay has failed."),
        "{message}"
    );
    assert!(
        !message.contains("refunds: 1") && !message.contains("audit: the rule"),
        "{message}"
    );

    // The parked message of the same order is no new problem.
    let park = "insert into parked (reason, orders, routing_key, body, fingerprint, first_at, last_at)
                values ('payment_mismatch', '{A-1}', 'now.payment', '', '', now(), now())";
    notifier.world.execute(park).await;
    assert_eq!(notifier.message(&[], &[]).await, None);

    // A different refund is reported although the count is unchanged.
    notifier.world.execute("delete from refunds").await;
    notifier.add_refund("second").await;
    assert!(notifier.message(&[], &[]).await.unwrap().contains("retry second"));

    notifier.world.execute("delete from refunds").await;
    assert!(!notifier.message(&[], &[]).await.unwrap().contains("Order A-1"));
    notifier.world.close().await;
}

#[tokio::test]
async fn state_files_of_earlier_releases_are_converted_without_a_message() {
    let notifier = Notifier::new().await;
    notifier.add_refund("first").await;
    let file = notifier.folder.path().join("state/notified");
    std::fs::create_dir(file.parent().unwrap()).unwrap();
    std::fs::write(&file, STATE_WITHOUT_CODES.join("\n")).unwrap();

    assert_eq!(notifier.message(&[], &[]).await, None);

    let converted = std::fs::read_to_string(&file).unwrap();
    let (entries, mut with_codes): (Vec<&str>, _) = converted.lines().skip(1).partition(|line| line.contains("first"));
    assert_eq!(entries, [r#"["entry","refund_failed","first","first",null]"#]);

    with_codes.retain(|line| !line.starts_with("unverified"));
    with_codes.extend(REFUND_WITH_CODES);

    // Those releases also store the effects of a problem.
    let queues = STATE_WITHOUT_CODES
        .iter()
        .filter_map(|line| line.split_once(": has no consumer"));
    let queues: Vec<_> = queues
        .map(|(queue, _)| format!(r#"["consumer_missing","{queue}",null]"#))
        .collect();
    with_codes.extend(queues.iter().map(String::as_str));
    with_codes.push(r#"["sweep_missing","sweep",null]"#);

    with_codes.sort_unstable();
    std::fs::write(&file, with_codes.join("\n")).unwrap();
    assert_eq!(notifier.message(&[], &[]).await, None);
    notifier.world.close().await;
}

#[tokio::test]
async fn a_check_that_cannot_run_is_reported_until_the_command_succeeds() {
    let notifier = Notifier::new().await;
    let invalid = [("OVERDUE_STATEMENT_TIMEOUT", "soon")];

    for program in ["false", "/nowhere/notify"] {
        let failed = notifier.command(&[program]).envs(invalid).output().await.unwrap();
        assert_eq!(failed.status.code(), Some(EXIT_OTHER_ERROR), "{failed:?}");
    }

    let message = notifier.message(&[], &invalid).await.unwrap();
    assert!(message.contains("OVERDUE_STATEMENT_TIMEOUT"));

    // After a successful delivery, only `--always` repeats the message.
    assert_eq!(notifier.message(&[], &invalid).await, None);
    assert!(notifier.message(&["--always"], &invalid).await.is_some());
    notifier.world.close().await;
}

#[tokio::test]
async fn problems_that_cannot_be_checked_are_not_reported_as_solved() {
    let notifier = Notifier::new().await;
    notifier.add_refund("first").await;
    notifier.message(&[], &[]).await.unwrap();

    notifier
        .world
        .execute("alter table unknown_payments rename to hidden")
        .await;

    let message = notifier.message(&[], &[]).await.unwrap();
    for expected in [
        "not checked now:\n- the rows of `overdue attention`",
        "Not verified:\n- statements: ",
    ] {
        assert!(message.contains(expected), "{message}");
    }
    assert_eq!(notifier.message(&[], &[]).await, None);
    notifier.world.close().await;
}

#[tokio::test]
async fn a_pause_is_repeated_until_it_ends() {
    let notifier = Notifier::new().await;
    notifier
        .world
        .execute("insert into pauses (begun_at) values ('2026-01-05 10:00Z')")
        .await;

    let message = notifier.message(&[], &[]).await.unwrap();
    for text in [": closing is paused, ", "since 2026-01-05T10:00:00", "`overdue resume`"] {
        assert!(message.contains(text), "{message}");
    }
    assert_eq!(notifier.message(&[], &[]).await, None);

    let state = std::fs::File::open(notifier.folder.path().join("state/notified")).unwrap();
    state.set_modified(std::time::UNIX_EPOCH).unwrap();
    assert!(notifier.message(&[], &[]).await.unwrap().contains("closing is paused"));

    let unchecked = notifier.message(&[], &[("OVERDUE_STATEMENT_TIMEOUT", "soon")]).await;
    assert!(!unchecked.unwrap().contains("closing has ended"));

    notifier.world.execute("select overdue_resume(true)").await;
    assert!(notifier.message(&[], &[]).await.unwrap().contains("closing has ended"));
    notifier.world.close().await;
}
