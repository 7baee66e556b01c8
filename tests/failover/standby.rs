//! PostgreSQL has a standby, and every process has both hosts in its URL.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use gateway_sim::Simulator;
use order::OrderId;
use sqlx::{AssertSqlSafe, Connection as _, PgConnection};
use tests::{
    Customers, Process, Shop, World, env, eventually, fast_gateway_command, restore_servers, run_script, simulator,
};
use url::Url;

use crate::ScenarioOutcome;

/// A primary and its standby.
struct Pair {
    world: World,
    shop: Shop,
    /// `postgres://…` with both hosts.
    url: String,
    standby_url: String,
}

/// With synchronous replication, a failover loses nothing.
pub(crate) async fn synchronous() -> ScenarioOutcome {
    let pair = Pair::start().await;
    pair.execute_on_primary("alter system set synchronous_standby_names = '*'")
        .await;
    pair.execute_on_primary("select pg_reload_conf()").await;
    let synchronous_standbys = "select count(*) from pg_stat_replication where sync_state = 'sync'";
    eventually("the standby is synchronous", async || {
        pair.shop.query_i64(synchronous_standbys).await == 1
    })
    .await;

    let roles = pair.start_roles();
    let customers = Customers::start(&pair.shop, "c");
    pair.shop.wait_for_more_closes(50).await;

    let failed_at = pair.fail_over().await;
    pair.shop.wait_for_more_closes(1).await;
    let recovery_time = failed_at.elapsed();
    pair.shop.wait_for_more_closes(50).await;
    let orders = customers.stop().await;
    pair.shop.wait_until_idle().await;

    let statuses = pair.shop.statuses().await;
    let lost_orders = orders.iter().filter(|id| !statuses.contains_key(id.as_str())).count();
    assert_eq!(lost_orders, 0, "confirmed orders were lost");
    pair.shop.run_cli(&pair.world, &["audit"]).await;

    pair.finish(roles).await;
    ScenarioOutcome {
        recovery_time,
        orders: orders.len(),
        lost_orders,
        remarks: "nothing was lost".to_owned(),
    }
}

/// The promoted standby lacks the last commits: new orders, payments, and closes whose messages were acknowledged.
pub(crate) async fn behind() -> ScenarioOutcome {
    const PAID: usize = 20;
    let pair = Pair::start().await;
    let simulator = simulator().await;
    let mut command = fast_gateway_command(&pair.world, &simulator, "relay,worker,sweep");
    command.env("OVERDUE_DATABASE_URL", &pair.url);
    let roles = pair.world.start_command(command);
    roles.wait_for_log("running").await;

    // Orders that will be paid after replication stops: at a gateway, or in cash.
    let mut gateway_orders = Vec::new();
    let mut cash_orders = Vec::new();
    let due = Duration::from_secs(15);
    let refunded = pair.create_wechat_order(&simulator, "refunded", due).await;
    for number in 0..PAID {
        let gateway_order = pair
            .create_wechat_order(&simulator, &format!("wechat-{number}"), due)
            .await;
        gateway_orders.push(gateway_order);
        let cash_order = pair.shop.try_create_order(&format!("cash-{number}"), None, due).await;
        cash_orders.push(cash_order.expect("an order"));
    }

    let customers = Customers::start(&pair.shop, "c");
    pair.shop.wait_for_more_closes(50).await;
    let replicated = pair.shop.statuses().await;

    // Everything from here to the failover is lost.
    pair.stop_replication().await;
    for (order, cash_order) in gateway_orders.iter().zip(&cash_orders) {
        assert!(simulator.ledger().pay(order.as_str()));
        pair.shop.pay(order).await;
        pair.shop.pay(cash_order).await;
    }

    // An order that is paid and cancelled at the same time is refunded.
    assert!(simulator.ledger().pay(refunded.as_str()));
    pair.shop.cancel(&refunded).await;
    eventually("the payment is refunded", async || {
        simulator.ledger().refunds().len() == 1
    })
    .await;
    tokio::time::sleep(Duration::from_secs(3)).await;
    let orders = customers.stop().await;

    let on_primary = pair.shop.statuses().await;
    let on_standby = pair.standby_statuses().await;
    let failed_at = pair.fail_over().await;
    let later = Customers::start(&pair.shop, "later");
    pair.shop.wait_for_more_closes(1).await;
    let recovery_time = failed_at.elapsed();
    pair.shop.wait_for_more_closes(20).await;
    later.stop().await;

    // The order is pending again, but its refund is found at the gateway.
    let is_closed = format!("select count(*) from orders where id = '{refunded}' and status = 'closed'");
    eventually("the refunded order closes", async || {
        pair.shop.query_i64(&is_closed).await == 1
    })
    .await;
    let waiting = "select count(*) from refunds where state = 'needs_person'";
    assert_eq!(pair.shop.query_i64(waiting).await, 0, "no refund needs attention");
    pair.shop.wait_until_idle().await;

    // The failover lost the newest orders, and reverted the newest closes.
    let (lost_orders, surviving): (Vec<_>, Vec<_>) =
        orders.iter().partition(|id| !on_standby.contains_key(id.as_str()));
    assert!(
        !lost_orders.is_empty() && lost_orders.iter().all(|id| !replicated.contains_key(id.as_str())),
        "the last orders are gone"
    );
    let reverted_closes = surviving
        .iter()
        .filter(|id| has_status(&on_primary, id.as_str(), "closed") && has_status(&on_standby, id.as_str(), "pending"))
        .count();
    assert!(reverted_closes > 0, "closes were undone");

    // Overdue has repaired everything that it can derive from the deadlines and the gateway.
    let settled = pair.shop.statuses().await;
    assert!(
        surviving.iter().all(|id| has_status(&settled, id.as_str(), "closed")),
        "surviving orders are closed again"
    );
    assert!(
        gateway_orders
            .iter()
            .all(|id| has_status(&settled, id.as_str(), "paid")),
        "payments are recovered from the gateway"
    );
    assert_eq!(simulator.ledger().refunds().len(), 1, "the refund is not repeated");
    // Cash payments cannot be recovered, so their orders close. The shop must report them again.
    assert!(cash_orders.iter().all(|id| has_status(&settled, id.as_str(), "closed")));

    // Messages of the lost orders were still in the lanes.
    let parked = "select count(*) from parked where reason = 'unknown_order'";
    eventually("their messages are parked", async || {
        pair.shop.query_i64(parked).await > 0
    })
    .await;
    pair.shop.run_cli(&pair.world, &["audit"]).await;

    let remarks =
        format!("{reverted_closes} closes repeated; {PAID} gateway payments recovered, {PAID} cash payments lost");
    pair.finish(roles).await;
    ScenarioOutcome {
        recovery_time,
        orders: orders.len(),
        lost_orders: lost_orders.len(),
        remarks,
    }
}

impl Pair {
    async fn start() -> Self {
        let standby_port = run_script("local", &["standby-up"]).await;
        let world = World::with_timeouts(&["2s"]).await;
        world.add_stock("tea", 100_000).await;

        let mut standby_url: Url = world.database_url.parse().expect("a URL");
        let port = standby_url.port().expect("a port");
        standby_url.set_port(standby_port.trim().parse().ok()).expect("a port");
        let both = format!(":{port},127.0.0.1:{}/", standby_port.trim());
        let url = world.database_url.replacen(&format!(":{port}/"), &both, 1);

        Self {
            shop: Shop::connect(&url),
            world,
            url,
            standby_url: standby_url.into(),
        }
    }

    fn start_roles(&self) -> Process {
        let mut command = self
            .world
            .command(&["run", "--sweep-every", "1s", "--sweep-grace", "2s"]);
        command.env("OVERDUE_DATABASE_URL", &self.url);
        self.world.start_command(command)
    }

    async fn create_wechat_order(&self, simulator: &Simulator, name: &str, due: Duration) -> OrderId {
        let order = self
            .shop
            .try_create_order(name, Some("wechat"), due)
            .await
            .expect("an order");
        simulator.ledger().open(order.as_str(), 1999, "CNY");

        let mut connection = self.world.connection().await;
        shop::prepay_created(&mut connection, &order, "wechat", None)
            .await
            .expect("the payment is recorded");
        order
    }

    async fn execute_on_primary(&self, statement: &str) {
        execute(&env("OVERDUE_DATABASE_URL"), statement).await;
    }

    /// Waits until the standby has caught up, then disconnects it from the primary.
    async fn stop_replication(&self) {
        let mut standby = PgConnection::connect(&self.standby_url).await.expect("the standby");
        let position: String = sqlx::query_scalar("select pg_current_wal_lsn()::text")
            .fetch_one(&self.world.pool)
            .await
            .expect("a position");
        let has_caught_up = format!("select pg_last_wal_replay_lsn() >= '{position}'");
        eventually("the standby has caught up", async || {
            let query = sqlx::query_scalar(AssertSqlSafe(has_caught_up.as_str()));
            query.fetch_one(&mut standby).await.expect("a response")
        })
        .await;

        execute(&self.standby_url, "alter system set primary_conninfo = ''").await;
        execute(&self.standby_url, "select pg_reload_conf()").await;
        let connected_standbys = "select count(*) from pg_stat_replication";
        eventually("the standby is disconnected", async || {
            self.world.query_i64(connected_standbys).await == 0
        })
        .await;
    }

    /// Returns the status of each order on the standby, by order ID.
    async fn standby_statuses(&self) -> BTreeMap<String, String> {
        let mut standby = PgConnection::connect(&self.standby_url).await.expect("the standby");
        let orders = sqlx::query_as::<_, (String, String)>("select id::text, status::text from orders");
        orders
            .fetch_all(&mut standby)
            .await
            .expect("the orders")
            .into_iter()
            .collect()
    }

    /// Kills the primary and promotes the standby. Returns the time of the failure.
    async fn fail_over(&self) -> Instant {
        let failed_at = Instant::now();
        run_script("local", &["kill-postgres"]).await;
        execute(&self.standby_url, "select pg_promote()").await;
        failed_at
    }

    /// Stops the roles, and restores the original primary.
    async fn finish(self, roles: Process) {
        assert!(!roles.log_text().contains("panicked"), "{}", roles.log_text());
        roles.kill().await;
        restore_servers().await;
        self.world.close().await;
    }
}

fn has_status(statuses: &BTreeMap<String, String>, id: &str, expected: &str) -> bool {
    statuses.get(id).is_some_and(|status| status == expected)
}

async fn execute(url: &str, statement: &str) {
    let mut connection = PgConnection::connect(url).await.expect("a connection");
    sqlx::raw_sql(AssertSqlSafe(statement))
        .execute(&mut connection)
        .await
        .expect(statement);
}
