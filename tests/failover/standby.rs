//! PostgreSQL has a standby, and every process has both hosts in its URL.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use sqlx::{AssertSqlSafe, Connection as _, PgConnection};
use tests::{Customers, Process, Shop, World, env, eventually, impatient_command, put_servers_back, script, simulator};
use url::Url;

use crate::Outcome;

/// A primary and its standby.
struct Pair {
    world: World,
    shop: Shop,
    /// `postgres://…` with both hosts.
    url: String,
    standby_url: String,
}

/// The primary confirms nothing that the standby does not have: nothing is lost.
pub(crate) async fn synchronous() -> Outcome {
    let pair = Pair::start().await;
    pair.at_primary("alter system set synchronous_standby_names = '*'")
        .await;
    pair.at_primary("select pg_reload_conf()").await;
    let follows = "select count(*) from pg_stat_replication where sync_state = 'sync'";
    eventually("the standby is synchronous", async || {
        pair.shop.number(follows).await == 1
    })
    .await;
    let roles = pair.roles();
    let customers = Customers::come(&pair.shop, "c");
    pair.shop.closes(50).await;
    let failed = pair.fail_over().await;
    pair.shop.closes(1).await;
    let recovered = failed.elapsed();
    pair.shop.closes(50).await;
    let orders = customers.leave().await;
    pair.shop.is_quiet().await;
    let known = pair.shop.statuses().await;
    let gone = orders.iter().filter(|id| !known.contains_key(id.as_str())).count();
    assert_eq!(gone, 0, "what was confirmed is there");
    pair.shop.overdue(&pair.world, &["audit"]).await;
    pair.end(roles).await;
    Outcome {
        recovered,
        orders: orders.len(),
        gone,
        remarks: "nothing was lost".to_owned(),
    }
}

/// The standby lacks the last commits. Messages were acked for closes that are gone.
pub(crate) async fn behind() -> Outcome {
    const PAID: usize = 20;
    let (pair, simulator) = (Pair::start().await, simulator().await);
    let mut command = impatient_command(&pair.world, &simulator, "relay,worker,sweep");
    command.env("OVERDUE_DATABASE_URL", &pair.url);
    let roles = pair.world.start_command(command);
    roles.says("running").await;
    // Payments of which a gateway knows, and others of which only the shop does.
    let (mut at_gateway, mut at_shop) = (Vec::new(), Vec::new());
    let due = Duration::from_secs(15);
    let at_wechat = async |name: &str| {
        let order = pair.shop.order(name, Some("wechat"), due).await.expect("an order");
        simulator.ledger().open(order.as_str(), 1999, "CNY");
        let mut connection = pair.world.connection().await;
        shop::prepay_created(&mut connection, &order, "wechat", None)
            .await
            .expect("the payment is on record");
        order
    };
    let refunded = at_wechat("refunded").await;
    for number in 0..PAID {
        at_gateway.push(at_wechat(&format!("wechat-{number}")).await);
        at_shop.push(
            pair.shop
                .order(&format!("cash-{number}"), None, due)
                .await
                .expect("an order"),
        );
    }
    let customers = Customers::come(&pair.shop, "c");
    pair.shop.closes(50).await;
    let had = pair.shop.statuses().await;
    pair.falls_behind().await;
    for (order, other) in at_gateway.iter().zip(&at_shop) {
        assert!(simulator.ledger().pay(order.as_str()));
        pair.shop.pay(order).await;
        pair.shop.pay(other).await;
    }
    // Paid and cancelled at the same time: the money goes back.
    assert!(simulator.ledger().pay(refunded.as_str()));
    pair.shop.cancel(&refunded).await;
    eventually("the money goes back", async || simulator.ledger().refunds().len() == 1).await;
    tokio::time::sleep(Duration::from_secs(3)).await;
    let orders = customers.leave().await;
    let before = pair.shop.statuses().await;
    let after = pair.known_to_standby().await;
    let failed = pair.fail_over().await;
    let later = Customers::come(&pair.shop, "later");
    pair.shop.closes(1).await;
    let recovered = failed.elapsed();
    pair.shop.closes(20).await;
    later.leave().await;
    // The order is pending again, but its refund is found at the gateway.
    let is_closed = format!("select count(*) from orders where id = '{refunded}' and status = 'closed'");
    eventually("the refunded order closes", async || {
        pair.shop.number(&is_closed).await == 1
    })
    .await;
    let waiting = "select count(*) from refunds where state = 'needs_person'";
    assert_eq!(pair.shop.number(waiting).await, 0, "nobody has to decide");
    pair.shop.is_quiet().await;

    let (gone, there): (Vec<_>, Vec<_>) = orders.iter().partition(|id| !after.contains_key(id.as_str()));
    assert!(
        !gone.is_empty() && gone.iter().all(|id| !had.contains_key(id.as_str())),
        "the last orders are gone"
    );
    let is = |all: &BTreeMap<String, String>, id: &str, status: &str| all.get(id).is_some_and(|is| is == status);
    let undone = there
        .iter()
        .filter(|id| is(&before, id.as_str(), "closed") && is(&after, id.as_str(), "pending"))
        .count();
    assert!(undone > 0, "closes were undone");
    let settled = pair.shop.statuses().await;
    assert!(
        there.iter().all(|id| is(&settled, id.as_str(), "closed")),
        "they are closed again"
    );
    assert!(
        at_gateway.iter().all(|id| is(&settled, id.as_str(), "paid")),
        "the gateway knows of their payment"
    );
    assert_eq!(simulator.ledger().refunds().len(), 1, "the money goes back once");
    // Nobody can tell: the shop has to say it again.
    assert!(at_shop.iter().all(|id| is(&settled, id.as_str(), "closed")));
    // Messages of orders that are gone were still on their way.
    let parked = "select count(*) from parked where reason = 'unknown_order'";
    eventually("what is gone is parked", async || pair.shop.number(parked).await > 0).await;
    pair.shop.overdue(&pair.world, &["audit"]).await;
    let remarks = format!(
        "{undone} closes forgotten and done again; {PAID} payments found at the gateway, {PAID} that only the shop knew of not"
    );
    pair.end(roles).await;
    Outcome {
        recovered,
        orders: orders.len(),
        gone: gone.len(),
        remarks,
    }
}

impl Pair {
    async fn start() -> Self {
        let standby = script("local", &["standby-up"]).await;
        let world = World::with_timeouts(&["2s"]).await;
        world.stock("tea", 100_000).await;
        let mut standby_url: Url = world.database_url.parse().expect("a URL");
        let port = standby_url.port().expect("a port");
        standby_url.set_port(standby.trim().parse().ok()).expect("a port");
        let both = format!(":{port},127.0.0.1:{}/", standby.trim());
        let url = world.database_url.replacen(&format!(":{port}/"), &both, 1);
        Self {
            shop: Shop::at(&url),
            world,
            url,
            standby_url: standby_url.into(),
        }
    }

    fn roles(&self) -> Process {
        let mut command = self
            .world
            .command(&["run", "--sweep-every", "1s", "--sweep-grace", "2s"]);
        command.env("OVERDUE_DATABASE_URL", &self.url);
        self.world.start_command(command)
    }

    async fn at_primary(&self, statement: &str) {
        at(&env("OVERDUE_DATABASE_URL"), statement).await;
    }

    /// The standby has everything until now, and gets nothing more.
    async fn falls_behind(&self) {
        let mut standby = PgConnection::connect(&self.standby_url).await.expect("the standby");
        let now: String = sqlx::query_scalar("select pg_current_wal_lsn()::text")
            .fetch_one(&self.world.pool)
            .await
            .expect("a position");
        let has = format!("select pg_last_wal_replay_lsn() >= '{now}'");
        while !sqlx::query_scalar::<_, bool>(AssertSqlSafe(has.as_str()))
            .fetch_one(&mut standby)
            .await
            .expect("an answer")
        {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        at(&self.standby_url, "alter system set primary_conninfo = ''").await;
        at(&self.standby_url, "select pg_reload_conf()").await;
        let receives = "select count(*) from pg_stat_replication";
        eventually("the standby gets nothing more", async || {
            self.world.number(receives).await == 0
        })
        .await;
    }

    /// Orders by their IDs, with their status, as the standby has them.
    async fn known_to_standby(&self) -> BTreeMap<String, String> {
        let mut standby = PgConnection::connect(&self.standby_url).await.expect("the standby");
        let orders = sqlx::query_as::<_, (String, String)>("select id::text, status::text from orders");
        orders
            .fetch_all(&mut standby)
            .await
            .expect("the orders")
            .into_iter()
            .collect()
    }

    /// The primary is killed, and whoever watches over the servers promotes the standby.
    async fn fail_over(&self) -> Instant {
        let failed = Instant::now();
        script("local", &["kill-postgres"]).await;
        at(&self.standby_url, "select pg_promote()").await;
        failed
    }

    /// Leaves the primary as it was.
    async fn end(self, roles: Process) {
        assert!(!roles.log_text().contains("panicked"), "{}", roles.log_text());
        roles.kill().await;
        put_servers_back().await;
        self.world.close().await;
    }
}

async fn at(url: &str, statement: &str) {
    let mut connection = PgConnection::connect(url).await.expect("the server answers");
    sqlx::raw_sql(AssertSqlSafe(statement))
        .execute(&mut connection)
        .await
        .expect(statement);
}
