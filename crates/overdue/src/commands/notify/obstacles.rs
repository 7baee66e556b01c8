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

/// Problems that only a query to the shop's database or service shows.
const NEED_SHOP: &[Code] = &[
    Code::ShopMisconfigured,
    Code::ShopFileDiffers,
    Code::StatementInvalid,
    Code::ColumnMissing,
    Code::ColumnUnfit,
    Code::KeyNotUnique,
    Code::PrivilegeMissing,
    Code::RowsHidden,
    Code::TableWithoutTransactions,
    Code::FullScan,
    Code::ClockSkew,
    Code::OrderListUnsupported,
    Code::ReviveUnsupported,
    Code::OrdersOverdue,
    Code::OrdersOverdueAtGateway,
];

/// Problems of the checks of payments, statements and new orders, whose errors `doctor` lists as not verified.
const NEED_RECORDS: &[Code] = &[
    Code::PaymentNotFound,
    Code::PaidOrdersWithoutTrade,
    Code::AccountMismatch,
    Code::TradeNotFound,
    Code::ReconciliationBehind,
    Code::PaymentsUnknown,
    Code::NewOrdersStray,
    Code::CloseOvertaken,
];

/// Problems that end the examination of Overdue's database early.
const DATABASE_FAILURES: &[Code] = &[
    Code::CheckFailed,
    Code::DatabaseUnreachable,
    Code::SessionsShared,
    Code::RowsHidden,
    Code::SchemaMismatch,
];

/// Returns true if the diagnosis could lack this problem although it persists.
pub(super) fn may_hide(diagnosis: &Diagnosis, problem: Code, object: &str) -> bool {
    // Every run tries to connect to both servers.
    if matches!(problem, Code::DatabaseUnreachable | Code::BrokerUnreachable) {
        return false;
    }

    let has_database_failed = diagnosis
        .findings
        .iter()
        .any(|finding| DATABASE_FAILURES.contains(&finding.code));
    if has_database_failed && !problem.is_about_broker() {
        return true;
    }

    let mut obstacles = diagnosis.findings.iter().chain(&diagnosis.not_verified);
    obstacles.any(|obstacle| prevents_check(obstacle.code, problem, obstacle.object == object))
}

fn prevents_check(obstacle: Code, problem: Code, has_same_object: bool) -> bool {
    match obstacle {
        Code::CheckFailed => NEED_RECORDS.contains(&problem),
        Code::ShopUnreachable | Code::ShopMisconfigured | Code::OrderLocationConflict => {
            NEED_SHOP.contains(&problem) || NEED_RECORDS.contains(&problem)
        }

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
        Code::TrialSkipped | Code::ColumnUnfit => matches!(
            problem,
            Code::TrialFailed | Code::CloseDiscarded | Code::StockNotReleased
        ),
        _ => false,
    }
}
