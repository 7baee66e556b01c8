//! Rows that PostgreSQL reads for the report of a dry run, before and after the table of orders grows tenfold.

use anyhow::{Result, ensure};
use database::Purpose;
use tests::{WatchReport, read_by, repository};
use tokio::process::Command;

use crate::results::{Measurement, Run};
use crate::servers::Servers;
use crate::stage::{Orders, Stage};

// Names of the measurements.
pub(crate) const OWN_TABLES: &str = "report_own_tables";
pub(crate) const SHOP_FILE: &str = "report_shop_file";

// Keys in `Run::extra`.
pub(crate) const ROWS: &str = "rows and index entries read";
pub(crate) const ROWS_OF_TENTH: &str = "with a tenth of the paid orders";

/// Number of pending orders.
const WATCHED: u32 = 100;

/// Measures each location once, because the results are counts.
pub(crate) async fn measure(servers: &Servers, paid: u32) -> Result<Vec<Measurement>> {
    let mut measured = Vec::new();

    for (name, location) in [(OWN_TABLES, "Overdue's tables"), (SHOP_FILE, "a shop's PostgreSQL")] {
        let deployment = Deployment {
            stage: Stage::new(servers).await,
            has_shop: name == SHOP_FILE,
        };
        deployment.add_pending(paid + 1).await?;
        deployment.watch().await;

        let mut run = Run::default();
        for (label, first, last) in [(ROWS_OF_TENTH, 1, paid / 10), (ROWS, paid / 10 + 1, paid)] {
            deployment.add_paid(first, last).await;
            run.extra.insert(label, deployment.rows_per_report().await?);
        }
        deployment.stage.world.close().await;

        let description = format!("report of a dry run: {WATCHED} pending and {paid} paid orders in {location}");
        measured.push(Measurement::new(name, description, vec![run]));
    }

    Ok(measured)
}

struct Deployment {
    stage: Stage,
    has_shop: bool,
}

impl Deployment {
    /// Creates the watched orders. The shop's table has no index except its primary key.
    async fn add_pending(&self, first_id: u32) -> Result<()> {
        if !self.has_shop {
            let deadline = self.stage.seconds_from_now(1800.0).await?;
            return self.stage.seed(Orders::due_at(deadline, WATCHED)).await;
        }

        let create = format!(
            "create table sales (id bigserial primary key, status text, placed_at timestamptz, amount_minor bigint);
             insert into sales select {first_id} + n, 'pending', now(), 1999 from generate_series(0, {WATCHED} - 1) n"
        );
        self.stage.world.execute(&create).await;
        Ok(())
    }

    /// Starts a dry run, and stops its process again, because the server would count its reads too.
    async fn watch(&self) {
        let process = self.stage.world.start_command(self.command(&["run", "--watch"]));
        let listed = "select count(listed_at) from watch_mode";
        self.stage.wait_for_count("the orders are listed", listed, 1).await;
        process.stop().await;
    }

    async fn add_paid(&self, first_id: u32, last_id: u32) {
        let insert = if self.has_shop {
            "insert into sales select n, 'paid', at, 1999"
        } else {
            "insert into orders (id, status, payment_deadline, paid_at, amount_minor, currency)
             select n, 'paid', at, at, 1999, 'CNY'"
        };
        let fill = format!(
            "set local session_replication_role = replica;
             {insert} from generate_series({first_id}, {last_id}) n, (select now() - interval '1 month' as at) old"
        );

        self.stage.world.execute(&fill).await;
        self.stage.world.execute("vacuum analyze").await;
    }

    async fn rows_per_report(&self) -> Result<f64> {
        let client = self.stage.world.client(1, Purpose::Shop);
        let mut seen = None;
        let report = async { seen = WatchReport::of(self.command(&["watch"])).await.0["pending"]["seen"].as_u64() };
        let reads = read_by(&client, "orders|sales", report).await;

        ensure!(seen == Some(WATCHED.into()), "the report has {seen:?} pending orders");
        Ok(reads.total() as f64)
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = self.stage.world.command(arguments);
        if self.has_shop {
            command
                .env("OVERDUE_SHOP_FILE", repository("bench/src/dry_run/shop.toml"))
                .env("OVERDUE_SHOP_DATABASE_URL", &self.stage.world.database_url);
        }
        command
    }
}
