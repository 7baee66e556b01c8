//! Overdue as the demo runs it: all roles in this process.

use std::time::{Duration, Instant};

use broker::Broker;
use clap::Parser;
use demo::{Arrivals, DemoGateway, Traffic};
use doctor::ownership;
use runtime::diagnosis::Scope;
use runtime::run::{REPORT_EVERY, Roles, SHUTDOWN_TIMEOUT, retry_during_short_outage, watch_signals};
use runtime::servers;
use settings::failure::Failure;
use settings::{
    EarlyQuerySettings, GatewaySettings, HttpSettings, LaneSettings, ModeSettings, ReminderSettings, Role,
    RoleSettings, ShopSettings, Tuning, WebhookSettings, defaults, env,
};
use store::check::Audit;
use terminal::output::print;
use tokio_util::sync::CancellationToken;

use super::args::Args;
use super::failure::failure;
use super::progress_line::ProgressLine;
use super::short_schedule::ShortSchedule;

/// Running roles.
pub(super) struct Deployment {
    roles: Roles,
    /// Stops the roles. Only `stop` cancels it, so that the roles still settle the last orders after a signal.
    shutdown: CancellationToken,
    /// Cancelled by the first signal, which stops the arrival of customers.
    closing: CancellationToken,
    /// `None` if no order lasts long enough for an early query.
    short_schedule: Option<ShortSchedule>,
    /// Settings of the roles, in the form that `overdue doctor` and the report of a dry run take.
    pub(super) scope: Scope,
}

/// Roles that run in the demo: all except the HTTP API.
const ROLES: [Role; 5] = [Role::Relay, Role::Worker, Role::Sweep, Role::Webhooks, Role::Console];

/// Delay of closes that the audit at the end allows.
const GRACE: Duration = Duration::from_secs(5);

/// Maximum time for the relay to catch up before the audit reports it.
const CATCH_UP_MAX: Duration = Duration::from_mins(1);

/// Message after the first signal.
const CLOSING: &str =
    "\nNo more customers arrive. The last orders settle within 40 s; press Ctrl-C again to stop immediately.";

impl Deployment {
    /// Starts the roles for a shop, with these gateways.
    pub(super) async fn start(
        args: &Args,
        broker: &Broker,
        gateway: &DemoGateway,
        shop: ShopSettings,
    ) -> Result<Self, Failure> {
        let lane_settings = LaneSettings::of(demo::timeouts());
        let webhooks = WebhookSettings {
            webhooks: Some(gateway.endpoints().map_err(failure)?),
        };
        let topology = webhooks.topology(&lane_settings.lanes())?;
        retry_during_short_outage(|| async { Ok(broker::declare(&topology, broker).await?) }).await?;

        // The demo also runs if the virtual host cannot be marked as belonging to this database; the roles then warn.
        let _ = ownership::mark(&servers::single_client(&args.database)?, broker, &topology).await;

        let SimulatorSettings {
            tuning,
            gateways,
            early_queries,
            reminders,
        } = SimulatorSettings::of(gateway)?;
        let settings = RoleSettings {
            database: args.database.clone(),
            broker: args.broker.clone(),
            mode: ModeSettings {
                watch: args.watch,
                ..ModeSettings::default()
            },
            tuning,
            gateways,
            shop,
            early_queries,
            reminders,
            late_payments: defaults()?,
            retention: defaults()?,
            reconciliation: defaults()?,
            timers: defaults()?,
            webhooks,
        };
        let http = HttpSettings::preferring(HttpSettings::LOCAL, args.management.clone());

        // The first signal stops the arrival of customers, the second one the process.
        let closing = CancellationToken::new();
        watch_signals(&closing)?;

        let is_closing = closing.clone();
        tokio::spawn(async move {
            is_closing.cancelled().await;
            print(CLOSING);
        });

        let shutdown = CancellationToken::new();
        let roles = tokio::select! {
            roles = Roles::start(&ROLES, &settings, &http, &lane_settings, None, &shutdown) => roles?,
            () = closing.cancelled() => return Err(Failure::stopped()),
        };

        if let Some(address) = roles.address {
            print(format_args!("Console: http://{address}/console (until the demo ends)"));
        }
        if args.watch {
            print("Customers place orders. The shop's own job closes unpaid ones, and Overdue makes a dry run.");
        } else {
            print("Customers place orders. Some pay, some cancel, and Overdue closes the other orders.");
        }

        let short_schedule = if Arrivals::of(args.orders).is_timed() && !args.watch {
            Some(ShortSchedule::register(servers::single_client(&args.database)?).await?)
        } else {
            None
        };

        let scope = Scope::of(&settings, &lane_settings, &args.management);
        Ok(Self {
            roles,
            shutdown,
            closing,
            short_schedule,
            scope,
        })
    }

    /// Returns traffic that stops at the first signal, and shows its progress.
    pub(super) fn traffic(&self, arrivals: Arrivals) -> Traffic {
        let line = ProgressLine::new();

        Traffic {
            arrivals,
            closing: self.closing.clone(),
            on_progress: Box::new(move |progress| line.show(progress)),
        }
    }

    /// Checks the rules of Overdue's database. The roles still run, because the outbox may have the events of the last
    /// orders, which would break a rule if no relay published them.
    pub(super) async fn audit(&self) -> Result<Audit, Failure> {
        let client = servers::single_client(&self.scope.database)?;
        let started = Instant::now();

        loop {
            let audit = store::check::audit(&client, GRACE).await?;
            let is_relay_behind = audit
                .checks
                .iter()
                .any(|check| check.name == "outbox_sent" && check.violations > 0);
            if !is_relay_behind || started.elapsed() > CATCH_UP_MAX {
                return Ok(audit);
            }

            print("Waiting for the relay to publish the last events.");
            tokio::time::sleep(GRACE).await;
        }
    }

    /// Stops the roles after they have finished their work.
    pub(super) async fn stop(self) -> Result<(), Failure> {
        if let Some(schedule) = self.short_schedule {
            schedule.restore().await?;
        }

        self.shutdown.cancel();
        self.roles.finish(SHUTDOWN_TIMEOUT, REPORT_EVERY).await
    }
}

/// Settings that depend on the simulated shop. They are parsed from flags, so that the rest keep their defaults.
#[derive(Parser)]
struct SimulatorSettings {
    #[command(flatten)]
    tuning: Tuning,
    #[command(flatten)]
    gateways: GatewaySettings,
    #[command(flatten)]
    early_queries: EarlyQuerySettings,
    #[command(flatten)]
    reminders: ReminderSettings,
}

impl SimulatorSettings {
    fn of(gateway: &DemoGateway) -> Result<Self, Failure> {
        // The relay combines orders whose deadlines lie within this window into one message. The demo places orders so
        // quickly that 50 ms is enough.
        let mut arguments = ["demo", "--coalesce-window", "50ms"].map(str::to_owned).to_vec();
        arguments.extend(gateway.flags().iter().map(|&flag| flag.to_owned()));

        // The simulator names its settings as variables: `OVERDUE_WECHAT_MCHID` becomes the flag `--wechat-mchid`.
        for (name, value) in gateway.variables() {
            let flag = name.trim_start_matches(env::PREFIX).to_lowercase().replace('_', "-");
            arguments.extend([format!("--{flag}"), value]);
        }

        Self::try_parse_from(arguments).map_err(Failure::settings)
    }
}
