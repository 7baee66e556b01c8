//! Paging through Stripe's lists.

use std::collections::HashSet;

use gateway_statements::Period;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use time::OffsetDateTime;

use crate::gateway::{Pacer, StatementError, call_paced};
use crate::stripe::client::Client;

/// Position in a list.
pub(super) struct List<'a> {
    client: &'a Client,
    pacer: &'a dyn Pacer,
    path: &'a [&'a str],
    parameters: Vec<(&'static str, String)>,
    /// ID of the last object so far.
    cursor: Option<String>,
    used_cursors: HashSet<String>,
    has_more: bool,
}

/// Object of a list.
#[derive(Deserialize)]
pub(super) struct Listed<T> {
    pub(super) id: String,
    #[serde(flatten)]
    pub(super) fields: T,
}

impl<'a> List<'a> {
    pub(super) fn new(client: &'a Client, pacer: &'a dyn Pacer, path: &'a [&'a str]) -> Self {
        Self {
            client,
            pacer,
            path,
            parameters: vec![("limit", "100".to_owned())],
            cursor: None,
            used_cursors: HashSet::new(),
            has_more: true,
        }
    }

    pub(super) fn with(mut self, name: &'static str, value: impl ToString) -> Self {
        self.parameters.push((name, value.to_string()));
        self
    }

    pub(super) fn created_in(self, period: Period) -> Self {
        // Stripe's times are whole seconds, so rounding up selects exactly those in the period.
        let seconds = |time: OffsetDateTime| time.unix_timestamp() + i64::from(time.nanosecond() > 0);

        self.with("created[gte]", seconds(period.since))
            .with("created[lt]", seconds(period.until))
    }

    /// Returns the next page, or `None` after the last.
    pub(super) async fn next_page<T: DeserializeOwned>(&mut self) -> Result<Option<Vec<Listed<T>>>, StatementError> {
        if !self.has_more {
            return Ok(None);
        }

        let mut query = self.parameters.clone();
        query.extend(self.cursor.take().map(|id| ("starting_after", id)));
        let page = call_paced(self.pacer, || self.client.large_page::<Listed<T>>(self.path, &query)).await?;

        self.has_more = page.has_more;
        self.cursor = page.data.last().map(|last| last.id.clone());

        let has_advanced = self.cursor.clone().is_some_and(|id| self.used_cursors.insert(id));
        if self.has_more && !has_advanced {
            return Err(StatementError::Invalid(format!(
                "Stripe's list of {} does not advance to its next page; try again later",
                self.path.join(" ")
            )));
        }

        Ok(Some(page.data))
    }
}
