//! The roles that `overdue run` can start, all their settings, and the conversion into those of the relay, the worker
//! and the sweep.

use clap::{Args, ValueEnum};
use database::response_timeout;
use order::{COALESCE_WINDOW, Lanes};
use relay::RelaySettings;
use worker::{PipelineSettings, SweepSettings};

use crate::duration::{HumanDuration, duration, positive_up_to_a_day, up_to_a_day};
use crate::env::{self, ArgExt as _};
use crate::failure::Failure;
use crate::reconciliation::ReconciliationSettings;
use crate::{
    BrokerSettings, DatabaseSettings, EarlyQuerySettings, GatewaySettings, LatePaymentSettings, ModeSettings,
    ReminderSettings, RetentionSettings, ShopSettings, TimerSettings, WebhookSettings,
};

/// Settings of the roles.
#[derive(Debug, Clone, Args)]
#[expect(missing_docs, reason = "`env.rs` describes the flags")]
pub struct RoleSettings {
    #[command(flatten)]
    pub database: DatabaseSettings,
    #[command(flatten)]
    pub broker: BrokerSettings,
    #[command(flatten)]
    pub mode: ModeSettings,
    #[command(flatten)]
    pub tuning: Tuning,
    #[command(flatten)]
    pub gateways: GatewaySettings,
    #[command(flatten)]
    pub reconciliation: ReconciliationSettings,
    #[command(flatten)]
    pub shop: ShopSettings,
    #[command(flatten)]
    pub early_queries: EarlyQuerySettings,
    #[command(flatten)]
    pub reminders: ReminderSettings,
    #[command(flatten)]
    pub late_payments: LatePaymentSettings,
    #[command(flatten)]
    pub retention: RetentionSettings,
    #[command(flatten)]
    pub timers: TimerSettings,
    #[command(flatten)]
    pub webhooks: WebhookSettings,
}

/// Part of Overdue that a process can run by itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, strum::IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub enum Role {
    /// Publishes the outbox to RabbitMQ
    Relay,
    /// Closes orders and fires timers when they are due
    Worker,
    /// Closes overdue orders and fires overdue timers whose message was lost; one process at a time, the others stand
    /// by
    Sweep,
    /// Delivers events to endpoints over HTTP
    Webhooks,
    /// Serves orders and timers over HTTP
    Api,
    /// Serves the web console
    Console,
}

impl Role {
    /// Every role, in the order in which a process starts them.
    pub const ALL: [Self; 6] = [
        Self::Relay,
        Self::Webhooks,
        Self::Worker,
        Self::Sweep,
        Self::Api,
        Self::Console,
    ];

    /// The roles that settle orders.
    pub const SETTLING: [Self; 3] = [Self::Worker, Self::Sweep, Self::Api];

    /// The name that `--only`, logs and heartbeats use.
    pub fn name(self) -> &'static str {
        self.into()
    }
}

/// Limits and intervals of the roles. The defaults suit one machine.
#[derive(Debug, Clone, Args)]
pub struct Tuning {
    #[arg(long, variable = env::OVERDUE_PIPELINES, value_name = "COUNT")]
    #[arg(default_value_t = default_pipelines(), value_parser = clap::value_parser!(u16).range(1..=64))]
    pub(crate) pipelines: u16,
    /// Maximum difference between the deadlines of orders that share a message. Each order still closes at its own
    /// deadline
    #[arg(long, hide = true, value_name = "DURATION")]
    #[arg(default_value_t = HumanDuration(COALESCE_WINDOW), value_parser = duration)]
    coalesce_window: HumanDuration,
    #[arg(long, variable = env::OVERDUE_EVENT_SOURCE, value_name = "URI")]
    #[arg(default_value_t = RelaySettings::default().event_source, value_parser = event_source)]
    event_source: String,
    #[arg(long, variable = env::OVERDUE_SWEEP_EVERY, value_name = "DURATION")]
    #[arg(default_value_t = HumanDuration(SweepSettings::default().every), value_parser = positive_up_to_a_day)]
    sweep_every: HumanDuration,
    #[arg(long, variable = env::OVERDUE_SWEEP_GRACE, value_name = "DURATION")]
    #[arg(default_value_t = HumanDuration(SweepSettings::default().grace), value_parser = up_to_a_day)]
    sweep_grace: HumanDuration,
    /// Worker: number of orders that fills a batch. A smaller batch is settled if no more messages have arrived
    #[arg(long, hide = true, value_parser = clap::value_parser!(u32).range(1..=65_536))]
    batch_orders_max: Option<u32>,
    /// Worker: prefetch of a pipeline, in messages
    #[arg(long, hide = true, value_parser = clap::value_parser!(u16).range(1..))]
    prefetch_messages: Option<u16>,
    /// Relay: time after which a claim expires and another relay may publish its orders. Must exceed the confirm
    /// timeout
    #[arg(long, hide = true, value_parser = positive_up_to_a_day)]
    claim_lease: Option<HumanDuration>,
    /// Webhooks: time between two probes of an endpoint whose circuit breaker is open
    #[arg(long, hide = true, value_parser = positive_up_to_a_day)]
    pub probe_every: Option<HumanDuration>,
}

impl RoleSettings {
    /// Checks the settings that depend on each other.
    pub fn check(&self) -> Result<(), Failure> {
        let lease = HumanDuration(self.relay().lease);
        let confirm = HumanDuration(self.broker.confirm_timeout());
        if lease.0 <= confirm.0 {
            return Err(Failure::settings(format!(
                "--claim-lease ({lease}) must be longer than --confirm-timeout ({confirm}), otherwise two relays \
                 publish the same orders repeatedly"
            )));
        }

        let window = self.tuning.coalesce_window;
        if window.0 > Lanes::MARGIN {
            return Err(Failure::settings(format!(
                "--coalesce-window ({window}) must not exceed {}, because orders are buffered in memory for that time",
                HumanDuration(Lanes::MARGIN)
            )));
        }

        self.reminders.times()?;
        Ok(())
    }

    /// Returns the settings of the relay.
    pub fn relay(&self) -> RelaySettings {
        let defaults = RelaySettings::default();

        RelaySettings {
            window: self.tuning.coalesce_window.0,
            event_source: self.tuning.event_source.clone(),
            confirm_timeout: self.broker.confirm_timeout(),
            lease: self.tuning.claim_lease.map_or(defaults.lease, |lease| lease.0),
            response_timeout: response_timeout(self.database.statement_timeout.0),
            ..defaults
        }
    }

    /// Returns the settings of the worker's pipelines.
    pub fn pipelines(&self) -> PipelineSettings {
        let tuning = &self.tuning;
        let defaults = PipelineSettings::default();

        PipelineSettings {
            pipelines: tuning.pipelines.into(),
            batch_orders_max: tuning
                .batch_orders_max
                .map_or(defaults.batch_orders_max, |orders| orders as usize),
            prefetch_messages: tuning.prefetch_messages.unwrap_or(defaults.prefetch_messages),
            confirm_timeout: self.broker.confirm_timeout(),
            window: tuning.coalesce_window.0,
            ..defaults
        }
    }

    /// Returns the settings of the sweep.
    pub fn sweep(&self) -> SweepSettings {
        SweepSettings {
            every: self.tuning.sweep_every.0,
            grace: self.tuning.sweep_grace.0,
            keep_timers: self.timers.keep_timers.0,
            ..SweepSettings::default()
        }
    }
}

fn default_pipelines() -> u16 {
    PipelineSettings::default().pipelines.try_into().unwrap_or(u16::MAX)
}

fn event_source(text: &str) -> Result<String, String> {
    let is_valid = !text.is_empty() && text.len() <= 200 && text.bytes().all(|byte| byte.is_ascii_graphic());
    if is_valid {
        Ok(text.to_owned())
    } else {
        Err("must have 1 to 200 visible ASCII characters".to_owned())
    }
}
