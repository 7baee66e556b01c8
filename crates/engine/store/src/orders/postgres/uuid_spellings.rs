//! Maps between spellings of order IDs that are UUIDs. A `uuid` column returns lower case with hyphens, whereas a
//! message may use upper case or omit the hyphens.

use std::collections::HashMap;
use std::collections::hash_map::Entry;

use order::OrderId;
use parking_lot::Mutex;

use crate::orders::Reply;

/// Map from an ID as a message spells it to the ID as `orders` spells it. `PostgresStore::load` adds the IDs whose
/// spellings differ. A call that changes orders then uses `translate`, and `Translation::reply` to convert back.
#[derive(Default)]
pub(super) struct UuidSpellings(Mutex<HashMap<OrderId, OrderId>>);

/// Maximum number of stored spellings. A full map is emptied, and each spelling is found again when its order is
/// loaded.
const SPELLINGS_MAX: usize = 65_536;

/// Items of a call with the IDs that `orders` uses.
pub(super) struct Translation<T> {
    pub(super) items: Vec<T>,
    /// IDs that the caller used, by those that `orders` uses.
    caller_ids: HashMap<OrderId, OrderId>,
}

impl UuidSpellings {
    /// Stores the ID that `orders` uses for an ID from a message.
    pub(super) fn insert(&self, caller_id: OrderId, stored_id: OrderId) {
        let mut spellings = self.0.lock();
        if spellings.len() >= SPELLINGS_MAX {
            spellings.clear();
        }

        spellings.insert(caller_id, stored_id);
    }

    /// Returns the ID that `orders` uses.
    pub(super) fn stored_id(&self, id: &OrderId) -> OrderId {
        self.0.lock().get(id).unwrap_or(id).clone()
    }

    /// Returns the items with the IDs that `orders` uses, each ID once, or `None` if they have these IDs already.
    pub(super) fn translate<T: Clone>(&self, items: &[T], id: fn(&mut T) -> &mut OrderId) -> Option<Translation<T>> {
        let spellings = self.0.lock();
        if spellings.is_empty() {
            return None;
        }

        let mut caller_ids = HashMap::new();
        let mut is_translated = false;
        let mut translated = Vec::with_capacity(items.len());

        for mut item in items.iter().cloned() {
            let id = id(&mut item);
            let stored_id = spellings.get(id).unwrap_or(id).clone();
            is_translated |= stored_id != *id;

            // Of several spellings of one order, only the first item is kept and gets a reply. The caller loads the
            // others again.
            if let Entry::Vacant(entry) = caller_ids.entry(stored_id.clone()) {
                let caller_id = std::mem::replace(id, stored_id);
                entry.insert(caller_id);
                translated.push(item);
            }
        }

        is_translated.then_some(Translation {
            items: translated,
            caller_ids,
        })
    }
}

impl<T> Translation<T> {
    /// Returns the reply with the IDs that the caller used.
    pub(super) fn reply<R>(&self, mut reply: Reply<R>) -> Reply<R> {
        for (stored_id, caller_id) in &self.caller_ids {
            if let Some(item) = reply.items.remove(stored_id) {
                reply.items.insert(caller_id.clone(), item);
            }
        }
        reply
    }
}

#[cfg(test)]
mod tests {
    use database::ServerTime;
    use time::OffsetDateTime;

    use super::*;
    use crate::orders::ItemReply;

    #[test]
    fn the_reply_goes_to_the_spelling_whose_item_was_kept() {
        let [stored, upper, plain] = ["ab-cd", "AB-CD", "abcd"].map(|id| OrderId::new(id).unwrap());
        let spellings = UuidSpellings::default();
        spellings.insert(upper.clone(), stored.clone());
        spellings.insert(plain.clone(), stored.clone());

        for (first, second) in [(&upper, &plain), (&stored, &plain), (&upper, &stored)] {
            let payments = [(first.clone(), "transaction 1"), (second.clone(), "transaction 2")];
            let translation = spellings.translate(&payments, |(id, _)| id).unwrap();
            assert_eq!(translation.items, [(stored.clone(), "transaction 1")]);

            let items = HashMap::from([(stored.clone(), ItemReply::Done(()))]);
            let reply = translation.reply(Reply {
                time: ServerTime::from(OffsetDateTime::now_utc()),
                items,
            });
            assert_eq!(reply.items.keys().collect::<Vec<_>>(), [first]);
        }
    }
}
