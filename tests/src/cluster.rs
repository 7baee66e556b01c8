use std::collections::HashMap;
use std::time::Duration;

use reqwest::Method;
use tokio::time::sleep;

use crate::{World, management, run_script, use_servers};

const DUE_QUEUE: &str = "overdue.v1.due.payment";

/// A local RabbitMQ cluster with the nodes `"1"` to `"3"`. While it runs, new worlds use it as their broker.
pub struct Cluster {
    /// Node names and URLs, as printed by `scripts/cluster env`.
    settings: HashMap<String, String>,
}

impl Cluster {
    /// Starts the cluster. Worlds connect to this node, and the leaders of their queues are spread over all.
    pub async fn start(node: &str) -> Self {
        run_script("cluster", &["up"]).await;

        let output = run_script("cluster", &["env"]).await;
        let settings = output
            .lines()
            .filter_map(|line| line.split_once('='))
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .collect();
        let cluster = Self { settings };

        use_servers(Some(HashMap::from([
            ("OVERDUE_AMQP_URL".to_owned(), cluster.amqp_url(node).to_owned()),
            (
                "OVERDUE_MANAGEMENT_URL".to_owned(),
                cluster.settings["management_url1"].clone(),
            ),
        ])));
        cluster
    }

    /// Returns the AMQP URL of a node.
    #[must_use]
    pub fn amqp_url(&self, node: &str) -> &str {
        &self.settings[&format!("amqp_url{node}")]
    }

    /// Returns the node that leads the due queue.
    pub async fn leader(&self, world: &World) -> &'static str {
        self.wait_for_node(async || {
            let queue = management(Method::GET, &["queues", &world.vhost, DUE_QUEUE], None).await;
            queue["leader"].as_str().map(str::to_owned)
        })
        .await
    }

    /// Returns the node that the due queue's consumer is connected to.
    pub async fn worker_node(&self, world: &World) -> &'static str {
        self.wait_for_node(async || {
            let consumers = management(Method::GET, &["consumers", &world.vhost], None).await;
            let consumer = consumers
                .as_array()?
                .iter()
                .find(|consumer| consumer["queue"]["name"] == DUE_QUEUE)?;

            consumer["channel_details"]["node"].as_str().map(str::to_owned)
        })
        .await
    }

    /// Polls until `query_name` returns the name of a node, and returns that node's number.
    async fn wait_for_node(&self, query_name: impl AsyncFn() -> Option<String>) -> &'static str {
        loop {
            let name = query_name().await;
            let has_name = |node: &&str| Some(&self.settings[&format!("node{node}")]) == name.as_ref();
            if let Some(node) = ["1", "2", "3"].into_iter().find(has_name) {
                return node;
            }

            sleep(Duration::from_millis(200)).await;
        }
    }

    /// Kills a node to simulate a crash.
    pub async fn kill(&self, node: &str) {
        run_script("cluster", &["kill", node]).await;
    }

    /// Starts a node that was killed.
    pub async fn restart(&self, node: &str) {
        run_script("cluster", &["start", node]).await;
    }

    /// Calls an Erlang function, such as `sys:suspend`, with the due queue's process on each node except `leader`.
    pub async fn call_on_followers(&self, world: &World, leader: &str, function: &str) {
        let expression = format!("{function}('{}_{DUE_QUEUE}').", world.vhost);

        for node in ["1", "2", "3"].into_iter().filter(|node| *node != leader) {
            run_script("cluster", &["eval", node, &expression]).await;
        }
    }

    /// Stops and deletes all nodes. New worlds use the default broker again.
    pub async fn stop(self) {
        use_servers(None);
        run_script("cluster", &["down"]).await;
    }
}
