//! `overdue webhook`: lists the endpoints, and stops or resumes one. Running processes read the stops from the
//! database.

use clap::Subcommand;
use order::Deadline;
use runtime::servers::migrated_client;
use serde::Serialize;
use settings::failure::Failure;
use settings::{DatabaseSettings, WebhookSettings};
use store::stopped_endpoints::{StoppedEndpoint, StoppedEndpoints};
use terminal::output::{print, print_list, table};
use webhook::Endpoint;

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
        /// Your explanation, which is stored with the stop
        #[arg(
            long = "note",
            visible_alias = "reason",
            value_name = "TEXT",
            default_value = "stopped by hand"
        )]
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
        Args::List {
            database,
            webhooks,
            json,
        } => {
            let stops = store(&database).await?.all().await?;
            let rows = endpoint_rows(webhooks.endpoints()?, stops);

            let table = table(&["endpoint", "url", "types", "stopped"], rows.iter().map(cells));
            print_list(
                &rows,
                json,
                "no endpoints: define them in the file that --webhooks names",
                table,
            )?;
        }
        Args::Stop {
            database,
            webhooks,
            name,
            reason,
        } => {
            let endpoints = webhooks.endpoints()?;
            let names: Vec<&str> = endpoints.iter().map(|endpoint| endpoint.name.as_str()).collect();
            if !names.is_empty() && !names.contains(&name.as_str()) {
                return Err(Failure::negative(format!(
                    "the file has no endpoint {name}, only {}",
                    names.join(", ")
                )));
            }

            let operator = std::env::var("USER").unwrap_or_else(|_| "operator".to_owned());
            if store(&database).await?.stop(&name, &reason, &operator).await? {
                print(format_args!(
                    "deliveries to endpoint {name} stop within two seconds; `overdue webhook resume {name}` resumes \
                     them"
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
    Ok(StoppedEndpoints::new(migrated_client(settings).await?))
}

/// Combines the endpoints of the webhooks file with the stops that the database has recorded.
fn endpoint_rows(endpoints: Vec<Endpoint>, mut stops: Vec<StoppedEndpoint>) -> Vec<EndpointRow> {
    let mut rows = Vec::new();
    for mut endpoint in endpoints {
        endpoint.url.set_query(None);
        let stopped = stops.extract_if(.., |stop| stop.name == endpoint.name).next();
        rows.push(EndpointRow {
            name: endpoint.name,
            url: Some(endpoint.url.to_string()),
            types: endpoint.types,
            stopped,
        });
    }

    // The remaining stops belong to endpoints that are not in the file.
    for stop in stops {
        rows.push(EndpointRow {
            name: stop.name.clone(),
            url: None,
            types: vec![],
            stopped: Some(stop),
        });
    }

    rows
}

fn cells(row: &EndpointRow) -> [String; 4] {
    let url = row.url.as_deref().unwrap_or("(not in this file)");
    let stopped = match &row.stopped {
        Some(stop) => format!(
            "{} by {}: {}",
            Deadline::at(stop.stopped_at),
            stop.stopped_by,
            stop.reason
        ),
        None => String::new(),
    };

    [row.name.clone(), url.to_owned(), row.types.join(" "), stopped]
}
