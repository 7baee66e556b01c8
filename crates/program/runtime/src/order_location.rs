//! Location of the orders: Overdue's database, or a service or a database of the shop.
//!
//! A further location needs an `OrderBackend` in `shop-orders` or an `OrderStore`, a variant here and in
//! `store/src/orders/order_location.rs`, and a migration, because the table `order_book` can represent only these
//! three.

use std::sync::Arc;
use std::time::Duration;

use connector::{Connector, Hooks};
use database::Client;
use doctor::copied_database::register_services;
use dry_run::OrderReader;
use helpdesk::{Helpdesk, ShopAccess};
use order::LatePayments;
use reconcile::{OrderSource, ServiceOrders, ShopOrders, StoredOrders};
use settings::failure::Failure;
use settings::{DatabaseSettings, ShopSettings};
use shop_orders::{OrderBackend, RemoteStore, ShopHooks, ShopService, ShopServiceSettings, TableBackend};
use signed_http::Environment;
use store::orders::order_checks::OrderChecks;
use store::orders::remote::RemoteOrderTable;
use store::orders::{OrderStore, PostgresStore};
use store::registered_services::ServiceKind;
use tokio_util::sync::CancellationToken;
use worker::{Gateways, OrderChecker, PassiveClose, SharedStore};

use crate::servers;

/// Time limit for a change that a command or a client requests. It gets one attempt, whereas a worker retries a slow
/// batch in parts.
const REQUEST_TIME_MAX: Duration = Duration::from_secs(5);

/// Location of the orders.
#[derive(Clone)]
pub enum OrderLocation {
    /// The database, in Overdue's tables or in views over the shop's own.
    Database,
    /// A service of the shop.
    ShopService(Arc<ShopService>),
    /// A database of the shop, with the payment service and the hooks that its file names.
    ShopTables(Arc<dyn Connector>, Option<Arc<ShopService>>, ShopHooks),
}

impl OrderLocation {
    /// Returns the location for a process or command that settles orders.
    pub fn of(settings: &ShopSettings) -> Result<Self, Failure> {
        let mut location = Self::for_reading(settings)?;
        if let Self::ShopTables(database, _, hooks) = &mut location {
            *hooks = ShopHooks::new(settings.hook.hooks(database.profile())?, settings.calls_in_flight_max());
        }

        Ok(location)
    }

    /// Returns the location without the shop's hooks, so that a caller that settles no orders needs no key for them.
    pub fn for_reading(settings: &ShopSettings) -> Result<Self, Failure> {
        if let Some(database) = settings.tables()? {
            let payments = match database.profile().payment_service.clone() {
                Some(url) => shop_service(settings, move |settings| settings.payment_service(&url).map(Some))?,
                None => None,
            };
            return Ok(Self::ShopTables(database, payments, ShopHooks::default()));
        }

        let service = shop_service(settings, ShopSettings::service)?;
        Ok(service.map_or(Self::Database, Self::ShopService))
    }

    /// Returns the order store, which uses these connections.
    pub fn store(&self, client: &Client) -> Arc<dyn OrderStore> {
        self.store_with(client, PostgresStore::new(client.clone()))
    }

    /// As [`Self::store`], for requests about single orders.
    pub fn store_for_requests(&self, client: &Client) -> Arc<dyn OrderStore> {
        self.store_with(client, PostgresStore::with_time_limit(client.clone(), REQUEST_TIME_MAX))
    }

    /// Returns read-only access to the orders.
    pub fn reader(&self, client: &Client) -> OrderReader {
        OrderReader::new(client, self.remote(client))
    }

    /// Returns a checker with an order store of its own. `stop` ends the closes that continue in the background.
    pub fn checker(&self, client: &Client, gateways: &Gateways, stop: CancellationToken) -> OrderChecker {
        let store = SharedStore::new(self.store_for_requests(client));
        let passive = PassiveClose::new(&store, gateways, stop);
        let preview = Arc::new(self.reader(client));

        OrderChecker::new(&passive, &store, gateways, preview, OrderChecks::new(client.clone()))
    }

    /// Returns the orders for a reconciliation, with the trades that Overdue has recorded.
    pub fn order_source(&self, client: &Client) -> Arc<dyn OrderSource> {
        match self {
            Self::Database => Arc::new(StoredOrders::new(client)),
            Self::ShopService(service) => Arc::new(ServiceOrders::new(service.clone(), client)),
            Self::ShopTables(database, ..) => Arc::new(ShopOrders::new(Arc::clone(database)).with_records(client)),
        }
    }

    /// Returns read access for searching and explaining orders.
    pub fn helpdesk(&self, client: &Client) -> Helpdesk {
        let shop = match self {
            Self::Database => ShopAccess::None,
            Self::ShopService(service) => ShopAccess::Service(Arc::clone(service)),
            Self::ShopTables(database, ..) => ShopAccess::Tables(Arc::clone(database)),
        };

        Helpdesk {
            client: client.clone(),
            shop,
        }
    }

    fn store_with(&self, client: &Client, tables: PostgresStore) -> Arc<dyn OrderStore> {
        match self.remote(client) {
            None => Arc::new(tables),
            Some(shop) => Arc::new(RemoteStore::new(shop, RemoteOrderTable::in_store(tables))),
        }
    }

    fn remote(&self, client: &Client) -> Option<Arc<dyn OrderBackend>> {
        match self {
            Self::Database => None,
            Self::ShopService(service) => Some(service.clone()),
            Self::ShopTables(database, payments, hooks) => {
                let shop = TableBackend::new(Arc::clone(database), client.clone()).with_hooks(hooks.clone());
                Some(Arc::new(shop.with_payment_service(payments.clone())))
            }
        }
    }

    /// Returns the database of the shop, if it has the orders.
    pub fn tables(&self) -> Option<&dyn Connector> {
        match self {
            Self::ShopTables(database, ..) => Some(&**database),
            Self::Database | Self::ShopService(_) => None,
        }
    }

    /// Returns the hooks of a shop file.
    pub fn hooks(&self) -> Hooks {
        match self {
            Self::ShopTables(.., hooks) => hooks.clients(),
            Self::Database | Self::ShopService(_) => Hooks::default(),
        }
    }

    /// Returns the service of the shop, if it has the orders.
    pub(crate) fn service(&self) -> Option<Arc<ShopService>> {
        match self {
            Self::ShopService(service) => Some(Arc::clone(service)),
            Self::Database | Self::ShopTables(..) => None,
        }
    }

    /// Registers the location when a process that settles orders starts. Fails if the deployment uses another location,
    /// or if this database is a copy of one that uses the same shop.
    pub(crate) async fn register(&self, client: &Client) -> Result<(), Failure> {
        if let Err(error) = store::orders::order_location::set_function_search_paths(client).await {
            tracing::warn!(%error, "functions in the database cannot find their tables: run `overdue migrate`");
        }

        if let Some(conflict) =
            store::orders::order_location::register_order_location(client, self.registered()).await?
        {
            return Err(Failure::settings(conflict));
        }

        match self.shop_address() {
            Some((_, address)) => register_services(client, ServiceKind::OrderService, &[(&address, &address)]).await?,
            None => warn_of_orders_on_hold(client).await,
        }

        self.log_if_remote();
        Ok(())
    }

    /// Checks the location when a process that only reads orders starts. Fails if the deployment uses another one.
    pub async fn check(&self, client: &Client) -> Result<(), Failure> {
        if let Some(conflict) =
            store::orders::order_location::order_location_conflict(client, self.registered()).await?
        {
            return Err(Failure::settings(conflict));
        }

        self.log_if_remote();
        Ok(())
    }

    /// Checks the location for a command that settles an order. Fails like [`Self::check`], and also before the
    /// first process has started, because the default gateway and the orders on hold are unknown until then.
    pub async fn verify(&self, client: &Client) -> Result<(), Failure> {
        if store::orders::order_location::registered_order_location(client)
            .await?
            .is_none()
        {
            return Err(Failure::settings(
                "Overdue has not run on this database yet: start `overdue run` first",
            ));
        }
        if let Some(conflict) =
            store::orders::order_location::order_location_conflict(client, self.registered()).await?
        {
            return Err(Failure::settings(conflict));
        }

        if let Some((_, address)) = self.shop_address() {
            register_services(client, ServiceKind::OrderService, &[(&address, &address)]).await?;
        }
        Ok(())
    }

    fn log_if_remote(&self) {
        let Some((place, address)) = self.shop_address() else {
            return;
        };

        match self {
            Self::ShopTables(..) => tracing::info!(database = address, "orders are in {place}"),
            _ => tracing::info!(service = address, "orders are in {place}"),
        }
    }

    /// Returns the location as processes register it in the database.
    pub fn registered(&self) -> store::orders::order_location::OrderLocation {
        match self {
            Self::Database => store::orders::order_location::OrderLocation::Database,
            Self::ShopService(_) => store::orders::order_location::OrderLocation::ShopService,
            Self::ShopTables(database, ..) => {
                store::orders::order_location::OrderLocation::ShopTables(database.profile().table.clone())
            }
        }
    }

    /// Returns a description for error messages, such as "the shop's service at HOST", or `None` if the orders are in
    /// Overdue's database.
    pub fn shop(&self) -> Option<String> {
        self.shop_address()
            .map(|(place, address)| format!("{place} at {address}"))
    }

    /// Returns the kind of the place that has the orders, and the address under which it is registered.
    pub fn shop_address(&self) -> Option<(&'static str, String)> {
        match self {
            Self::Database => None,
            Self::ShopService(service) => Some(("the shop's service", service.host())),
            Self::ShopTables(database, ..) => Some(("the shop's database", database.profile().address.clone())),
        }
    }
}

async fn warn_of_orders_on_hold(client: &Client) {
    match store::check::held_orders_finding(client).await {
        Ok(Some(finding)) => tracing::warn!(advice = finding.advice, "{}: {}", finding.object, finding.problem),
        Ok(None) => {}
        Err(error) => tracing::warn!(%error, "cannot check whether old orders are on hold"),
    }
}

/// Returns the client for a service of the shop, or `None` if `read` finds no settings for one. The client calls `read`
/// again when its secret may have changed, so that a new secret needs no restart.
fn shop_service(
    settings: &ShopSettings,
    read: impl Fn(&ShopSettings) -> Result<Option<ShopServiceSettings>, Failure> + Send + Sync + 'static,
) -> Result<Option<Arc<ShopService>>, Failure> {
    let Some(service) = read(settings)? else {
        return Ok(None);
    };

    let environment = Environment::system(service.call_timeout).map_err(Failure::settings)?;
    let service = ShopService::new(&service, environment).map_err(Failure::settings)?;

    let settings = settings.clone();
    let reread = move || {
        read(&settings)
            .ok()?
            .map(|service| (service.secret, service.old_secret))
    };

    Ok(Some(Arc::new(service.with_secret_reload(reread))))
}

/// Fails if late payments are to be accepted although the orders are in the shop's tables.
pub fn check_late_payments(
    location: &store::orders::order_location::OrderLocation,
    treatment: LatePayments,
) -> Result<(), Failure> {
    match (location, treatment) {
        (store::orders::order_location::OrderLocation::ShopTables(_), LatePayments::Accept) => Err(Failure::settings(
            "late payments cannot be accepted for orders of a shop file, because only the shop itself can undo a \
             close: unset OVERDUE_LATE_PAYMENTS, and see docs/reference/shop-file.md#payments",
        )),
        _ => Ok(()),
    }
}

/// Fails if a gateway is configured although the shop file has no amounts, with which payments must be compared.
pub fn check_amounts(tables: Option<&dyn Connector>, gateways: &Gateways) -> Result<(), Failure> {
    if gateways.is_empty() || tables.is_none_or(|tables| tables.profile().has_amounts) {
        return Ok(());
    }

    Err(Failure::settings(
        "a payment gateway is configured, but the shop file has no amounts: add `amount_minor`, `currency` and \
         `trades` under [orders] (docs/reference/shop-file.md#payments)",
    ))
}

/// Returns true if processes have registered that the shop has the orders.
pub async fn are_remote(database: &DatabaseSettings) -> Result<bool, Failure> {
    let client = servers::single_client(database)?;
    let conflict = store::orders::order_location::order_location_conflict(
        &client,
        store::orders::order_location::OrderLocation::Database,
    )
    .await?;
    Ok(conflict.is_some())
}
