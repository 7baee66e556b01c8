//! Names sampled orders in findings.

use std::collections::BTreeSet;

use connector::{Sample, SampledOrder};

/// Maximum number of statuses that a finding names.
const STATUSES_MAX: usize = 8;

/// Returns the distinct statuses of these orders, sorted.
pub(super) fn statuses(sample: &Sample, orders: &[&SampledOrder]) -> String {
    let distinct: BTreeSet<String> = orders.iter().map(|order| sample.describe(order)).collect();

    let mut named: Vec<&str> = distinct.iter().take(STATUSES_MAX).map(String::as_str).collect();
    if distinct.len() > STATUSES_MAX {
        named.push("…");
    }
    named.join("; ")
}

/// Returns the number of these orders with an example and their statuses, or `None` if there are none.
pub(super) fn summary<'a>(sample: &Sample, orders: impl Iterator<Item = &'a SampledOrder>) -> Option<String> {
    let orders: Vec<&SampledOrder> = orders.collect();
    let example = &orders.first()?.id;

    Some(format!(
        "{} of the newest {}, such as order {example} ({})",
        orders.len(),
        sample.orders.len(),
        statuses(sample, &orders)
    ))
}
