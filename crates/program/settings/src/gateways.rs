use clap::Args;
pub use shop_types::GatewayName;

use crate::env::{self, ArgExt as _};
use crate::gateway_accounts::AccountSettings;
use crate::gateway_calls::CallSettings;
use crate::previous_accounts::PreviousAccounts;

/// Settings of the payment gateways. A gateway is in use if its settings are given.
#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Payment gateways")]
#[expect(missing_docs, reason = "`env.rs` describes the flags")]
pub struct GatewaySettings {
    #[arg(long = "gateway", variable = env::OVERDUE_GATEWAY, value_name = "NAME")]
    pub default: Option<GatewayName>,
    #[command(flatten)]
    pub accounts: AccountSettings,
    #[command(flatten)]
    pub previous: PreviousAccounts,
    #[command(flatten)]
    pub calls: CallSettings,
}
