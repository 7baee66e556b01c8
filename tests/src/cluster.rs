use std::collections::HashMap;
use std::time::Duration;

use reqwest::Method;
use tokio::time::sleep;

use crate::{World, management, run_script, use_servers};

/// Three RabbitMQ nodes on this machine, called 1 to 3. Worlds that are made while they stand have their broker there.
pub struct Cluster {
    /// As `scripts/cluster env` prints them.
    settings: HashMap<String, String>,
}

impl Cluster {
    /// Starts it. Worlds declare their queues over this node, which leads them then.
    pub async fn start(declares: &str) -> Self {
        run_script("cluster", &["up"]).await;
        let settings = run_script("cluster", &["env"]).await;
        let settings = settings.lines().filter_map(|line| line.split_once('='));
        let cluster = Self {
            settings: settings
                .map(|(name, value)| (name.to_owned(), value.to_owned()))
                .collect(),
        };
        use_servers(Some(HashMap::from([
            ("OVERDUE_AMQP_URL".to_owned(), cluster.amqp_url(declares).to_owned()),
            (
                "OVERDUE_MANAGEMENT_URL".to_owned(),
                cluster.settings["management_url1"].clone(),
            ),
        ])));
        cluster
    }

    /// The URL of a node.
    #[must_use]
    pub fn amqp_url(&self, node: &str) -> &str {
        &self.settings[&format!("amqp_url{node}")]
    }

    /// The node that leads the due queue.
    pub async fn leader(&self, world: &World) -> &'static str {
        self.node_where(async || {
            let queue = management(Method::GET, &["queues", &world.vhost, "overdue.v1.due.payment"], None).await;
            queue["leader"].as_str().map(str::to_owned)
        })
        .await
    }

    /// The node over which a worker consumes the due queue.
    pub async fn worker_node(&self, world: &World) -> &'static str {
        self.node_where(async || {
            let consumers = management(Method::GET, &["consumers", &world.vhost], None).await;
            let mut consumers = consumers.as_array().into_iter().flatten();
            let of_due_queue = consumers.find(|consumer| consumer["queue"]["name"] == "overdue.v1.due.payment")?;
            of_due_queue["channel_details"]["node"].as_str().map(str::to_owned)
        })
        .await
    }

    /// Waits until RabbitMQ returns the name of a node, and returns its number.
    async fn node_where(&self, name: impl AsyncFn() -> Option<String>) -> &'static str {
        loop {
            let name = name().await;
            let is_it = |node: &&str| Some(&self.settings[&format!("node{node}")]) == name.as_ref();
            if let Some(node) = ["1", "2", "3"].into_iter().find(is_it) {
                return node;
            }
            sleep(Duration::from_millis(200)).await;
        }
    }

    /// Ends a node as a crash would.
    pub async fn kill(&self, node: &str) {
        run_script("cluster", &["kill", node]).await;
    }

    /// Starts a node that was killed.
    pub async fn restart(&self, node: &str) {
        run_script("cluster", &["start", node]).await;
    }

    /// Ends all nodes and deletes them. New worlds have their broker where it was before.
    pub async fn stop(self) {
        use_servers(None);
        run_script("cluster", &["down"]).await;
    }
}
