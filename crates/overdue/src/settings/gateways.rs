use clap::Args;
pub(crate) use shop_types::GatewayName;

use super::env::{self, ArgExt as _};
use super::gateway_accounts::AccountSettings;
use super::gateway_calls::CallSettings;
use super::previous_accounts::PreviousAccounts;

/// Settings of the payment gateways. A gateway is in use if its settings are given.
#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Payment gateways")]
pub(crate) struct GatewaySettings {
    #[arg(long = "gateway", variable = env::OVERDUE_GATEWAY, value_name = "NAME")]
    pub(crate) default: Option<GatewayName>,
    #[command(flatten)]
    pub(crate) accounts: AccountSettings,
    #[command(flatten)]
    pub(crate) previous: PreviousAccounts,
    #[command(flatten)]
    pub(crate) calls: CallSettings,
}
