//! Divides the orders of a batch into parts, each of which is closed in one transaction.

use std::collections::HashMap;

use order::OrderId;
use shop_types::Revision;

use super::transaction::{DueGroup, TRANSACTION_ORDERS_MAX};

/// Groups of orders that are closed in one transaction.
pub(super) type Part = Vec<DueGroup>;

/// Divides orders, each given with its revision, into parts by ascending ID. A group is never divided, even if it
/// exceeds the size limit.
pub(super) fn divide_into_parts(orders: &[(OrderId, Revision)]) -> Vec<Part> {
    let mut parts: Vec<Part> = Vec::new();
    let mut last_part_size = 0;

    for group in sorted_groups(orders) {
        let group_size = group.ids.len();

        if let Some(last_part) = parts.last_mut()
            && last_part_size + group_size <= TRANSACTION_ORDERS_MAX
        {
            last_part.push(group);
            last_part_size += group_size;
        } else {
            parts.push(vec![group]);
            last_part_size = group_size;
        }
    }

    parts
}

/// Groups the orders that have the same revision, and therefore share their trades. Sorts the groups by lowest ID.
fn sorted_groups(orders: &[(OrderId, Revision)]) -> Vec<DueGroup> {
    let mut by_revision: HashMap<&Revision, Vec<OrderId>> = HashMap::new();
    for (id, revision) in orders {
        by_revision.entry(revision).or_default().push(id.clone());
    }

    let mut groups: Vec<_> = by_revision
        .into_iter()
        .map(|(revision, ids)| DueGroup {
            revision: revision.clone(),
            ids,
        })
        .collect();

    // Comparing the length first puts 9 before 10.
    groups.sort_by_cached_key(|group| group.ids.iter().map(|id| (id.as_str().len(), id.clone())).min());
    groups
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the number of orders per transaction, if every `group_size` consecutive orders share a trade.
    fn transaction_sizes(order_count: usize, group_size: usize) -> Vec<usize> {
        let mut orders = Vec::new();
        for number in 0..order_count {
            let id = OrderId::new(&number.to_string()).unwrap();
            let revision = Revision(format!("{:03}", number / group_size));
            orders.push((id, revision));
        }

        divide_into_parts(&orders)
            .iter()
            .map(|part| part.iter().map(|group| group.ids.len()).sum())
            .collect()
    }

    #[test]
    fn orders_with_a_common_trade_are_in_one_transaction() {
        assert_eq!(transaction_sizes(40, 4), [32, 8]);
        assert_eq!(transaction_sizes(35, 5), [30, 5]);
    }

    #[test]
    fn a_group_above_the_transaction_limit_stays_whole() {
        assert_eq!(transaction_sizes(40, 40), [40]);
    }
}
