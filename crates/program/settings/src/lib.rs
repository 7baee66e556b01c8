//! Command-line flags and environment variables, with a file for each part of the program. `#[arg(variable = …)]` ties
//! a flag to its variable in `env.rs`, which also has its help text. A default is set at its flag, or comes from the
//! crate that uses the setting.
//!
//! [`installed`] reads the settings that `overdue setup` has written. [`failure`] has the error and the exit codes of
//! all commands; it is here because settings are the first thing that can fail.

mod broker;
mod ca_certificates;
mod command_line;
mod console;
mod database;
mod duration;
mod early_queries;
pub mod env;
pub mod failure;
mod flags;
mod gateway_accounts;
mod gateway_calls;
mod gateways;
mod http;
pub mod installed;
mod lanes;
mod late_payments;
mod log;
mod mode;
mod named_accounts;
mod point_in_time;
mod previous_accounts;
mod programs;
mod reconciliation;
mod reminders;
pub mod restart;
mod retention;
mod roles;
mod secret;
mod service_url;
mod shop;
mod shop_database;
mod shop_hook;
mod timers;
mod webhooks;

pub use self::broker::{BrokerSettings, ManagementSettings};
pub use self::ca_certificates::CaSettings;
pub use self::command_line::{CommandLine, defaults, from_variables, parse_command_line, with_trimmed_variables};
pub use self::console::ConsoleSettings;
pub use self::database::DatabaseSettings;
pub use self::duration::{HumanDuration, duration, positive};
pub use self::early_queries::{EarlyQuerySettings, schedule_text};
pub use self::gateway_accounts::{AccountSettings, HttpGatewaySettings};
pub use self::gateways::GatewaySettings;
pub use self::http::{HttpSettings, address};
pub use self::lanes::LaneSettings;
pub use self::late_payments::{LatePaymentSettings, grace};
pub use self::log::{LogFormat, LogSettings};
pub use self::mode::ModeSettings;
pub use self::named_accounts::{with_accounts, with_given_accounts};
pub use self::point_in_time::{check_period, point_in_time, point_in_zone};
pub use self::previous_accounts::with_previous_names;
pub use self::programs::ProgramSettings;
pub use self::reminders::{ReminderSettings, reminder_times};
pub use self::retention::RetentionSettings;
pub use self::roles::{Role, RoleSettings, Tuning};
pub use self::service_url::service_url;
pub use self::shop::ShopSettings;
pub use self::shop_database::ShopDatabaseSettings;
pub use self::shop_hook::{HookKeySettings, ShopHookSettings};
pub use self::timers::{TimerKinds, TimerSettings, timer_kind};
pub use self::webhooks::{WebhookSettings, topology};

/// Folder with the settings of the systemd units.
pub const SETTINGS_DIR: &str = "/etc/overdue";
