//! `overdue topology`: creates, verifies and prints the exchanges, queues and bindings in RabbitMQ. `declare` and
//! `claim` also mark the virtual host as belonging to this database (see [`ownership`]).

use broker::Topology;
use clap::Subcommand;
use doctor::ownership;
use runtime::servers;
use settings::failure::Failure;
use settings::{BrokerSettings, DatabaseSettings, LaneSettings, ManagementSettings, WebhookSettings};
use support::plural::counted;
use terminal::output::{print, print_to_stderr};

#[derive(Debug, Subcommand)]
pub(crate) enum Args {
    /// Create the missing exchanges, queues and bindings. If the database's URL is set, also mark the virtual host as
    /// belonging to it
    Declare {
        #[command(flatten)]
        broker: BrokerSettings,
        #[command(flatten)]
        database: DatabaseSettings,
        #[command(flatten)]
        lanes: LaneSettings,
        #[command(flatten)]
        webhooks: WebhookSettings,
    },
    /// Mark the virtual host as belonging to this database, even if it is marked for another one, and with it the
    /// payment gateways and webhook endpoints that the database has on record. Use this command after the database has
    /// moved or was replaced
    Claim {
        #[command(flatten)]
        broker: BrokerSettings,
        #[command(flatten)]
        database: DatabaseSettings,
    },
    /// Compare the exchanges, queues and bindings with the required ones; exit 1 if they differ
    Verify {
        #[command(flatten)]
        broker: BrokerSettings,
        #[command(flatten)]
        lanes: LaneSettings,
        #[command(flatten)]
        webhooks: WebhookSettings,
        #[command(flatten)]
        management: ManagementSettings,
    },
    /// Print the exchanges, queues and bindings as a definitions file for `rabbitmqctl import_definitions`
    Export {
        #[command(flatten)]
        lanes: LaneSettings,
        #[command(flatten)]
        webhooks: WebhookSettings,
        /// Virtual host that the file describes
        #[arg(long, default_value = "/")]
        vhost: String,
    },
    /// Print a definitions file with one RabbitMQ user per role, each with only the permissions that its role needs
    Users {
        /// Virtual host that the file describes
        #[arg(long, default_value = "/")]
        vhost: String,
    },
}

pub(crate) async fn run(args: Args) -> Result<(), Failure> {
    match args {
        Args::Claim { broker, database } => claim(&broker, &database).await,
        Args::Declare {
            broker,
            database,
            lanes,
            webhooks,
        } => declare(&broker, &database, &webhooks.topology(&lanes.lanes())?).await,
        Args::Verify {
            broker,
            lanes,
            webhooks,
            management,
        } => verify(&broker, &webhooks.topology(&lanes.lanes())?, &management).await,
        Args::Users { vhost } => {
            print(format_args!("{:#}", broker::user_definitions(&vhost)));
            Ok(())
        }
        Args::Export { lanes, webhooks, vhost } => {
            let topology = webhooks.topology(&lanes.lanes())?;
            print(format_args!("{:#}", topology.definitions(&vhost)));
            Ok(())
        }
    }
}

async fn claim(broker: &BrokerSettings, database: &DatabaseSettings) -> Result<(), Failure> {
    let client = servers::migrated_client(database).await?;
    let broker = servers::broker(broker, "topology").await?;

    if !ownership::claim(&client, &broker).await? {
        return Err(Failure::negative(
            "PostgreSQL does not report the identity of the server",
        ));
    }

    store::registered_services::claim_registrations(&client).await?;
    print(format_args!(
        "the virtual host {} belongs to this database, and so do its payment gateways and webhook endpoints",
        broker.vhost()
    ));
    Ok(())
}

async fn declare(broker: &BrokerSettings, database: &DatabaseSettings, topology: &Topology) -> Result<(), Failure> {
    let broker = servers::broker(broker, "topology").await?;

    // A connection error is not fatal, because the database may not exist yet. The virtual host then stays unmarked.
    let client = if database.is_set() {
        Some(servers::migrated_client(database).await)
    } else {
        None
    };
    if let Some(Ok(client)) = &client {
        ownership::ensure_not_foreign(client, &broker).await?;
    }

    broker::declare(topology, &broker).await?;
    print(format_args!(
        "the topology is declared in virtual host {}",
        broker.vhost()
    ));

    let mark_result = match client {
        Some(Ok(client)) => ownership::mark(&client, &broker, topology).await.map_err(Failure::from),
        Some(Err(failure)) => Err(failure),
        None => Ok(()),
    };
    if let Err(failure) = mark_result {
        print_to_stderr(format_args!(
            "note: the virtual host is not marked as belonging to the database: {failure}"
        ));
    }
    Ok(())
}

async fn verify(broker: &BrokerSettings, topology: &Topology, management: &ManagementSettings) -> Result<(), Failure> {
    let management = management.management()?;
    let broker = servers::broker(broker, "topology").await?;
    let verification = broker::verify(topology, &broker, management.as_ref()).await?;

    for finding in &verification.findings {
        print(finding);
    }
    for queue in &verification.left_over {
        print(format_args!("left over: {queue}"));
    }
    for note in &verification.notes {
        print_to_stderr(format_args!("note: {note}"));
    }
    for unchecked in &verification.unchecked {
        print_to_stderr(format_args!("not checked: {unchecked}"));
    }

    if !verification.commands.is_empty() {
        print("to repair this, run:");
        for command in &verification.commands {
            print(format_args!("    {command}"));
        }
    }

    match verification.findings.len() {
        0 => {
            print(format_args!(
                "the topology in virtual host {} is correct",
                broker.vhost()
            ));
            Ok(())
        }
        count => Err(Failure::negative(format!(
            "{} in virtual host {}",
            counted(count, "problem"),
            broker.vhost()
        ))),
    }
}
