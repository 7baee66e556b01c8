//! Records of earlier processes, with which the settings must agree. They are read before the migration, so the
//! schema's version determines which of them exist.

use database::Client;
use runtime::gateways::gateways;
use runtime::order_location::OrderLocation;
use settings::failure::Failure;
use settings::{RoleSettings, env};
use store::StoreError;
use store::mode::{Mode, WatchPeriod};
use store::registered_services::ServiceKind;

use crate::layout;

/// First schema with the mode, and with the registrations of orders, gateways and services.
const SCHEMA_WITH_MODE: i64 = 29;

/// First schema with all columns of a [`WatchPeriod`].
const SCHEMA_WITH_PERIOD: i64 = 37;

/// Past use of a database.
pub(crate) struct History {
    client: Client,
    /// True if a process has started on it.
    has_run: bool,
    mode: Mode,
    watch: Option<WatchPeriod>,
}

impl History {
    /// Returns `None` if the schema does not have the records yet.
    pub(crate) async fn read(client: Client) -> Result<Option<Self>, StoreError> {
        let version = schema_version(&client).await?;
        if version < SCHEMA_WITH_MODE {
            return Ok(None);
        }

        let watch = if version < SCHEMA_WITH_PERIOD {
            None
        } else {
            store::mode::watch_period(&client).await?
        };
        Ok(Some(Self {
            has_run: store::orders::order_location::registered_order_location(&client)
                .await?
                .is_some(),
            mode: Mode::of(&client).await?,
            watch,
            client,
        }))
    }

    /// Returns true if setup must run `overdue watch start`: for a shop on a database that no process has used yet, or
    /// during a dry run that depends on `OVERDUE_WATCH`, because a restart without that variable would end it.
    pub(crate) fn needs_watch(&self, has_shop: bool) -> bool {
        match self.mode {
            Mode::Watching => self.watch.as_ref().is_none_or(|watch| !watch.by_command),
            Mode::Closing => has_shop && !self.is_live(),
        }
    }

    /// Fails if the settings of a role contradict the registrations or the mode.
    pub(crate) async fn check(&self, settings: &RoleSettings) -> Result<(), Failure> {
        let orders = OrderLocation::of(&settings.shop)?;

        if let Some(conflict) = self.conflict(settings, &orders).await? {
            let advice = format!(
                "Setup reads the settings of all roles from {}.",
                layout::settings_file().display()
            );
            return Err(Failure::settings(conflict).with_advice(&advice));
        }
        if self.is_live() {
            self.check_live(settings, &orders).await?;
        }
        Ok(())
    }

    /// Returns true if Overdue has gone live. A new database has the same mode, but only by default.
    fn is_live(&self) -> bool {
        self.mode == Mode::Closing && (self.has_run || self.watch.is_some())
    }

    async fn conflict(&self, settings: &RoleSettings, orders: &OrderLocation) -> Result<Option<String>, Failure> {
        if let Some(conflict) =
            store::orders::order_location::order_location_conflict(&self.client, orders.registered()).await?
        {
            return Ok(Some(conflict.to_string()));
        }

        let gateways = gateways(&settings.gateways)?.entries();
        let default = settings.gateways.default.as_deref();
        let conflicts = store::money::gateways::lasting_gateway_conflicts(&self.client, &gateways, default).await?;
        Ok(conflicts.first().map(ToString::to_string))
    }

    /// Fails if a restart would make the deployment stop closing orders, or close those of an unwatched shop.
    async fn check_live(&self, settings: &RoleSettings, orders: &OrderLocation) -> Result<(), Failure> {
        if settings.mode.watch {
            let problem = format!("{} would stop Overdue from closing orders", env::OVERDUE_WATCH);
            return Err(Failure::settings(format!(
                "{problem}: remove it, or run `overdue watch start`"
            )));
        }

        let Some((place, address)) = orders.shop_address() else {
            return Ok(());
        };

        // A live deployment may keep its registered shop, but must watch a new one first.
        let known =
            store::registered_services::registered_service_names(&self.client, ServiceKind::OrderService).await?;
        if self.has_run && (known.is_empty() || known.contains(&address)) {
            return Ok(());
        }

        Err(Failure::settings(format!(
            "Overdue is live, and would close orders in {place} at {address} without a dry run. Run \
             `overdue watch start` first. After a trial with a copy of the shop, start with an empty database \
             (docs/operations/server.md#start-again)"
        )))
    }
}

/// Returns the number of the newest migration, or 0.
async fn schema_version(client: &Client) -> Result<i64, StoreError> {
    let is_empty: bool = client
        .query_value("select to_regclass('overdue_migrations') is null", &[])
        .await?;
    if is_empty {
        return Ok(0);
    }

    let newest = "select coalesce(max(version), 0) from overdue_migrations";
    Ok(client.query_value(newest, &[]).await?)
}
