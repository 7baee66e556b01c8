//! `overdue parked`: lists, requeues, drops and restores parked messages.

mod selection;
mod view;

use std::io::{IsTerminal, Write, stderr, stdin};

use broker::Publisher;
use clap::Subcommand;
use database::Purpose;
use doctor::ownership;
use helpdesk::ParkedAdvice;
use order::ParkReason;
use runtime::servers;
use settings::failure::Failure;
use settings::{BrokerSettings, DatabaseSettings};
use store::parked::{IdRange, PARKED_RETENTION, ParkedState, ParkedTable, ParkedTransition};
use support::plural::{counted, counted_as, plural};
use terminal::output::{print, print_to_stderr};
use tokio_util::sync::CancellationToken;
use worker::{BulkProgress, ParkedRecorder, RequeueResult};

use self::selection::Selection;

#[derive(Debug, Subcommand)]
pub(crate) enum Args {
    /// List parked messages
    List {
        #[command(flatten)]
        servers: Servers,
        #[command(flatten)]
        selection: Selection,
        /// Maximum number of messages to print
        #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u32).range(1..), value_name = "COUNT")]
        limit: u32,
        /// List the messages that were dropped in the last 24 hours, instead of the parked ones
        #[arg(long)]
        dropped: bool,
        /// Output as JSON
        #[arg(long)]
        json: bool,
    },
    /// Count the parked messages by reason, with advice for each
    Groups {
        #[command(flatten)]
        servers: Servers,
        /// Output as JSON
        #[arg(long)]
        json: bool,
    },
    /// Print a message: reason, advice, attempts, properties, headers and body
    Show {
        #[command(flatten)]
        servers: Servers,
        /// Number of the message, as `list` prints it
        id: i64,
        /// Output as JSON
        #[arg(long)]
        json: bool,
    },
    /// Publish parked messages again, and reset their attempts to 0
    Requeue {
        #[command(flatten)]
        servers: Servers,
        #[command(flatten)]
        selection: Selection,
    },
    /// Drop messages after a confirmation. They can be restored for 24 hours
    Drop {
        #[command(flatten)]
        servers: Servers,
        #[command(flatten)]
        selection: Selection,
        /// Drop without a confirmation
        #[arg(long)]
        yes: bool,
    },
    /// Restore dropped messages
    Restore {
        #[command(flatten)]
        servers: Servers,
        #[command(flatten)]
        selection: Selection,
    },
}

#[derive(Debug, clap::Args)]
pub(crate) struct Servers {
    #[command(flatten)]
    database: DatabaseSettings,
    #[command(flatten)]
    broker: BrokerSettings,
}

pub(crate) async fn run(mut args: Args) -> Result<(), Failure> {
    if let Args::List { servers, selection, .. }
    | Args::Requeue { servers, selection }
    | Args::Drop { servers, selection, .. }
    | Args::Restore { servers, selection } = &mut args
        && selection.filter().order.is_some()
    {
        // Messages that still wait in their queue may name the order, too.
        servers.table().await?;
        selection.identify_order(&servers.database).await?;
    }

    match args {
        Args::List {
            servers,
            selection,
            limit,
            dropped,
            json,
        } => {
            let state = if dropped {
                ParkedState::Dropped
            } else {
                ParkedState::OnHold
            };
            list(&servers, &selection, state, limit, json).await
        }
        Args::Groups { servers, json } => {
            view::groups(&servers.table().await?.groups().await?, &servers.advice().await?, json)
        }
        Args::Show { servers, id, json } => {
            let Some(row) = servers.table().await?.get(id).await? else {
                return Err(Failure::negative(format!("no message {id} is parked")));
            };
            view::show(&row, &servers.advice().await?, json)
        }
        Args::Requeue { servers, selection } => {
            selection.check()?;
            let table = servers.table().await?;
            let broker = servers::broker(&servers.broker, "parked").await?;
            let publisher = Publisher::new(broker, "parked", servers.broker.confirm_timeout());
            requeue(&table, publisher, &selection).await
        }
        Args::Drop {
            servers,
            selection,
            yes,
        } => {
            selection.check()?;
            drop_selected(&servers.table().await?, &selection, yes).await
        }
        Args::Restore { servers, selection } => {
            selection.check()?;
            restore(&servers.table().await?, &selection).await
        }
    }
}

impl Servers {
    /// Returns the table of parked messages. A message is first parked in a queue of RabbitMQ, from which a worker
    /// moves it into the table. If the broker's URL is set, this function moves the waiting messages itself, because no
    /// worker may be running.
    async fn table(&self) -> Result<ParkedTable, Failure> {
        servers::migrated_database(&self.database).await?;
        let client = servers::client(&self.database, 2, Purpose::Shop)?;
        let table = ParkedTable::new(client.clone());

        if self.broker.is_set() {
            let broker = servers::unprobed_broker(&self.broker, "parked")?;
            // The queue may belong to another deployment, whose messages must stay there.
            ownership::ensure_not_foreign(&client, &broker).await?;
            let confirm_timeout = self.broker.confirm_timeout();
            let recorder = ParkedRecorder::new(broker, table.clone(), confirm_timeout, CancellationToken::new());
            if let Err(error) = recorder.record_waiting().await {
                print_to_stderr(format_args!(
                    "the messages that are still in the queue overdue.v1.parked are missing: {error}"
                ));
            }
        }

        Ok(table)
    }

    async fn advice(&self) -> Result<ParkedAdvice, Failure> {
        let client = servers::client(&self.database, 1, Purpose::Shop)?;
        Ok(ParkedAdvice::load(&client).await?)
    }
}

async fn list(
    servers: &Servers,
    selection: &Selection,
    state: ParkedState,
    limit: u32,
    json: bool,
) -> Result<(), Failure> {
    let table = servers.table().await?;
    let filter = selection.filter();
    let rows = table.page(&filter, state, IdRange::ALL, limit.into()).await?;

    let if_empty = match state {
        ParkedState::Dropped => "nothing was dropped",
        _ if filter.order.is_some() => "no parked message names this order",
        _ => "nothing is parked",
    };
    view::list(&rows, &servers.advice().await?, json, if_empty)?;

    let count = table.count(&filter, state).await?.messages;
    if count > limit.into() {
        let advice = "--limit prints more, `overdue parked groups` counts them by reason";
        print_to_stderr(format_args!(
            "this list has {limit} of {}; {advice}",
            counted(count, "message")
        ));
    }
    Ok(())
}

/// Requeues the selected messages. Those of a kind that this version does not support stay parked.
async fn requeue(table: &ParkedTable, mut publisher: Publisher, selection: &Selection) -> Result<(), Failure> {
    let selected = selection.select(table, ParkedState::OnHold).await?;
    let RequeueResult { count, unknown, status } =
        worker::requeue(table, &mut publisher, &selected, &operator(), &BulkProgress::default()).await;
    publisher.close().await;

    // The count is printed even if an error has interrupted the requeue.
    if count > 0 {
        print_count(count, "requeued");
    }
    status?;

    if let Some(kind) = unknown {
        let advice = ParkReason::UnknownKind.advice();
        return Err(Failure::negative(format!(
            "some messages stay parked, because {kind}. {advice}"
        )));
    }

    if count == 0 {
        Err(Failure::negative("no such message is parked"))
    } else {
        Ok(())
    }
}

async fn drop_selected(table: &ParkedTable, selection: &Selection, yes: bool) -> Result<(), Failure> {
    let count = table.count(&selection.filter(), ParkedState::OnHold).await?.messages;
    if count > 0 && !yes && !is_confirmed(count)? {
        print("nothing was dropped");
        return Ok(());
    }

    let dropped = change_state(table, selection, ParkedState::OnHold, ParkedState::Dropped).await?;
    if dropped == 0 {
        return Err(Failure::negative("no such message is parked"));
    }

    print_count(dropped, "dropped");
    Ok(())
}

async fn restore(table: &ParkedTable, selection: &Selection) -> Result<(), Failure> {
    let restored = change_state(table, selection, ParkedState::Dropped, ParkedState::OnHold).await?;
    if restored == 0 {
        return Err(Failure::negative("no such message was dropped"));
    }

    print_count(restored, "restored");
    Ok(())
}

/// Changes the state of the selected messages, and returns their number.
async fn change_state(
    table: &ParkedTable,
    selection: &Selection,
    from: ParkedState,
    to: ParkedState,
) -> Result<u64, Failure> {
    let selected = selection.select(table, from).await?;
    let transition = ParkedTransition { from, to };

    Ok(worker::move_parked(table, &selected, transition, &operator(), &BulkProgress::default()).await?)
}

/// Prints the number of changed messages, as in "3 messages dropped".
fn print_count(count: u64, verb: &str) {
    print(format_args!("{} {verb}", counted(count, "message")));
}

/// Returns the name of the user, which is stored with each change.
fn operator() -> String {
    std::env::var("USER").unwrap_or_else(|_| "unknown".to_owned())
}

fn is_confirmed(count: i64) -> Result<bool, Failure> {
    if !stdin().is_terminal() {
        return Err(Failure::settings(format!(
            "{}: confirm the drop with --yes",
            counted_as(count, "message matches", "messages match")
        )));
    }

    let hours = PARKED_RETENTION.as_secs() / 3600;
    let _ = write!(
        stderr(),
        "{} will be dropped, and deleted in {hours} hours. Drop {}? [y/N] ",
        counted(count, "message"),
        plural(count, "it", "them")
    );

    let mut answer = String::new();
    stdin()
        .read_line(&mut answer)
        .map_err(|error| anyhow::anyhow!("cannot read the answer: {error}"))?;
    Ok(matches!(answer.trim(), "y" | "Y" | "yes"))
}
