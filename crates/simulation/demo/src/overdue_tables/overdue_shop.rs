//! Simulated shop whose orders are in Overdue's tables.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use database::{Client, SqlxPool};
use order::OrderId;
use shop::{Counts, Item, NewOrder, Stock};
use store::check::Audit;
use support::boxed;
use tokio::sync::watch;

use super::customer::{Customer, Delay, trades};
use super::summary::{ShopFigures, payments_match_orders};
use crate::arrivals::Arrivals;
use crate::customer_mix::{Behaviour, LONG_TIMEOUT_S, THINKING_TIME_MAX, behaviour, has_long_timeout, timeout_s};
use crate::error::DemoError;
use crate::gateway::{DemoGateway, ShopProfile};
use crate::recovery::Recoveries;
use crate::report::Report;
use crate::sales::{OrderIds, Sales};
use crate::visits::{self, DemoShop, Traffic, Visit, VisitCounts};

/// The shop's own service receives the reminders and passes them on to customers. The flags shorten the time of the
/// reminder, and the wait before Overdue queries a missing trade again, because orders last only seconds.
const PROFILE: ShopProfile = ShopProfile {
    event: "order.expiring",
    flags: &["--remind-before", "3s", "--gateway-look-again-after", "2s"],
};

/// Simulated shop whose orders are in Overdue's tables.
pub struct OverdueShop {
    pool: SqlxPool,
    gateway: Arc<DemoGateway>,
    /// Prefix of the IDs and SKUs of this run, which separates them from those of other runs.
    prefix: String,
    skus: u32,
    arrivals: Arrivals,
    /// IDs of the orders whose reminders have arrived.
    reminded: watch::Receiver<HashSet<String>>,
}

impl DemoShop for OverdueShop {
    async fn place_order(&self, number: u32) -> Result<Visit, DemoError> {
        let customer = self.customer(number);
        customer.place_order().await?;
        Ok(Box::pin(customer.decide()))
    }

    async fn counts(&self) -> Result<Counts, DemoError> {
        Ok(shop::counts(&mut *self.pool.get().await?, &self.prefix).await?)
    }

    /// Returns true if no order is pending, no trade can be paid, Overdue has recorded all refunds of the gateways as
    /// succeeded, and every payment has paid an order or was refunded.
    async fn is_settled(&self, visits: &VisitCounts) -> Result<bool, DemoError> {
        let counts = self.counts().await?;
        let ledger = self.gateway.counts();

        let are_refunds_recorded = counts.refunded >= ledger.refunds;
        Ok(counts.pending == 0
            && ledger.open == 0
            && are_refunds_recorded
            && payments_match_orders(visits, counts, ledger))
    }
}

impl OverdueShop {
    /// Size of the connection pool, which customers and progress queries share.
    pub const CONNECTIONS: usize = 10;

    /// Starts the simulated gateways for this shop.
    #[boxed(?Send)]
    pub async fn start_gateway() -> Result<DemoGateway, DemoError> {
        DemoGateway::start(PROFILE).await
    }

    /// Creates a shop with more than enough stock of every SKU for all orders.
    #[boxed(?Send)]
    pub async fn open(pool: SqlxPool, gateway: DemoGateway, arrivals: Arrivals, skus: u32) -> Result<Self, DemoError> {
        let id = uuid::Uuid::now_v7().simple().to_string();
        // The first 12 digits of a UUIDv7 are its timestamp.
        let prefix = format!("demo-{}-", &id[..12]);
        let reminded = collect_reminders(&gateway);
        let shop = Self {
            pool,
            gateway: Arc::new(gateway),
            prefix,
            skus,
            arrivals,
            reminded,
        };

        let quantity = i64::from(arrivals.orders_max() / skus + 1) * 10;
        let mut connection = shop.pool.get().await?;
        for number in 0..skus {
            shop::add_stock(&mut connection, &shop.sku(number), quantity).await?;
        }
        drop(connection);

        Ok(shop)
    }

    /// Serves the customers, and waits until their orders are settled.
    #[boxed(?Send)]
    pub async fn serve(&self, traffic: &Traffic) -> Result<VisitCounts, DemoError> {
        visits::serve(self, traffic).await
    }

    /// Compares orders and stock with the visits and the trades. Overdue's roles must have stopped.
    #[boxed(?Send)]
    pub async fn report(
        &self,
        client: &Client,
        visits: VisitCounts,
        stock_before: Stock,
        audit: Audit,
    ) -> Result<Report, DemoError> {
        let mut connection = self.pool.get().await?;
        let outcome = ShopFigures {
            visits,
            orders: shop::summary(&mut connection, &self.prefix).await?,
            ledger: self.gateway.counts(),
            stock_before,
            stock_after: shop::stock(&mut connection, &self.prefix).await?,
            revived: shop::revived(&mut connection, &self.prefix).await?,
            recoveries: Recoveries::read(client, &self.gateway).await?,
            hooks: self.gateway.hooks(),
            audit,
        };

        Ok(Report {
            lines: outcome.summary(),
            problems: outcome.problems(),
        })
    }

    /// Returns the sales so far.
    pub fn sales(&self) -> Sales {
        Sales::at(&self.gateway, OrderIds::Prefix(self.prefix.clone()))
    }

    fn sku(&self, number: u32) -> String {
        format!("{}sku-{:04}", self.prefix, number % self.skus)
    }

    /// Returns the total stock of this run's SKUs.
    #[boxed(?Send)]
    pub async fn stock(&self) -> Result<Stock, DemoError> {
        Ok(shop::stock(&mut *self.pool.get().await?, &self.prefix).await?)
    }

    fn customer(&self, number: u32) -> Customer {
        let behaviour = behaviour(number);
        let is_long = self.arrivals.is_timed() && has_long_timeout(number);
        let timeout_s = if is_long {
            LONG_TIMEOUT_S
        } else {
            timeout_s(number, behaviour)
        };
        let order = self.order(number, timeout_s);

        Customer {
            pool: self.pool.clone(),
            gateway: Arc::clone(&self.gateway),
            behaviour,
            // Some of the paying customers pay only after a reminder or after the close, so that the demo shows both.
            delay: match behaviour {
                Behaviour::Pay if number.is_multiple_of(4) => Delay::UntilReminder(self.reminded.clone()),
                Behaviour::PayAtGateway if number % 3 == 1 && !is_long => Delay::UntilClosed,
                _ => Delay::Thinking(THINKING_TIME_MAX * (1 + number % 10) / 10),
            },
            trades: if behaviour.has_trade() {
                trades(&order.id, number, behaviour)
            } else {
                Vec::new()
            },
            order,
        }
    }

    /// Returns the order of customer `number`. The arithmetic only varies SKUs, quantities and amounts.
    fn order(&self, number: u32, timeout_s: u64) -> NewOrder {
        let items = (0..=number % 3).map(|line| Item {
            sku: self.sku(number + line * 31),
            quantity: i64::from(1 + (number + line) % 3),
        });

        NewOrder {
            // The ID has only ASCII letters, digits and hyphens, and so is valid.
            id: OrderId::new(&format!("{}{number}", self.prefix)).unwrap_or_else(|error| unreachable!("{error}")),
            amount_minor: 1_000 + i64::from(number),
            currency: "CNY".to_owned(),
            items: items.collect(),
            gateway: None,
            payment_timeout: Duration::from_secs(timeout_s),
        }
    }
}

/// Collects the IDs of the orders whose reminders arrive at the shop's own service, until the simulator stops. The
/// service subscribes to no other events.
fn collect_reminders(gateway: &DemoGateway) -> watch::Receiver<HashSet<String>> {
    let mut events = gateway.events();
    let (sender, reminded) = watch::channel(HashSet::new());

    tokio::spawn(async move {
        while let Some(event) = events.recv().await {
            sender.send_modify(|ids| ids.extend(event["subject"].as_str().map(str::to_owned)));
        }
    });

    reminded
}
