//! All processes that settle orders must use the same rule for late payments, which is stored in the database.
//! `register` runs at startup, and stores the rule of this process if no process runs with another one. `follow` then
//! detects later changes.

use std::time::Duration;

use database::Client;
use store::{LatePaymentRule, ProcessRow, RuleOrigin, SILENT_AFTER};
use tokio_util::sync::CancellationToken;

use super::other_processes::conflicting_process;
use crate::failure::Failure;
use crate::settings::{LatePaymentSettings, Role};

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
pub(super) async fn follow(
    client: Client,
    settings: LatePaymentSettings,
    shutdown: CancellationToken,
) -> Result<(), Failure> {
    let mut current_rule = settings.rule();

    while shutdown
        .run_until_cancelled(tokio::time::sleep(COMPARE_EVERY))
        .await
        .is_some()
    {
        // Errors are ignored here, because other tasks report a database that does not respond.
        match shutdown.run_until_cancelled(LatePaymentRule::registered(&client)).await {
            Some(Ok((rule, RuleOrigin::Process))) if rule != current_rule => {
                return Err(conflict(settings, "another process", rule));
            }
            Some(Ok((rule, RuleOrigin::Command))) if rule != current_rule => {
                current_rule = rule;
                let rule = LatePaymentSettings::of(rule);
                tracing::warn!("an operator has changed the rule for late payments: start this process with {rule}");
            }
            _ => {}
        }
    }

    Ok(())
}

fn conflict(settings: LatePaymentSettings, other: &str, registered: LatePaymentRule) -> Failure {
    Failure::settings(format!(
        "this process has {settings}, but {other} runs with {}: use the same settings. To change them for all \
         processes, run `overdue late-payments` with the new values first, or stop all processes",
        LatePaymentSettings::of(registered)
    ))
}
