//! Finds orders by any number that a customer may quote. Overdue's records and the shop are searched together, because
//! only the records have overwritten trades and refunds, and only the shop has every order.

mod at_shop;
mod records;
mod result;
mod search_text;
mod sentences;

use connector::{KeyMatches, OrderKey, SkipReason};
use shop_types::{ShopOrder, ShopStatus};
use store::orders::history::OrderHistory;
use store::orders::order_list::ListedOrder;
use store::pause::Pauses;
use support::boxed;

use crate::search::records::RecordMatches;

pub use self::records::{MatchedField, OrphanPayment, OrphanState};
pub use self::result::{SearchGap, SearchHit, SearchResult};
pub use self::search_text::{BadSearchText, SearchText};
pub use self::sentences::describe_orphan;
use crate::error::HelpdeskError;
use crate::helpdesk::{Helpdesk, ShopAccess};

/// Maximum number of orders in a result.
const HITS_MAX: usize = 50;

/// Maximum number of matching records. An order can have several.
const RECORDS_MAX: usize = 10 * HITS_MAX;

impl Helpdesk {
    /// Returns the orders and payments that have this ID, order number, trade number, transaction ID or refund number.
    #[boxed]
    pub async fn search(&self, text: &SearchText) -> Result<SearchResult, HelpdeskError> {
        let (records, at_shop) = tokio::join!(
            crate::search::records::search_records(&self.client, text.spellings(), RECORDS_MAX),
            at_shop::find(&self.shop, text.spellings(), HITS_MAX + 1),
        );

        let mut result = SearchResult::default();
        add_records(&mut result, records?);
        match at_shop {
            Ok(found) => add_shop_orders(&mut result, found, &Pauses::read(&self.client).await?),
            Err(gap) => result.gaps.push(gap),
        }

        result
            .hits
            .sort_by_key(|hit| (hit.fields.first().copied(), hit.order.id.clone()));
        if result.hits.len() > HITS_MAX {
            result.hits.truncate(HITS_MAX);
            result.gaps.push(SearchGap::Truncated);
        }
        if matches!(self.shop, ShopAccess::None) {
            let location = store::orders::order_location::registered_order_location(&self.client).await?;
            let is_remote = location.is_some_and(|location| location.is_remote());
            result.gaps.extend(is_remote.then_some(SearchGap::ShopNotConfigured));
        }
        if result.is_empty() {
            result.gaps.extend(self.permanent_gaps().await?);
        }

        Ok(result)
    }

    /// Returns the limits of every search in this deployment.
    async fn permanent_gaps(&self) -> Result<Vec<SearchGap>, HelpdeskError> {
        let of_shop = match &self.shop {
            ShopAccess::Service(_) => Some(SearchGap::ServiceHasOnlyIds),
            ShopAccess::Tables(tables) => (!tables.profile().has_numbers).then_some(SearchGap::NoNumbers),
            ShopAccess::None => None,
        };
        let pruned = OrderHistory::new(&self.client).pruned_before().await?;

        Ok(of_shop.into_iter().chain(pruned.map(SearchGap::Pruned)).collect())
    }
}

impl ShopAccess {
    /// Searches only the shop, for commands that work without Overdue's database. An unreadable shop has no hits.
    pub async fn search(&self, text: &SearchText) -> SearchResult {
        let mut result = SearchResult::default();
        if let Ok(found) = at_shop::find(self, text.spellings(), HITS_MAX).await {
            add_shop_orders(&mut result, found, &Pauses::default());
        }
        result
    }
}

fn add_records(result: &mut SearchResult, records: RecordMatches) {
    for (id, field) in &records.matches {
        result.add(id, *field);
    }
    for order in records.orders {
        if let Some(hit) = result.hit_mut(&order.id) {
            hit.order = order;
        }
    }

    result.orphans = records.orphans;
    if records.missing_index.is_some() {
        let reason = SkipReason::NoIndex(records.missing_index);
        result.gaps.push(SearchGap::Skipped(MatchedField::Transaction, reason));
    }
}

fn add_shop_orders(result: &mut SearchResult, found: KeyMatches, pauses: &Pauses) {
    for (id, key) in &found.matches {
        // `paid_with` is either a trade number or a transaction ID.
        let is_trade = *key == OrderKey::PaidWith && found.matches.contains(&(id.clone(), OrderKey::Trade));
        if !is_trade {
            result.add(id.as_str(), field_of(*key));
        }
    }
    for order in found.orders {
        if let Some(hit) = result.hit_mut(order.id.as_str()) {
            update(&mut hit.order, order, pauses);
        }
    }

    for (key, reason) in found.skipped {
        result.gaps.push(SearchGap::Skipped(field_of(key), reason));
    }
}

fn field_of(key: OrderKey) -> MatchedField {
    match key {
        OrderKey::Id => MatchedField::Id,
        OrderKey::Number => MatchedField::Number,
        OrderKey::Trade => MatchedField::Trade,
        OrderKey::PaidWith => MatchedField::Transaction,
    }
}

/// Applies the shop's current row. Only Overdue's copy shows who has ended an order, and a protected deadline.
fn update(listed: &mut ListedOrder, mut order: ShopOrder, pauses: &Pauses) {
    let is_cancelled = listed.status.as_deref() == Some(ShopStatus::Cancelled.as_str());
    if !(is_cancelled && order.status == ShopStatus::Closed) {
        listed.status = Some(order.status.as_str().to_owned());
    }

    // A copy that still has the shop's deadline may not have been synced since a pause.
    if order.status == ShopStatus::Pending {
        listed.deadline.take_if(|copied| *copied == order.deadline.instant());
        pauses.apply(&mut order);
    }
    if !order.deadline.is_never() {
        listed.deadline.get_or_insert(order.deadline.instant());
    }
    listed.amount = Some(order.amount).filter(order::Money::is_known);
}
