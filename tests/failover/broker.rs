//! RabbitMQ is a cluster of three nodes, and every process has all of them in its URL.

use std::time::{Duration, Instant};

use tests::{Cluster, Customers, Process, Shop, World, eventually};

use crate::ScenarioOutcome;

/// A shop whose broker is the cluster.
struct Fixture {
    cluster: Cluster,
    world: World,
    shop: Shop,
}

/// Kills the node to which the worker is connected. No sweep runs, so orders only close by their messages. The messages
/// that the worker had buffered must be redelivered well before RabbitMQ 4.3's default of one minute.
pub(crate) async fn node_killed() -> ScenarioOutcome {
    let fixture = Fixture::start().await;
    let roles = fixture.start_roles("relay,worker");
    let customers = Customers::start(&fixture.shop, "c");
    fixture.shop.wait_for_more_closes(50).await;

    let node = fixture.cluster.worker_node(&fixture.world).await;
    let failed_at = Instant::now();
    fixture.cluster.kill(node).await;
    let later = fixture
        .shop
        .try_create_order("later", None, Duration::from_secs(30))
        .await
        .expect("an order");

    // The worker still closes the orders that it has buffered.
    fixture.shop.wait_for_more_closes(20).await;
    let recovery_time = failed_at.elapsed();

    let is_closed = format!("select count(*) from orders where id = '{later}' and status = 'closed'");
    eventually("the later order closes", async || {
        fixture.shop.query_i64(&is_closed).await == 1
    })
    .await;

    let late = "select count(*) from orders where status = 'pending' and payment_deadline < now() - interval '15 s'";
    assert_eq!(
        fixture.shop.query_i64(late).await,
        0,
        "orders that the worker had buffered are still pending"
    );

    fixture.cluster.restart(node).await;
    fixture
        .finish(customers, roles, recovery_time, "nothing was lost".to_owned())
        .await
}

/// Without a majority of its nodes, RabbitMQ neither accepts nor delivers messages. The sweep keeps closing orders.
pub(crate) async fn quorum_lost() -> ScenarioOutcome {
    let fixture = Fixture::start().await;
    let roles = fixture.start_roles("relay,worker,sweep");
    let customers = Customers::start(&fixture.shop, "c");
    fixture.shop.wait_for_more_closes(50).await;

    let failed_at = Instant::now();
    for node in ["2", "3"] {
        fixture.cluster.kill(node).await;
    }
    fixture.shop.wait_for_more_closes(20).await;
    let sweep_delay_s = failed_at.elapsed().as_secs_f64();
    fixture.shop.wait_for_more_closes(100).await;

    let restarted_at = Instant::now();
    for node in ["2", "3"] {
        fixture.cluster.restart(node).await;
    }
    let outbox = "select count(*) from outbox where due_at < now()";
    eventually("the outbox is sent", async || fixture.shop.query_i64(outbox).await == 0).await;
    let recovery_time = restarted_at.elapsed();

    let remarks = format!("the sweep took over after {sweep_delay_s:.1} s; nothing was lost");
    fixture.finish(customers, roles, recovery_time, remarks).await
}

/// The relay first uses the due queue while that has no leader. RabbitMQ 3.10 then rejects all messages for it on the
/// same channel, also after the election.
pub(crate) async fn late_election() -> ScenarioOutcome {
    let fixture = Fixture::start().await;
    let Fixture { cluster, world, shop } = &fixture;
    let roles = fixture.start_roles("relay,worker");
    roles.wait_for_log("consuming").await;

    let leader = cluster.leader(world).await;
    cluster.call_on_followers(world, leader, "sys:suspend").await;
    cluster.kill(leader).await;

    // A timeout that is due already skips the lanes.
    world.overdue_order("tea").await;
    world
        .execute("insert into outbox (order_id, due_at) select id, payment_deadline from orders")
        .await;
    roles.wait_for_log("a message was not accepted").await;

    cluster.call_on_followers(world, leader, "sys:resume").await;
    let resumed_at = Instant::now();
    let closed = "select count(*) from orders where status = 'closed'";
    eventually("the order closes", async || shop.query_i64(closed).await == 1).await;
    let recovery_time = resumed_at.elapsed();

    let customers = Customers::start(shop, "c");
    cluster.restart(leader).await;
    fixture
        .finish(customers, roles, recovery_time, "nothing was lost".to_owned())
        .await
}

impl Fixture {
    async fn start() -> Self {
        let cluster = Cluster::start("1").await;
        let world = World::with_timeouts(&["2s"]).await;
        world.add_stock("tea", 100_000).await;

        Self {
            cluster,
            shop: Shop::connect(&world.database_url),
            world,
        }
    }

    /// Starts the comma-separated roles, with all three nodes in their AMQP URL.
    fn start_roles(&self, only: &str) -> Process {
        let host = |node| host_and_port(self.cluster.amqp_url(node));
        let hosts = ["1", "2", "3"].map(host).join(",");

        let arguments = [
            "run",
            "--only",
            only,
            "--sweep-every",
            "1s",
            "--sweep-grace",
            "2s",
            "--confirm-timeout",
            "3s",
        ];
        let mut command = self.world.command(&arguments);
        command.args(["--claim-lease", "4s"]);
        command.env("OVERDUE_AMQP_URL", self.world.amqp_url.replacen(host("1"), &hosts, 1));
        self.world.start_command(command)
    }

    /// Stops the flow of orders, asserts that all of them close, and shuts everything down.
    async fn finish(
        self,
        customers: Customers,
        roles: Process,
        recovery_time: Duration,
        remarks: String,
    ) -> ScenarioOutcome {
        let orders = customers.stop().await;
        self.shop.wait_until_idle().await;

        let statuses = self.shop.statuses().await;
        let lost_orders = orders
            .iter()
            .filter(|id| statuses.get(id.as_str()).is_none_or(|status| status != "closed"))
            .count();
        assert_eq!(lost_orders, 0, "every order closed");
        self.shop.run_cli(&self.world, &["audit"]).await;
        assert!(!roles.log_text().contains("panicked"), "{}", roles.log_text());

        roles.kill().await;
        self.world.close().await;
        self.cluster.stop().await;

        ScenarioOutcome {
            recovery_time,
            orders: orders.len(),
            lost_orders,
            remarks,
        }
    }
}

fn host_and_port(url: &str) -> &str {
    let (_credentials, rest) = url.split_once('@').expect("a URL with credentials");
    rest.split('/').next().expect("host and port")
}
