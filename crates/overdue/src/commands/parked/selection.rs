//! Flags with which the `overdue parked` commands select messages.

use order::{OrderId, TimerId};
use settings::HumanDuration;
use settings::failure::Failure;
use store::parked::{ParkedFilter, ParkedState, ParkedTable};
use worker::ParkedSelection;

/// Selection of parked messages: those that match all given conditions.
#[derive(Debug, clap::Args)]
pub(crate) struct Selection {
    /// Numbers of the messages, as `list` prints them
    #[arg(value_name = "MESSAGE")]
    ids: Vec<i64>,
    /// Reason for which the messages are parked, such as unknown_order
    #[arg(long)]
    reason: Option<String>,
    /// Order or timer (KIND:SUBJECT) that the messages name
    #[arg(long, value_name = "ID", value_parser = order_or_timer)]
    order: Option<String>,
    /// Webhook endpoint to which the messages were addressed
    #[arg(long, value_name = "NAME")]
    endpoint: Option<String>,
    /// Type of the events for endpoints, such as order.closed
    #[arg(long, value_name = "TYPE")]
    event: Option<String>,
    /// Maximum time since the messages were parked
    #[arg(long, value_name = "DURATION")]
    newer_than: Option<HumanDuration>,
    /// Minimum time since the messages were parked
    #[arg(long, value_name = "DURATION")]
    older_than: Option<HumanDuration>,
    /// All messages
    #[arg(long)]
    all: bool,
}

impl Selection {
    /// Requires a condition or `--all`, so that a command cannot change all messages by mistake.
    pub(super) fn check(&self) -> Result<(), Failure> {
        let Self {
            ids,
            reason,
            order,
            endpoint,
            event,
            newer_than,
            older_than,
            all,
        } = self;

        let has_condition = !ids.is_empty()
            || reason.is_some()
            || order.is_some()
            || endpoint.is_some()
            || event.is_some()
            || newer_than.is_some()
            || older_than.is_some();

        if !has_condition && !all {
            let advice = "select messages by number, --reason, --order, --endpoint, --event, --newer-than or \
                          --older-than, or all with --all";
            return Err(Failure::settings(advice));
        }

        Ok(())
    }

    pub(super) fn filter(&self) -> ParkedFilter {
        ParkedFilter {
            ids: self.ids.clone(),
            reason: self.reason.clone(),
            order: self.order.clone(),
            endpoint: self.endpoint.clone(),
            event: self.event.clone(),
            newer_than: self.newer_than.map(|age| age.0),
            older_than: self.older_than.map(|age| age.0),
            changed_by: None,
        }
    }

    /// Returns the filter, with the highest number (`until`) of a matching message in this state. The limit keeps a
    /// command from handling messages that are parked while it runs.
    pub(super) async fn select(&self, table: &ParkedTable, state: ParkedState) -> Result<ParkedSelection, Failure> {
        let filter = self.filter();
        let until = table.count(&filter, state).await?.last_id;
        Ok(ParkedSelection { filter, until })
    }
}

/// Accepts the ID of an order or the name of a timer.
fn order_or_timer(text: &str) -> Result<String, String> {
    if text.parse::<TimerId>().is_err() {
        OrderId::new(text).map_err(|error| error.to_string())?;
    }
    Ok(text.to_owned())
}
