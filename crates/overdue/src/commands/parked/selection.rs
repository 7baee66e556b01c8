//! Flags with which the `overdue parked` commands select messages.

use order::TimerId;
use runtime::servers;
use settings::failure::Failure;
use settings::{DatabaseSettings, HumanDuration, ShopSettings};
use store::parked::{ParkedFilter, ParkedState, ParkedTable};
use worker::ParkedSelection;

use crate::commands::helpdesk_access::open_helpdesk;
use crate::commands::order_lookup::order_to_change;

/// Selection of parked messages: those that match all given conditions.
#[derive(Debug, clap::Args)]
pub(crate) struct Selection {
    /// Numbers of the messages, as `list` prints them
    #[arg(value_name = "MESSAGE")]
    ids: Vec<i64>,
    /// Reason for which the messages are parked, such as unknown_order
    #[arg(long)]
    reason: Option<String>,
    /// Order, by any of its numbers, or timer (KIND:SUBJECT) that the messages name
    #[arg(long)]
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
    #[command(flatten)]
    shop: ShopSettings,
}

impl Selection {
    /// Replaces another number of the order by its ID, unless a message names that number itself.
    pub(super) async fn identify_order(&mut self, database: &DatabaseSettings) -> Result<(), Failure> {
        let Some(order) = self.order.as_mut().filter(|text| text.parse::<TimerId>().is_err()) else {
            return Ok(());
        };

        let client = servers::migrated_client(database).await?;
        let is_known = !ParkedTable::new(client.clone()).of_order(order, 1).await?.is_empty();
        *order = order_to_change(&open_helpdesk(&self.shop, &client).await, order, is_known)
            .await?
            .to_string();
        Ok(())
    }

    /// Requires a condition or `--all`, so that a command cannot change all messages by mistake.
    pub(super) fn check(&self) -> Result<(), Failure> {
        let texts = [&self.reason, &self.order, &self.endpoint, &self.event];
        let has_age = self.newer_than.or(self.older_than).is_some();
        let has_condition = !self.ids.is_empty() || texts.iter().any(|text| text.is_some()) || has_age;

        if !has_condition && !self.all {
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
