//! The rows of a report with their sums. They are kept in a spool, because every row of a statement can be one.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use super::item::{Certainty, Item, ItemKind};
use crate::spool::{Position, Spool};

/// Rows of a report.
#[derive(Debug, Default)]
pub struct Items {
    spool: Spool<Item>,
    /// Sort key and position of each item: kind, whether it is not verified, and Unix time.
    index: Vec<(ItemKind, bool, i64, Position)>,
    totals: BTreeMap<ItemTotal, Tally>,
    unqueried_kinds: BTreeSet<ItemKind>,
}

impl Items {
    /// Adds an item.
    pub fn push(&mut self, item: &Item) -> io::Result<()> {
        let is_verified = item.certainty != Certainty::NotVerified;
        let position = self.spool.push(item)?;
        self.index
            .push((item.kind, !is_verified, item.at.unix_timestamp(), position));

        let total = ItemTotal {
            kind: item.kind,
            is_verified,
            gateway: item.gateway.clone(),
            currency: item.amount.currency.clone(),
        };
        self.totals.entry(total).or_default().add(item.open_minor);

        if item.certainty == Certainty::Statement {
            self.unqueried_kinds.insert(item.kind);
        }
        Ok(())
    }

    /// Returns true if an item of this kind has [`Certainty::Statement`].
    #[must_use]
    pub fn has_unqueried(&self, kind: ItemKind) -> bool {
        self.unqueried_kinds.contains(&kind)
    }

    /// Returns the counts of the items, and the sums of their [`Item::open_minor`].
    #[must_use]
    pub fn totals(&self) -> &BTreeMap<ItemTotal, Tally> {
        &self.totals
    }

    /// Returns the items by kind. Within a kind, the verified ones come first, each sorted by time.
    pub fn sorted(&mut self) -> impl Iterator<Item = io::Result<Item>> + Send {
        self.index.sort_unstable();

        self.index.iter().map(|(.., position)| self.spool.get(*position))
    }
}

/// Class of items that are summed up together.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ItemTotal {
    /// Class of the problem.
    pub kind: ItemKind,
    /// False for [`Certainty::NotVerified`].
    pub is_verified: bool,
    /// Name of the gateway.
    pub gateway: String,
    /// Code of the currency.
    pub currency: String,
}

/// Number and sum of amounts in one currency.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Tally {
    /// Number of amounts.
    pub count: u64,
    /// Sum in the smallest unit.
    pub amount_minor: i64,
}

impl Tally {
    pub(crate) fn add(&mut self, amount_minor: i64) {
        self.count += 1;
        self.amount_minor = self.amount_minor.saturating_add(amount_minor);
    }
}
