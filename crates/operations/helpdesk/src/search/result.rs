//! Result of a search.

use std::collections::BTreeSet;

use connector::SkipReason;
use order::OrderId;
use store::orders::order_list::ListedOrder;
use time::OffsetDateTime;

use super::search_text::SearchText;
use crate::search::records::{MatchedField, OrphanPayment};

/// Orders and payments that have a number, and the places that were not searched.
#[derive(Debug, Clone, Default)]
pub struct SearchResult {
    /// Found orders.
    pub hits: Vec<SearchHit>,
    /// Found payments without an order.
    pub orphans: Vec<OrphanPayment>,
    /// Reasons why the result may be incomplete.
    pub gaps: Vec<SearchGap>,
}

/// Order that has the number.
#[derive(Debug, Clone)]
pub struct SearchHit {
    /// ID, and the facts that are known.
    pub order: ListedOrder,
    /// Fields that match.
    pub fields: BTreeSet<MatchedField>,
}

/// Reason why a search may have missed an order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SearchGap {
    /// The shop could not be read.
    ShopUnavailable {
        /// Error, in English.
        error: String,
        /// True if the shop has order numbers besides IDs.
        has_numbers: bool,
    },
    /// The shop has the orders, but the caller lacks its settings.
    ShopNotConfigured,
    /// One field of the shop's orders was not searched.
    Skipped(MatchedField, SkipReason),
    /// The shop file has no `number`.
    NoNumbers,
    /// An order service finds orders only by ID.
    ServiceHasOnlyIds,
    /// Overdue has deleted records from before this time.
    Pruned(OffsetDateTime),
    /// More orders match than are listed.
    Truncated,
}

impl SearchResult {
    /// Returns true if nothing was found.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.hits.is_empty() && self.orphans.is_empty()
    }

    /// Returns the only order that the text can mean. A mere ID does not count while the order numbers are unknown,
    /// because one order's ID may be the number of another.
    #[must_use]
    pub fn certain_hit(&self) -> Option<&SearchHit> {
        let ([hit], []) = (&self.hits[..], &self.orphans[..]) else {
            return None;
        };

        let is_doubtful = hit.fields.contains(&MatchedField::Id) && self.gaps.iter().any(SearchGap::hides_numbers);
        (!is_doubtful).then_some(hit)
    }

    /// Returns the order whose ID is the text. A UUID has several spellings.
    #[must_use]
    pub fn exact_hit(&self, text: &SearchText) -> Option<&SearchHit> {
        let hit_of = |id: &str| self.hits.iter().find(|hit| hit.order.id == id);
        let uuids = || {
            OrderId::new(text.as_str())
                .map(|id| id.other_spellings())
                .unwrap_or_default()
        };

        hit_of(text.as_str()).or_else(|| uuids().iter().find_map(|id| hit_of(id.as_str())))
    }

    /// Returns the order that an action may change: the one with this ID, or else the only match, provided that the
    /// search has covered all IDs and order numbers.
    #[must_use]
    pub fn target(&self, text: &SearchText) -> Option<&SearchHit> {
        let is_complete = !self.gaps.iter().any(SearchGap::hides_orders);
        self.exact_hit(text).or(self.certain_hit().filter(|_| is_complete))
    }

    /// Returns false if the shop has failed to respond, so that a further call would only delay the caller.
    #[must_use]
    pub fn is_shop_available(&self) -> bool {
        !self
            .gaps
            .iter()
            .any(|gap| matches!(gap, SearchGap::ShopUnavailable { .. }))
    }

    pub(super) fn add(&mut self, id: &str, field: MatchedField) {
        if let Some(hit) = self.hit_mut(id) {
            hit.fields.insert(field);
            return;
        }

        let order = ListedOrder {
            id: id.to_owned(),
            status: None,
            deadline: None,
            amount: None,
        };
        self.hits.push(SearchHit {
            order,
            fields: [field].into(),
        });
    }

    pub(super) fn hit_mut(&mut self, id: &str) -> Option<&mut SearchHit> {
        self.hits.iter_mut().find(|hit| hit.order.id == id)
    }
}

impl SearchGap {
    /// Returns the error of a server, or the command that creates a missing index.
    #[must_use]
    pub fn detail(&self) -> Option<&str> {
        match self {
            Self::ShopUnavailable { error, .. } | Self::Skipped(_, SkipReason::Failed(error)) => Some(error),
            Self::Skipped(_, SkipReason::NoIndex(command)) => command.as_deref(),
            _ => None,
        }
    }

    fn hides_orders(&self) -> bool {
        matches!(
            self,
            Self::ShopUnavailable { .. }
                | Self::ShopNotConfigured
                | Self::Skipped(MatchedField::Id | MatchedField::Number, _)
        )
    }

    fn hides_numbers(&self) -> bool {
        matches!(
            self,
            Self::ShopUnavailable { has_numbers: true, .. } | Self::Skipped(MatchedField::Number, _)
        )
    }
}
