//! `overdue notify` passes each change of the findings to the owner's command.

use tempfile::TempDir;
use tests::World;
use tokio::process::Command;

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

    /// Returns the message that a run has sent.
    async fn message(&self, flags: &[&str], variables: &[(&str, &str)]) -> Option<String> {
        let file = self.folder.path().join("message");
        let _ = std::fs::remove_file(&file);

        let mut command = self.command(flags);
        let output = command
            .args(["sh", "-c", "cat >message"])
            .envs(variables.iter().copied())
            .output()
            .await
            .unwrap();
        assert!(output.status.success(), "{output:?}");
        std::fs::read_to_string(file).ok()
    }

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
        message.contains("refunds: 1 need an operator") && message.contains("audit: the rule"),
        "{message}"
    );
    assert_eq!(notifier.message(&[], &[]).await, None);

    // The number of refunds stays the same.
    notifier.world.execute("delete from refunds").await;
    notifier.add_refund("second").await;
    assert!(notifier.message(&[], &[]).await.unwrap().contains("refund second"));

    notifier.world.execute("delete from refunds").await;
    assert!(!notifier.message(&[], &[]).await.unwrap().contains("need an operator"));
    notifier.world.close().await;
}

#[tokio::test]
async fn a_check_that_cannot_run_is_reported_until_the_command_succeeds() {
    let notifier = Notifier::new().await;
    let invalid = [("OVERDUE_STATEMENT_TIMEOUT", "soon")];

    for program in ["false", "/nowhere/notify"] {
        let failed = notifier.command(&[program]).envs(invalid).output().await.unwrap();
        assert_eq!(failed.status.code(), Some(10), "{failed:?}");
    }

    assert!(
        notifier
            .message(&[], &invalid)
            .await
            .unwrap()
            .contains("OVERDUE_STATEMENT_TIMEOUT")
    );
    assert_eq!(notifier.message(&[], &invalid).await, None);
    assert!(notifier.message(&["--always"], &invalid).await.is_some());
    notifier.world.close().await;
}
