//! Opens the orders, the accounts and, in a deployment, Overdue's records. Nothing is registered.

use std::sync::Arc;

use connector::Connector;
use database::Client;
use reconcile::{Account, OrderSource, Records, ShopOrders, StoredRecords};
use runtime::gateways::{gateways, registered_gateways};
use runtime::order_location::OrderLocation;
use runtime::servers;
use settings::failure::Failure;
use settings::{DatabaseSettings, GatewaySettings, ShopSettings};
use shop_orders::ShopHooks;
use store::registered_services::ServiceKind;
use support::bilingual::Bilingual;
use support::both;
use terminal::output::{escape, print_to_stderr};
use worker::Gateways;

const WITHOUT_DEPLOYMENT: &str =
    "To compare a shop's tables without Overdue's own database, unset OVERDUE_DATABASE_URL and give only --shop-file.";

/// Inputs of a reconciliation, apart from the statements.
pub(super) struct Sources {
    pub(super) accounts: Vec<Arc<dyn Account>>,
    /// Gateways that have settings or are registered, each with the description of its account.
    pub(super) known_accounts: Vec<(String, String)>,
    pub(super) orders: Arc<dyn OrderSource>,
    pub(super) records: Option<Box<dyn Records>>,
    /// Line of the report that names the orders and records.
    pub(super) description: Bilingual,
}

impl Sources {
    /// Uses the deployment if the settings name Overdue's database, and otherwise only the shop file.
    pub(super) async fn open(
        database: &DatabaseSettings,
        shop: &ShopSettings,
        settings: &GatewaySettings,
    ) -> Result<Self, Failure> {
        // Files can be compared without the credentials that a default gateway otherwise requires.
        let settings = GatewaySettings {
            default: None,
            ..settings.clone()
        };

        if database.is_set() {
            Self::of_deployment(database, shop, &settings).await
        } else {
            Self::of_shop_file(shop, &settings)
        }
    }

    async fn of_deployment(
        database: &DatabaseSettings,
        shop: &ShopSettings,
        settings: &GatewaySettings,
    ) -> Result<Self, Failure> {
        let location = location(shop)?;
        let client = connect(database, &location)
            .await
            .map_err(|failure| failure.with_advice(WITHOUT_DEPLOYMENT))?;
        warn_of_other_address(&location, &client).await?;
        location.tables().map_or(Ok(()), check_trades)?;

        let gateways = registered_gateways(settings, &client).await?;
        let registered = store::money::gateways::registered_gateways(&client).await?;
        let registered = registered
            .into_iter()
            .filter_map(|gateway| Some((gateway.name, gateway.account?)));

        let description = match location.shop().map(|place| escape(&place)) {
            Some(place) => both!(
                "Orders: {place}, with Overdue's records",
                "订单来源：{place}，含 Overdue 的记录"
            ),
            None => both!(
                "Orders: Overdue's database, with Overdue's records",
                "订单来源：Overdue 的数据库，含 Overdue 的记录",
            ),
        };
        Ok(Self {
            accounts: reconcile::accounts(&gateways),
            known_accounts: registered.chain(configured_accounts(&gateways)).collect(),
            orders: location.order_source(&client),
            records: Some(Box::new(StoredRecords::new(client))),
            description,
        })
    }

    fn of_shop_file(shop: &ShopSettings, settings: &GatewaySettings) -> Result<Self, Failure> {
        let Some(tables) = shop.read_only_tables()? else {
            return Err(Failure::settings(
                "this command needs --shop-file (see docs/guides/reconcile.md), or the --database-url \
                 (OVERDUE_DATABASE_URL) of a deployment; to use the installed settings, run it with sudo",
            ));
        };
        check_trades(&*tables)?;

        let gateways = gateways(settings)?;
        let address = escape(&tables.profile().address);
        Ok(Self {
            accounts: reconcile::accounts(&gateways),
            known_accounts: configured_accounts(&gateways).collect(),
            orders: Arc::new(ShopOrders::new(tables)),
            records: None,
            description: both!(
                "Orders: the shop's database at {address}, without Overdue's records",
                "订单来源：商城数据库 {address}，不含 Overdue 的记录"
            ),
        })
    }
}

fn configured_accounts(gateways: &Gateways) -> impl Iterator<Item = (String, String)> + use<> {
    let clients = gateways.account_clients().into_iter();
    clients.map(|(name, client)| (name, client.account()))
}

/// Returns the location of the orders. A shop file that cannot close or pay them is still sufficient for reading.
fn location(shop: &ShopSettings) -> Result<OrderLocation, Failure> {
    OrderLocation::for_reading(shop).or_else(|failure| {
        let tables = shop.read_only_tables()?.ok_or(failure)?;
        Ok(OrderLocation::ShopTables(tables, None, ShopHooks::default()))
    })
}

/// Connects to a deployment. Fails if its records are about orders in another location.
async fn connect(database: &DatabaseSettings, location: &OrderLocation) -> Result<Client, Failure> {
    let client = servers::migrated_client(database).await?;
    servers::check_columns(&client).await?;

    match store::orders::order_location::order_location_conflict(&client, location.registered()).await? {
        Some(conflict) => Err(Failure::settings(conflict)),
        None => Ok(client),
    }
}

/// Warns of a shop at an address that no process has used. This is not an error, because it may be a replica.
async fn warn_of_other_address(location: &OrderLocation, client: &Client) -> Result<(), Failure> {
    let Some((place, address)) = location.shop_address() else {
        return Ok(());
    };

    let known = store::registered_services::registered_service_names(client, ServiceKind::OrderService).await?;
    if !known.contains(&address) {
        print_to_stderr(format_args!(
            "warning: this deployment has not used {place} at {}, so its records may be about other orders",
            escape(&address)
        ));
    }

    Ok(())
}

/// Fails if no order can have a trade, because every payment would then be unknown.
fn check_trades(tables: &dyn Connector) -> Result<(), Failure> {
    if tables.profile().has_trades {
        return Ok(());
    }

    Err(Failure::settings(
        "the shop file has no `trades` under [orders], so payments cannot be matched with orders: add the query that \
         returns their trade numbers (docs/reference/shop-file.md#payments)",
    ))
}
