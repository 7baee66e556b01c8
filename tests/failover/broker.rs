//! RabbitMQ is a cluster of three nodes, and every process has all of them in its URL.

use std::time::{Duration, Instant};

use tests::{Cluster, Customers, Process, Shop, World, eventually};

use crate::Outcome;

/// A shop whose broker is the cluster.
struct Scene {
    cluster: Cluster,
    world: World,
    shop: Shop,
}

/// The node over which the worker consumes is killed, and stays dead. Workers alone close orders, by their messages. Those that the worker
/// held are delivered again long before RabbitMQ 4.3 does so by default, after a minute.
pub(crate) async fn node_killed() -> Outcome {
    let scene = Scene::set().await;
    let roles = scene.roles("relay,worker");
    let customers = Customers::come(&scene.shop, "c");
    scene.shop.closes(50).await;
    let node = scene.cluster.worker_node(&scene.world).await;
    let failed = Instant::now();
    scene.cluster.kill(node).await;
    let later = scene
        .shop
        .order("later", None, Duration::from_secs(30))
        .await
        .expect("an order");
    // The worker still closes the orders that it holds.
    scene.shop.closes(20).await;
    let recovered = failed.elapsed();
    let is_closed = format!("select count(*) from orders where id = '{later}' and status = 'closed'");
    eventually("the later order closes", async || {
        scene.shop.number(&is_closed).await == 1
    })
    .await;
    let late = "select count(*) from orders where status = 'pending' and payment_deadline < now() - interval '15 s'";
    assert_eq!(
        scene.shop.number(late).await,
        0,
        "orders that the worker held are still open"
    );
    scene.cluster.restart(node).await;
    scene
        .end(customers, roles, recovered, "nothing was lost".to_owned())
        .await
}

/// Without a majority of its nodes RabbitMQ takes and gives nothing. The sweep does not need it.
pub(crate) async fn quorum_lost() -> Outcome {
    let scene = Scene::set().await;
    let roles = scene.roles("relay,worker,sweep");
    let customers = Customers::come(&scene.shop, "c");
    scene.shop.closes(50).await;
    let failed = Instant::now();
    for node in ["2", "3"] {
        scene.cluster.kill(node).await;
    }
    scene.shop.closes(20).await;
    let swept = failed.elapsed().as_secs_f64();
    scene.shop.closes(100).await;
    let back = Instant::now();
    for node in ["2", "3"] {
        scene.cluster.restart(node).await;
    }
    let outbox = "select count(*) from outbox where due_at < now()";
    eventually("the outbox is sent", async || scene.shop.number(outbox).await == 0).await;
    let recovered = back.elapsed();
    let remarks = format!("the sweep went on without it, after {swept:.1} s; nothing was lost");
    scene.end(customers, roles, recovered, remarks).await
}

impl Scene {
    async fn set() -> Self {
        let cluster = Cluster::start("1").await;
        let world = World::with_timeouts(&["2s"]).await;
        world.stock("tea", 100_000).await;
        Self {
            cluster,
            shop: Shop::at(&world.database_url),
            world,
        }
    }

    fn roles(&self, only: &str) -> Process {
        let host = |node| {
            let url = self.cluster.amqp_url(node);
            url.split('@')
                .nth(1)
                .and_then(|rest| rest.split('/').next())
                .expect("host and port")
        };
        let all = ["1", "2", "3"].map(host).join(",");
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
        command.env("OVERDUE_AMQP_URL", self.world.amqp_url.replacen(host("1"), &all, 1));
        self.world.start_command(command)
    }

    async fn end(self, customers: Customers, roles: Process, recovered: Duration, remarks: String) -> Outcome {
        let orders = customers.leave().await;
        self.shop.is_quiet().await;
        let known = self.shop.statuses().await;
        let gone = orders
            .iter()
            .filter(|id| known.get(id.as_str()).is_none_or(|status| status != "closed"))
            .count();
        assert_eq!(gone, 0, "every order closed");
        self.shop.overdue(&self.world, &["audit"]).await;
        assert!(!roles.log_text().contains("panicked"), "{}", roles.log_text());
        roles.kill().await;
        self.world.close().await;
        self.cluster.end().await;
        Outcome {
            recovered,
            orders: orders.len(),
            gone,
            remarks,
        }
    }
}
