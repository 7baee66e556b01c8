//! Simulator of the payment gateways, and of the shop's own service that receives webhooks. All run in this process.

use std::collections::BTreeMap;
use std::path::PathBuf;

use gateway_sim::{Gateway, HOOKS_KEY, HookCounts, Keys, Ledger, Simulator, State};
use serde_json::Value;
use time::OffsetDateTime;
use tokio::sync::mpsc::UnboundedReceiver;

use crate::error::DemoError;

/// Simulator with the files that configure the roles for it. Dropping it stops the simulator and deletes the files.
pub struct DemoGateway {
    simulator: Simulator,
    directory: PathBuf,
    profile: ShopProfile,
    pub(crate) started_at: OffsetDateTime,
}

/// Configuration that differs between the shops of the demo.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ShopProfile {
    /// Type of the events that the shop's own service receives.
    pub(crate) event: &'static str,
    /// Settings of the roles besides the addresses and keys of the gateways.
    pub(crate) flags: &'static [&'static str],
}

/// Numbers of trades and refunds at the gateways.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct LedgerCounts {
    /// Paid trades that were not refunded.
    pub(crate) paid: i64,
    /// Trades that were refunded.
    pub(crate) refunded: i64,
    /// Trades that can still be paid.
    pub(crate) open: i64,
    /// Distinct refund numbers.
    pub(crate) refunds: i64,
}

impl Drop for DemoGateway {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.directory);
    }
}

impl DemoGateway {
    /// Starts the simulator on a free port of 127.0.0.1.
    pub(crate) async fn start(profile: ShopProfile) -> Result<Self, DemoError> {
        let directory = std::env::temp_dir().join(format!("overdue-demo-{}", uuid::Uuid::now_v7().simple()));
        // `create_dir` fails if the directory exists, so no other user has files in it.
        std::fs::create_dir(&directory)
            .map_err(|error| DemoError::Settings(format!("cannot create {}: {error}", directory.display())))?;

        let simulator = Simulator::start(0, Keys::in_directory(&directory)?).await?;
        Ok(Self {
            simulator,
            directory,
            profile,
            started_at: OffsetDateTime::now_utc(),
        })
    }

    /// Returns the environment variables that point Overdue to these gateways, as names and values.
    pub fn variables(&self) -> Vec<(&'static str, String)> {
        [self.simulator.settings(), self.simulator.stripe_settings()].concat()
    }

    /// Returns the flags of `overdue run` that the shop needs.
    pub fn flags(&self) -> &'static [&'static str] {
        self.profile.flags
    }

    /// Writes a file of webhook endpoints with the shop's own service, and returns its path.
    pub fn endpoints(&self) -> Result<PathBuf, DemoError> {
        let url = self.simulator.url();
        let event = self.profile.event;
        let text = format!(
            "[[endpoint]]\nname = 'demo'\nurl = '{url}/hooks'\ntypes = ['{event}']\nkeys = ['{HOOKS_KEY}']\n\
             allow_private = true\n"
        );

        self.file("endpoints.toml", &text)
    }

    /// Writes a file that is deleted with those of the gateways, and returns its path.
    pub(crate) fn file(&self, name: &str, text: &str) -> Result<PathBuf, DemoError> {
        let path = self.directory.join(name);
        std::fs::write(&path, text).map_err(|error| anyhow::anyhow!("{}: {error}", path.display()))?;
        Ok(path)
    }

    /// Returns the trades and refunds.
    pub(crate) fn ledger(&self) -> &Ledger {
        self.simulator.ledger()
    }

    /// Opens a trade that Alipay's statements will list.
    pub(crate) fn open_at_alipay(&self, trade_no: &str, amount_minor: i64) {
        self.ledger().open(trade_no, amount_minor, "CNY");
        self.ledger().set_gateway(trade_no, Gateway::Alipay);
    }

    /// Returns the states of the trades, by their numbers.
    pub(crate) fn trade_states(&self) -> BTreeMap<String, State> {
        self.ledger()
            .trades()
            .into_iter()
            .map(|(number, trade)| (number, trade.state))
            .collect()
    }

    /// Counts the trades and refunds.
    pub(crate) fn counts(&self) -> LedgerCounts {
        let trades = self.ledger().trades();
        let refunds = self.ledger().refunds().len() as i64;

        let count = |state| trades.values().filter(|trade| trade.state == state).count() as i64;
        LedgerCounts {
            paid: count(State::Paid),
            refunded: count(State::Refunded),
            open: count(State::NotPaid),
            refunds,
        }
    }

    /// Returns the events that the shop's own service receives from now on.
    pub(crate) fn events(&self) -> UnboundedReceiver<Value> {
        self.simulator.events()
    }

    /// Counts the webhooks that the shop's own service has received.
    pub(crate) fn hooks(&self) -> HookCounts {
        self.simulator.hooks()
    }
}
