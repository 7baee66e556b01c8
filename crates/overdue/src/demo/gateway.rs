//! Simulator of the payment gateways, and of the shop's own service that receives webhooks. All run in this process.

use std::collections::BTreeMap;
use std::path::PathBuf;

use clap::Parser;
use gateway_sim::{HOOKS_KEY, HookCounts, Keys, Ledger, Simulator, State};
use serde_json::Value;
use tokio::sync::mpsc::UnboundedReceiver;

use crate::failure::Failure;
use crate::settings::{GatewaySettings, ReminderSettings, Tuning, env};

/// Simulator with the files that configure the roles for it. Dropping it stops the simulator and deletes the files.
pub(super) struct DemoGateway {
    simulator: Simulator,
    directory: PathBuf,
    needs: Needs,
}

/// Configuration that differs between the shops of the demo.
#[derive(Debug, Clone, Copy)]
pub(super) struct Needs {
    /// Type of the events that the shop's own service receives.
    pub(super) event: &'static str,
    /// Settings of the roles besides the addresses and keys of the gateways.
    pub(super) flags: &'static [&'static str],
}

/// Numbers of trades and refunds at the gateways.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct LedgerCounts {
    /// Paid trades that were not refunded.
    pub(super) paid: i64,
    /// Trades that were refunded.
    pub(super) refunded: i64,
    /// Trades that can still be paid.
    pub(super) open: i64,
    /// Refunds with different numbers.
    pub(super) refunds: i64,
}

/// Parser that builds these settings from flags, so that all others get their usual defaults.
#[derive(Parser)]
struct Standalone {
    #[command(flatten)]
    tuning: Tuning,
    #[command(flatten)]
    gateways: GatewaySettings,
    #[command(flatten)]
    reminders: ReminderSettings,
}

impl Drop for DemoGateway {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.directory);
    }
}

impl DemoGateway {
    /// Starts the simulator on a free port of 127.0.0.1.
    pub(super) async fn start(needs: Needs) -> Result<Self, Failure> {
        let directory = std::env::temp_dir().join(format!("overdue-demo-{}", uuid::Uuid::now_v7().simple()));
        // `create_dir` fails if the directory exists, so nobody else has files in it.
        std::fs::create_dir(&directory)
            .map_err(|error| Failure::settings(format!("cannot create {}: {error}", directory.display())))?;
        let simulator = Simulator::start(0, Keys::in_directory(&directory)?).await?;
        Ok(Self {
            simulator,
            directory,
            needs,
        })
    }

    /// Returns the settings with which the roles use these gateways.
    pub(super) fn settings(&self) -> Result<(Tuning, GatewaySettings, ReminderSettings), Failure> {
        // The relay combines orders whose deadlines lie within this window into one message. The demo places orders so
        // quickly that 50 ms is enough.
        let mut arguments = ["demo", "--coalesce-window", "50ms"].map(str::to_owned).to_vec();
        arguments.extend(self.needs.flags.iter().map(|&flag| flag.to_owned()));
        // The simulator names its settings as variables: `OVERDUE_WECHAT_MCHID` becomes the flag `--wechat-mchid`.
        for (name, value) in [self.simulator.settings(), self.simulator.stripe_settings()].concat() {
            let flag = name.trim_start_matches(env::PREFIX).to_lowercase().replace('_', "-");
            arguments.extend([format!("--{flag}"), value]);
        }
        let parsed = Standalone::try_parse_from(arguments).map_err(Failure::settings)?;
        Ok((parsed.tuning, parsed.gateways, parsed.reminders))
    }

    /// Writes a file of webhook endpoints with the shop's own service, and returns its path.
    pub(super) fn endpoints(&self) -> Result<PathBuf, Failure> {
        let (url, event) = (self.simulator.url(), self.needs.event);
        let text = format!(
            "[[endpoint]]\nname = 'demo'\nurl = '{url}/hooks'\ntypes = ['{event}']\nkeys = ['{HOOKS_KEY}']\n\
             allow_private = true\n"
        );
        self.file("endpoints.toml", &text)
    }

    /// Writes a file that is deleted with those of the gateways, and returns its path.
    pub(super) fn file(&self, name: &str, text: &str) -> Result<PathBuf, Failure> {
        let path = self.directory.join(name);
        std::fs::write(&path, text).map_err(|error| anyhow::anyhow!("{}: {error}", path.display()))?;
        Ok(path)
    }

    /// Returns the trades and refunds.
    pub(super) fn ledger(&self) -> &Ledger {
        self.simulator.ledger()
    }

    /// Returns the states of the trades, by their numbers.
    pub(super) fn trade_states(&self) -> BTreeMap<String, State> {
        self.ledger()
            .trades()
            .into_iter()
            .map(|(number, trade)| (number, trade.state))
            .collect()
    }

    /// Counts the trades and refunds.
    pub(super) fn counts(&self) -> LedgerCounts {
        let (trades, refunds) = (self.ledger().trades(), self.ledger().refunds().len() as i64);
        let count = |state| trades.values().filter(|trade| trade.state == state).count() as i64;
        LedgerCounts {
            paid: count(State::Paid),
            refunded: count(State::Refunded),
            open: count(State::NotPaid),
            refunds,
        }
    }

    /// Returns the events that the shop's own service receives from now on.
    pub(super) fn events(&self) -> UnboundedReceiver<Value> {
        self.simulator.events()
    }

    /// Counts the webhooks that the shop's own service has received.
    pub(super) fn hooks(&self) -> HookCounts {
        self.simulator.hooks()
    }
}
