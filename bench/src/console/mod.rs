//! Response times of the console's start page and search, with many orders and with few.

use std::collections::BTreeMap;
use std::time::Instant;

use anyhow::{Result, ensure};
use tests::{World, repository};

use crate::calibration::Calibration;
use crate::results::{Measurement, Run};

/// Names of the measurements.
pub(crate) const OWN_TABLES: &str = "console_own_tables";
pub(crate) const SHOP_FILE: &str = "console_shop_file";

/// Labels of their further values.
pub(crate) const START_PAGE: &str = "first start page, ms";
pub(crate) const SLOWEST_SEARCH: &str = "slowest search, ms";

/// Number of orders of the baseline.
const FEW_ORDERS: u32 = 2000;

/// Number of orders that a run searches for. `fill.sql` gives a refund to every hundredth order.
const SEARCHED_ORDERS: u32 = FEW_ORDERS / 100;

/// Measures orders in Overdue's tables, and then the same rows as copies of a shop file's orders.
pub(crate) async fn measure(calibration: &Calibration, orders: u32, runs: usize) -> Result<Vec<Measurement>> {
    let mut large = Deployment::with_orders(orders).await;
    let mut small = Deployment::with_orders(FEW_ORDERS).await;
    let mut measured = Vec::new();

    for (name, location) in [(OWN_TABLES, "Overdue's tables"), (SHOP_FILE, "a shop's PostgreSQL")] {
        if name == SHOP_FILE {
            large.add_shop().await;
            small.add_shop().await;
        }

        let run = async || {
            let limit = small.run().await?.rate;
            Ok(Run {
                limit,
                ..large.run().await?
            })
        };
        let description = format!("console searches with {orders} orders in {location}");
        let measurement = Measurement::new(name, description, calibration.repeat(runs, run).await?);
        measured.push(measurement.compared_with("the same with 2000 orders"));
    }

    large.world.close().await;
    small.world.close().await;
    Ok(measured)
}

/// Database with the orders of one month.
struct Deployment {
    world: World,
    orders: u32,
    has_shop: bool,
}

impl Deployment {
    async fn with_orders(orders: u32) -> Self {
        let world = World::new().await;
        world.execute(&format!(include_str!("fill.sql"), orders = orders)).await;
        world.execute("vacuum analyze").await;

        Self {
            world,
            orders,
            has_shop: false,
        }
    }

    async fn add_shop(&mut self) {
        self.world.execute(include_str!("shop.sql")).await;
        self.world.execute("vacuum analyze sales").await;
        self.has_shop = true;
    }

    /// Starts a process, so that the first requests find nothing in its caches.
    async fn run(&self) -> Result<Run> {
        let mut command = self
            .world
            .command(&["run", "--only", "console", "--listen", "127.0.0.1:0"]);
        if self.has_shop {
            command
                .env("OVERDUE_SHOP_FILE", repository("bench/src/console/shop.toml"))
                .env("OVERDUE_SHOP_DATABASE_URL", &self.world.database_url);
        }

        let process = self.world.start_command(command);
        let console = format!("{}/console", process.http_base().await);
        let client = reqwest::Client::new();

        let start_ms = response_ms(&client, &console, "CNY").await?;
        let mut searches_ms = Vec::new();
        for (text, expected) in self.searches() {
            searches_ms.push(response_ms(&client, &format!("{console}/orders?id={text}"), &expected).await?);
        }
        process.stop().await;

        let slowest_ms = searches_ms.iter().copied().fold(0.0, f64::max);
        Ok(Run {
            rate: Some(1000.0 * searches_ms.len() as f64 / searches_ms.iter().sum::<f64>()),
            extra: BTreeMap::from([(START_PAGE, start_ms), (SLOWEST_SEARCH, slowest_ms)]),
            ..Run::default()
        })
    }

    /// Returns the texts to search for, each with a text that the resulting page must have.
    fn searches(&self) -> Vec<(String, String)> {
        const ORDER_PAGE: &str = "class=\"headline";

        let mut prefixes = vec!["trade-", "transaction-", "refund-"];
        prefixes.extend(self.has_shop.then_some("number-"));

        let mut searches = Vec::new();
        for id in (1..=SEARCHED_ORDERS).map(|index| index * self.orders / SEARCHED_ORDERS) {
            // The shop's customers know only its order numbers, so an ID leads to a list instead of the order.
            let page_for_id = if self.has_shop {
                format!("href=\"orders/{id}\"")
            } else {
                ORDER_PAGE.to_owned()
            };

            searches.push((id.to_string(), page_for_id));
            searches.extend(
                prefixes
                    .iter()
                    .map(|prefix| (format!("{prefix}{id}"), ORDER_PAGE.to_owned())),
            );
            searches.push((format!("missing-{id}"), format!("missing-{id}")));
        }
        searches
    }
}

/// Returns the time until the whole page has arrived, including the redirect from a search to its order.
async fn response_ms(client: &reqwest::Client, url: &str, expected: &str) -> Result<f64> {
    let started = Instant::now();
    let page = client.get(url).send().await?.text().await?;
    let elapsed = started.elapsed();

    ensure!(page.contains(expected), "{url} lacks {expected}: {page}");
    Ok(elapsed.as_secs_f64() * 1000.0)
}
