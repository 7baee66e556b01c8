use std::path::PathBuf;

use broker::Topology;
use clap::Args;
use order::Lanes;
use webhook::{Endpoint, read_endpoints};

use crate::env::{self, ArgExt as _};
use crate::failure::Failure;

/// Endpoints that receive events over HTTP.
#[derive(Debug, Clone, Default, Args)]
#[expect(missing_docs, reason = "`env.rs` describes the flags")]
pub struct WebhookSettings {
    #[arg(long, variable = env::OVERDUE_WEBHOOKS, value_name = "FILE")]
    pub webhooks: Option<PathBuf>,
}

impl WebhookSettings {
    /// Returns the endpoints of the file, or none if no file is set.
    pub fn endpoints(&self) -> Result<Vec<Endpoint>, Failure> {
        let Some(path) = &self.webhooks else {
            return Ok(Vec::new());
        };

        read_endpoints(path).map_err(|error| Failure::settings(format!("--webhooks: {error}")))
    }

    /// Returns the topology with these lanes and the queues of the configured endpoints.
    pub fn topology(&self, lanes: &Lanes) -> Result<Topology, Failure> {
        Ok(topology(lanes, &self.endpoints()?))
    }
}

/// Returns the topology with these lanes and the queues of these endpoints.
pub fn topology(lanes: &Lanes, endpoints: &[Endpoint]) -> Topology {
    let queues = endpoints
        .iter()
        .map(|endpoint| (endpoint.name.as_str(), endpoint.types.as_slice()));

    Topology::new(lanes).with_webhooks(queues)
}
