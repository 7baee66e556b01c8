//! `overdue publish`: publishes timeouts for a list of order IDs directly to RabbitMQ, without the outbox.

use std::collections::BTreeMap;
use std::io::stdin;

use broker::{OutgoingMessage, Publisher, Topology, wire};
use order::{Deadline, Hop, Lanes, OrderId, Shard, TimeoutKind};
use runtime::servers;
use settings::failure::Failure;
use settings::{BrokerSettings, HumanDuration, LaneSettings};
use support::plural::{counted, counted_as};
use terminal::output::{print, print_to_stderr, show_status};
use time::OffsetDateTime;

use super::id_list::{self, Entry};

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    broker: BrokerSettings,
    #[command(flatten)]
    lanes: LaneSettings,
    /// IDs of the orders; default: one per line of standard input
    ids: Vec<OrderId>,
    /// Column with the IDs, if standard input is a CSV file
    #[arg(long, value_name = "NAME", conflicts_with = "ids")]
    column: Option<String>,
    /// Time from now until the orders are due
    #[arg(
        long,
        value_name = "DURATION",
        conflicts_with = "due",
        required_unless_present = "due"
    )]
    after: Option<HumanDuration>,
    /// Time at which the orders are due, in RFC 3339 form
    #[arg(long, value_name = "INSTANT")]
    due: Option<Deadline>,
    /// Publish one message per order that contains only the ID, as most other services do; default: up to 256 orders
    /// per message
    #[arg(long)]
    bare: bool,
}

/// Number of orders that are published and confirmed before more are read.
const CHUNK_ORDERS: usize = 16 * 1024;

pub(crate) async fn run(args: Args) -> Result<(), Failure> {
    let due = args
        .due
        .or_else(|| deadline_after(args.after.unwrap_or_default()))
        .ok_or_else(|| Failure::settings("--after is too long"))?;

    let lanes = args.lanes.lanes();
    let broker = servers::broker(&args.broker, "publish").await?;
    broker::check_presence(&Topology::new(&lanes), &broker).await?;
    let publisher = Publisher::new(broker, "publish", args.broker.confirm_timeout());

    let mut publication = Publication {
        publisher,
        due,
        lanes,
        bare: args.bare,
        confirmed: 0,
        invalid: 0,
        unconfirmed: Vec::new(),
        error: None,
    };

    if let Some(name) = &args.column {
        publication.publish_list(id_list::column(stdin(), name)?).await?;
    } else if args.ids.is_empty() {
        let warn = |warning| print_to_stderr(format!("warning: {warning}"));
        publication.publish_list(id_list::lines(stdin(), warn)?).await?;
    } else {
        // Arguments have no line number, and clap has already validated them.
        let entries = args.ids.into_iter().map(|id| Ok(Entry { line: 0, id: Ok(id) }));
        publication.publish_list(entries).await?;
    }

    publication.finish().await
}

/// Returns the deadline that is `delay` from now, or `None` on overflow.
fn deadline_after(delay: HumanDuration) -> Option<Deadline> {
    let delay = time::Duration::try_from(delay.0).ok()?;
    OffsetDateTime::now_utc().checked_add(delay).map(Deadline::at)
}

/// One run of the command: its settings, and its results so far.
struct Publication {
    publisher: Publisher,
    due: Deadline,
    lanes: Lanes,
    bare: bool,
    /// Number of orders whose messages RabbitMQ has confirmed.
    confirmed: usize,
    /// Number of lines that are not order IDs.
    invalid: usize,
    unconfirmed: Vec<OrderId>,
    /// First error of a publish, which the command ends with.
    error: Option<broker::PublishError>,
}

impl Publication {
    /// Publishes the valid IDs of a list, and prints an error for each invalid one.
    async fn publish_list(&mut self, entries: impl Iterator<Item = Result<Entry, Failure>>) -> Result<(), Failure> {
        let mut chunk = Vec::with_capacity(CHUNK_ORDERS);
        for entry in entries {
            let Entry { line, id } = entry?;
            match id {
                Ok(id) => chunk.push(id),
                Err(error) => {
                    self.invalid += 1;
                    show_status("");
                    print_to_stderr(format_args!("line {line}: {error}"));
                }
            }

            if chunk.len() == CHUNK_ORDERS {
                self.publish(&chunk).await;
                chunk.clear();
            }
        }

        self.publish(&chunk).await;
        Ok(())
    }

    /// Publishes timeouts for these orders, grouped into messages per shard, and stores which of them were confirmed.
    async fn publish(&mut self, ids: &[OrderId]) {
        // The hop is the lane for the time that is left. It is chosen per chunk, because reading a long list takes
        // time.
        let hop = self.lanes.choose(self.due.remaining(OffsetDateTime::now_utc()));

        let mut by_shard: BTreeMap<Shard, Vec<OrderId>> = BTreeMap::new();
        for id in ids {
            by_shard
                .entry(self.lanes.shards().of(id.as_str()))
                .or_default()
                .push(id.clone());
        }

        let orders_per_message = if self.bare { 1 } else { wire::ORDERS_MAX };
        let mut groups = Vec::new();
        let mut messages = Vec::new();
        for (shard, ids) in &by_shard {
            for group in ids.chunks(orders_per_message) {
                groups.push(group);
                messages.push(self.message(group, hop, *shard));
            }
        }

        let results = self.publisher.publish(&messages).await;
        for (group, result) in groups.into_iter().zip(results) {
            match result {
                Ok(()) => self.confirmed += group.len(),
                Err(error) => {
                    self.unconfirmed.extend_from_slice(group);
                    self.error.get_or_insert(error);
                }
            }
        }

        show_status(format_args!("{} published", counted(self.confirmed, "order")));
    }

    fn message(&self, group: &[OrderId], hop: Hop, shard: Shard) -> OutgoingMessage {
        match group {
            [id] if self.bare => OutgoingMessage::bare_timeout(TimeoutKind::Payment, id, hop, shard),
            _ => {
                let orders: Vec<_> = group.iter().map(|id| (id.clone().into(), self.due)).collect();
                OutgoingMessage::timeout(TimeoutKind::Payment, &orders, hop, shard)
            }
        }
    }

    /// Prints the result. Unconfirmed IDs go to standard output, so that they can be piped into the command again.
    async fn finish(self) -> Result<(), Failure> {
        show_status("");
        self.publisher.close().await;

        print_to_stderr(format_args!(
            "{} published, due {}",
            counted(self.confirmed, "order"),
            self.due
        ));
        self.unconfirmed.iter().for_each(print);

        if let Some(error) = self.error {
            let advice = "publish the IDs on standard output again (duplicates do no harm)";
            print_to_stderr(format_args!(
                "{} not confirmed: {advice}",
                counted_as(self.unconfirmed.len(), "order was", "orders were")
            ));
            return Err(error.into());
        }

        match self.invalid {
            0 => Ok(()),
            invalid => Err(Failure::negative(format!(
                "{} not published",
                counted_as(
                    invalid,
                    "line is not an order ID and was",
                    "lines are not order IDs and were"
                )
            ))),
        }
    }
}
