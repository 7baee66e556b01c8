//! Dependencies between the checks of `overdue doctor`. A problem also disappears from its report if the check for that
//! problem could not run.

use support::finding::{Code, Diagnosis};

/// Problems that only the management API shows, at least for some objects.
const NEED_MANAGEMENT_API: &[Code] = &[
    Code::BrokerVersionUnsafe,
    Code::FeatureFlagDisabled,
    Code::NodeDown,
    Code::MemoryAlarm,
    Code::DiskAlarm,
    Code::NetworkPartition,
    Code::QueuePolicyHarmful,
    Code::ExchangeHasPolicy,
    Code::BindingRetired,
    Code::BindingForeign,
    Code::ConsumerForeign,
    Code::ExpiredMessagesStuck,
    Code::MessagesDelayed,
    Code::QueueFull,
    Code::QueueWithoutMajority,
];

/// Problems that only a query to a gateway shows.
const NEED_GATEWAY: &[Code] = &[
    Code::GatewayUnreachable,
    Code::CredentialFailed,
    Code::AccountMismatch,
    Code::TradeNotFound,
];

/// Problems that only a ping to the shop's hook shows.
const NEED_HOOK: &[Code] = &[Code::HookPingFailed, Code::HookSignatureIgnored];

/// Returns true if the diagnosis could lack this problem although it persists.
pub(super) fn may_hide(diagnosis: &Diagnosis, problem: Code, object: &str) -> bool {
    // Every run tries to connect to both servers.
    if matches!(problem, Code::DatabaseUnreachable | Code::BrokerUnreachable) {
        return false;
    }

    let mut obstacles = diagnosis.findings.iter().chain(&diagnosis.not_verified);
    obstacles.any(|obstacle| prevents_check(obstacle.code, problem, obstacle.object == object))
}

fn prevents_check(obstacle: Code, problem: Code, has_same_object: bool) -> bool {
    match obstacle {
        // These errors cut many checks short, so any problem outside RabbitMQ may persist.
        Code::CheckFailed
        | Code::DatabaseUnreachable
        | Code::SessionsShared
        | Code::RowsHidden
        | Code::SchemaMismatch
        | Code::ColumnUnfit
        | Code::ShopUnreachable
        | Code::ShopMisconfigured => !problem.is_about_broker() && problem != obstacle,

        Code::BrokerUnreachable | Code::ManagementApiUnusable => {
            problem.is_about_broker() || problem == Code::ClockSkew
        }
        Code::ManagementApiMissing => NEED_MANAGEMENT_API.contains(&problem),
        Code::FeatureFlagsUnverified => problem == Code::FeatureFlagDisabled,
        Code::PublishingUnverified => problem == Code::BrokerPermissionMissing,

        Code::CredentialMissing => NEED_GATEWAY.contains(&problem) || NEED_HOOK.contains(&problem),
        Code::GatewayUnreachable | Code::GatewayRateLimited => has_same_object && NEED_GATEWAY.contains(&problem),
        Code::AccountUnverified => {
            has_same_object
                && matches!(
                    problem,
                    Code::AccountMismatch | Code::TradeNotFound | Code::PaymentNotFound
                )
        }
        Code::PaymentLookupFailed => problem == Code::PaymentNotFound,

        Code::HookPingFailed | Code::HookSignatureUnverified => problem == Code::HookSignatureIgnored,
        Code::TrialSkipped => matches!(
            problem,
            Code::TrialFailed | Code::CloseDiscarded | Code::StockNotReleased
        ),
        _ => false,
    }
}
