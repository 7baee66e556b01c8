//! Payment gateway for tests and the demo, which exists only on this machine. It simulates WeChat Pay v2 and v3,
//! Alipay, Stripe and the contract of `docs/payment-service.openapi.json`, with their signatures, a ledger, statements,
//! and faults on request. Start with [`Simulator`]; [`InjectedFault`] lists everything that can go wrong.
//!
//! The simulator shares no code with the clients that it tests.

mod alipay;
mod alipay_certificates;
mod control;
mod downloads;
mod fault;
mod formats;
mod hooks;
mod injection;
mod keys;
mod ledger;
mod merchant;
mod merchants;
mod message;
mod notifier;
mod server;
mod service;
mod shared;
mod simulator;
mod statement;
mod stripe;
mod stripe_entry;
mod tls;
mod variables;
mod wechat;

pub use fault::{Call, InjectedFault};
pub use hooks::HookCounts;
pub use keys::{Keys, Signer};
pub use ledger::{Gateway, Ledger, RefundEntry, State, TradeEntry};
pub use merchant::Merchant;
pub use shared::Statistics;
pub use simulator::Simulator;
pub use statement::statement_day;
pub use stripe_entry::{StripeEntry, StripeStage, stripe_charge_id, stripe_intent_id};
pub use variables::named_account;

/// Number of the first simulated merchant, to whom the following IDs and keys belong too.
pub const MCHID: &str = "1900009191";
/// Application that the trades belong to.
pub const APPID: &str = "wxd678efh567hg6787";
/// Another application of the merchant.
pub const MINI_PROGRAM_APPID: &str = "wx8888888888888888";
/// Application that Alipay's trades belong to.
pub const ALIPAY_APP_ID: &str = "2021000000000001";
/// Serial number of the merchant's certificate.
pub const MERCHANT_SERIAL: &str = "5157F09EFDC096DE15EBE81A47057A7232F1B8E1";
/// Key that signs the messages of WeChat Pay v2. It is public, so it protects nothing.
pub const API_V2_KEY: &str = "v2v2fedcba9876543210FEDCBA987654";
/// Key that encrypts notifications and certificates. It is public, so it protects nothing.
pub const API_V3_KEY: &str = "0123456789abcdef0123456789abcdef";
/// ID of the platform's public key.
pub const PUBLIC_KEY_ID: &str = "PUB_KEY_ID_0119000091912026112200000001";
/// Name and value of the secret for the signed HTTP contract. It is public, so it protects nothing.
pub const SERVICE_KEY: (&str, &str) = ("sim", "a-secret-that-guards-nothing-at-all");
/// ID of the simulated Stripe account.
pub const STRIPE_ACCOUNT: &str = "acct_simulated";
/// Test key of the Stripe account, to which all of Stripe's trades belong.
pub const STRIPE_KEY: &str = "sk_test_fake";
/// Live key of the same account, which finds none of the trades.
pub const STRIPE_LIVE_KEY: &str = "sk_live_fake";
/// Test key of another Stripe account, which finds none of the trades.
pub const STRIPE_OTHER_ACCOUNT_KEY: &str = "sk_test_other";
/// Secret that signs Stripe's events.
pub const STRIPE_WEBHOOK_SECRET: &str = "whsec_fake";
/// Key that signs webhooks to `/hooks`. It is public, so it protects nothing.
pub const HOOKS_KEY: &str = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";
