//! Formats a sample of the shop's orders as a table.

use std::collections::BTreeMap;

use connector::{Profile, Sample, SampledOrder};
use terminal::output::plain_table;

/// Returns a line per class and combination of status values.
pub(super) fn status_table(sample: &Sample, profile: &Profile) -> String {
    let mut groups: BTreeMap<_, Vec<&SampledOrder>> = BTreeMap::new();
    for order in &sample.orders {
        groups.entry((order.status, &order.values)).or_default().push(order);
    }

    let mut header: Vec<&str> = sample.columns.iter().map(|column| column.name.as_str()).collect();
    header.extend(["class", "orders"]);
    if profile.has_amounts {
        header.extend(["with a trade", "amount 0"]);
    }

    let lines = groups.into_iter().map(|((status, values), orders)| {
        let with_trade = orders.iter().filter(|order| !order.trades.is_empty()).count();
        let free = orders.iter().filter(|order| order.is_free).count();

        let mut line = values.clone();
        line.push(status.class().to_owned());
        line.extend([orders.len(), with_trade, free].map(|count| count.to_string()));
        line.truncate(header.len());
        line
    });

    plain_table(&header, lines).trim_fmt()
}
