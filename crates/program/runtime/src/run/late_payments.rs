//! All processes that settle orders must use the same rule for late payments, which is stored in the database.
//! `register` runs at startup, and stores the rule of this process if no process runs with another one. `follow` then
//! detects later changes.

use std::time::Duration;

use database::Client;
use periodic::{LoopName, Next, Periodic, Progress, Runner, Schedule, Warning};
use settings::failure::Failure;
use settings::{LatePaymentSettings, Role};
use store::StoreError;
use store::money::{LatePaymentRule, RuleOrigin};
use store::monitoring::{ProcessRow, SILENT_AFTER};

use super::other_processes::conflicting_process;

/// Interval at which a running process reads the stored rule.
const COMPARE_EVERY: Duration = Duration::from_secs(5);

/// Registers the rule of this process. Fails if processes run with another one.
pub(super) async fn register(client: &Client, settings: LatePaymentSettings) -> Result<(), Failure> {
    let settles = |process: &ProcessRow| {
        Role::SETTLING
            .iter()
            .any(|role| process.heartbeat.roles.iter().any(|name| name == role.name()))
    };
    let differs = || async {
        let (registered, _) = LatePaymentRule::registered(client).await?;
        Ok(registered != settings.rule())
    };
    let other = conflicting_process(client, SILENT_AFTER, settles, differs).await?;

    let (registered, _) = LatePaymentRule::registered(client).await?;
    if registered == settings.rule() {
        return Ok(());
    }
    if let Some(other) = other {
        return Err(conflict(settings, &other, registered));
    }

    settings.rule().register(client, RuleOrigin::Process).await?;
    let before = LatePaymentSettings::of(registered);
    tracing::warn!("the rule for late payments is now {settings}; it was {before}");
    Ok(())
}

/// Reads the stored rule every five seconds. Fails if another process has stored a different rule, which happens if
/// both start at the same time. A rule from `overdue late-payments` only causes a warning, because it applies to
/// running processes without a restart.
pub(super) async fn follow(client: Client, settings: LatePaymentSettings, runner: Runner) -> Result<(), Failure> {
    let poll = RulePoll {
        client,
        current: settings.rule(),
        conflicting: None,
    };

    match runner.run(poll).await.conflicting {
        Some(rule) => Err(conflict(settings, "another process", rule)),
        None => Ok(()),
    }
}

struct RulePoll {
    client: Client,
    current: LatePaymentRule,
    /// Rule of another process, which has ended the loop.
    conflicting: Option<LatePaymentRule>,
}

impl Periodic for RulePoll {
    type Error = StoreError;

    fn schedule(&self) -> Schedule {
        Schedule::new(LoopName::LatePaymentRule, COMPARE_EVERY).pause_first()
    }

    async fn round(&mut self, _: &Progress) -> Result<Next, StoreError> {
        match LatePaymentRule::registered(&self.client).await? {
            (rule, RuleOrigin::Process) if rule != self.current => {
                self.conflicting = Some(rule);
                return Ok(Next::Done);
            }
            (rule, RuleOrigin::Command) if rule != self.current => {
                self.current = rule;
                let rule = LatePaymentSettings::of(rule);
                tracing::warn!("an operator has changed the rule for late payments: start this process with {rule}");
            }
            _ => {}
        }
        Ok(Next::Scheduled)
    }

    /// Logs nothing, because other loops report a database that does not respond.
    fn warn(_: &StoreError, _: Warning) {}
}

fn conflict(settings: LatePaymentSettings, other: &str, registered: LatePaymentRule) -> Failure {
    Failure::settings(format!(
        "this process has {settings}, but {other} runs with {}: use the same settings. To change them for all \
         processes, run `overdue late-payments` with the new values first, or stop all processes",
        LatePaymentSettings::of(registered)
    ))
}
