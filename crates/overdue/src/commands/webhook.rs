use clap::Subcommand;
use comfy_table::{Table, presets};
use serde::Serialize;
use store::{StoppedEndpoint, StoppedEndpoints};

use super::migrated_client::migrated_client;
use crate::failure::Failure;
use crate::output::{escape, print, print_list};
use crate::settings::{DatabaseSettings, WebhookSettings};

#[derive(Debug, Subcommand)]
pub(crate) enum Args {
    /// List the endpoints. For stopped ones, also print who stopped them and why
    List {
        #[command(flatten)]
        database: DatabaseSettings,
        #[command(flatten)]
        webhooks: WebhookSettings,
        /// Output as JSON
        #[arg(long)]
        json: bool,
    },
    /// Stop the deliveries to an endpoint. Its events wait in its queue until it is resumed
    Stop {
        #[command(flatten)]
        database: DatabaseSettings,
        #[command(flatten)]
        webhooks: WebhookSettings,
        /// Name of the endpoint
        name: String,
        /// Reason for the stop
        #[arg(long, value_name = "TEXT", default_value = "stopped by hand")]
        reason: String,
    },
    /// Resume the deliveries to a stopped endpoint
    Resume {
        #[command(flatten)]
        database: DatabaseSettings,
        /// Name of the endpoint
        name: String,
    },
}

/// Row of the list of endpoints.
#[derive(Serialize)]
struct EndpointRow {
    name: String,
    /// URL without its query, which may have a secret. `None` means that the endpoint is missing in the file.
    url: Option<String>,
    types: Vec<String>,
    stopped: Option<StoppedEndpoint>,
}

pub(crate) async fn run(args: Args) -> Result<(), Failure> {
    match args {
        Args::List { database, webhooks, json } => {
            let mut stopped = store(&database).await?.all().await?;
            let mut rows: Vec<EndpointRow> = Vec::new();
            for endpoint in webhooks.endpoints()? {
                let index = stopped.iter().position(|other| other.name == endpoint.name);
                let mut url = endpoint.url.clone();
                url.set_query(None);
                rows.push(EndpointRow {
                    name: endpoint.name,
                    url: Some(url.to_string()),
                    types: endpoint.types,
                    stopped: index.map(|index| stopped.remove(index)),
                });
            }
            let missing_in_file = |stopped: StoppedEndpoint| EndpointRow {
                name: stopped.name.clone(),
                url: None,
                types: Vec::new(),
                stopped: Some(stopped),
            };
            rows.extend(stopped.into_iter().map(missing_in_file));
            let if_empty = "no endpoints: define them in the file that --webhooks names";
            print_list(&rows, json, if_empty, table)?;
        }
        Args::Stop { database, webhooks, name, reason } => {
            let endpoints = webhooks.endpoints()?;
            if !endpoints.is_empty() && !endpoints.iter().any(|endpoint| endpoint.name == name) {
                let names: Vec<&str> = endpoints.iter().map(|endpoint| endpoint.name.as_str()).collect();
                let text = format!("the file has no endpoint {name}, only {}", names.join(", "));
                return Err(Failure::negative(text));
            }
            let by = std::env::var("USER").unwrap_or_else(|_| "operator".to_owned());
            if store(&database).await?.stop(&name, &reason, &by).await? {
                print(format_args!(
                    "deliveries to endpoint {name} stop within two seconds; `overdue webhook resume {name}` resumes them"
                ));
            } else {
                print(format_args!("endpoint {name} is already stopped"));
            }
        }
        Args::Resume { database, name } => {
            if !store(&database).await?.resume(&name).await? {
                return Err(Failure::negative(format!("endpoint {name} is not stopped")));
            }
            print(format_args!("deliveries to endpoint {name} are resumed"));
        }
    }
    Ok(())
}

async fn store(settings: &DatabaseSettings) -> Result<StoppedEndpoints, Failure> {
    Ok(StoppedEndpoints::new(migrated_client(settings, 1).await?))
}

fn table(endpoints: &[EndpointRow]) -> Table {
    let mut table = Table::new();
    table.load_preset(presets::UTF8_HORIZONTAL_ONLY).set_header(["endpoint", "url", "types", "stopped"]);
    for EndpointRow { name, url, types, stopped } in endpoints {
        let stopped = stopped.as_ref().map_or(String::new(), |stopped| {
            format!(
                "{} by {}: {}",
                order::Deadline::at(stopped.stopped_at),
                escape(&stopped.stopped_by),
                escape(&stopped.reason)
            )
        });
        let url = url.as_deref().unwrap_or("(not in this file)");
        table.add_row([name.as_str(), url, &types.join(" "), &stopped]);
    }
    table
}
