//! Finds the Checkout Sessions of payments, because a charge does not name its session.

use std::collections::HashMap;

use gateway_statements::Period;
use serde::Deserialize;
use time::Duration;

use super::hints::{OrderHints, is_order_number};
use super::list::{List, Listed};
use super::objects::Intent;
use crate::gateway::{GatewayError, Pacer, StatementError};
use crate::stripe::client::Client;

const PATH: &[&str] = &["checkout", "sessions"];

/// Longest time for which a session is open, and so the longest time until it creates its intent.
const OPEN_FOR_MAX: Duration = Duration::DAY;

/// Sessions of the payments in one period. They are listed when the first payment needs them.
pub(super) struct Sessions<'a> {
    client: &'a Client,
    pacer: &'a dyn Pacer,
    period: Period,
    by_intent: HashMap<String, Session>,
    is_listed: bool,
    /// True if the key lacks the permission to read sessions.
    pub(super) is_forbidden: bool,
}

pub(super) struct Session {
    pub(super) id: String,
    pub(super) order_hints: Vec<String>,
}

#[derive(Deserialize)]
struct SessionFields {
    payment_intent: Option<String>,
    client_reference_id: Option<String>,
    #[serde(default)]
    metadata: OrderHints,
}

impl<'a> Sessions<'a> {
    pub(super) fn new(client: &'a Client, pacer: &'a dyn Pacer, period: Period) -> Self {
        Self {
            client,
            pacer,
            period,
            by_intent: HashMap::new(),
            is_listed: false,
            is_forbidden: false,
        }
    }

    /// Returns the session of an intent that was charged in the period.
    pub(super) async fn find(&mut self, intent: &Intent) -> Result<Option<&Session>, StatementError> {
        if !self.is_listed {
            let since = self.period.since.saturating_sub(OPEN_FOR_MAX);
            self.load(self.list().created_in(Period { since, ..self.period }))
                .await?;
            self.is_listed = true;
        }

        // A voucher or bank transfer may be charged weeks after its session has ended.
        if intent.created < self.period.since && !self.by_intent.contains_key(&intent.id) {
            self.load(self.list().with("payment_intent", &intent.id)).await?;
        }

        Ok(self.by_intent.get(&intent.id))
    }

    fn list(&self) -> List<'a> {
        List::new(self.client, self.pacer, PATH)
    }

    async fn load(&mut self, mut list: List<'a>) -> Result<(), StatementError> {
        while !self.is_forbidden {
            match list.next_page().await {
                Ok(Some(page)) => self.by_intent.extend(page.into_iter().filter_map(by_intent)),
                Ok(None) => break,
                Err(StatementError::Gateway(GatewayError::Unauthenticated(_))) => self.is_forbidden = true,
                Err(error) => return Err(error),
            }
        }

        Ok(())
    }
}

fn by_intent(Listed { id, fields }: Listed<SessionFields>) -> Option<(String, Session)> {
    let mut order_hints = fields.metadata.0;
    order_hints.extend(fields.client_reference_id.filter(|value| is_order_number(value)));

    Some((fields.payment_intent?, Session { id, order_hints }))
}
