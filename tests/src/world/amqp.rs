//! Connections to a world's virtual host.

use broker::{Broker, BrokerSettings, IdFields};
use reqwest::Method;

use super::World;
use crate::{AmqpClient, management};

impl World {
    /// Returns Overdue's own client for the virtual host.
    #[must_use]
    pub fn broker(&self) -> Broker {
        let settings = BrokerSettings {
            url: self.amqp_url.as_str().into(),
            ca_file: None,
            name: "test".to_owned(),
            id_fields: IdFields::default(),
        };
        Broker::new(&settings).expect("a broker's URL")
    }

    /// Connects a plain AMQP client, which shares no code with Overdue.
    pub async fn amqp_client(&self) -> AmqpClient {
        AmqpClient::connect(&self.amqp_url).await
    }

    /// Closes the virtual host's connections from the broker's side, and returns their number. New connections may be
    /// missed, because the management API lists them only after a few seconds.
    pub async fn close_broker_connections(&self) -> usize {
        let connections = management(Method::GET, &["vhosts", &self.vhost, "connections"], None).await;
        let names: Vec<&str> = connections
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(|connection| connection["name"].as_str())
            .collect();

        for name in &names {
            management(Method::DELETE, &["connections", name], None).await;
        }
        names.len()
    }
}
