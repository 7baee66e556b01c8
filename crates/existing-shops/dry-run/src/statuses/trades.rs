//! Tests whether `trades` returns a trade before it is paid. If the shop stores the number only with the payment,
//! Overdue never queries the gateway about a waiting order, and a paid one closes when its notification is lost.

use std::collections::BTreeSet;

use connector::{Profile, Sample, SampledOrder};
use shop_types::ShopStatus;
use support::finding::{Code, Evidence, Finding};

/// Number of unpaid orders from which the lack of any trade among them is no coincidence.
const UNPAID_MIN: usize = 20;

pub(super) fn examine(sample: &Sample, profile: &Profile) -> Evidence {
    let has_trade = |order: &&SampledOrder| order.trades.iter().any(|trade| profile.queries(trade));
    let paid: Vec<&SampledOrder> = sample.with_status(ShopStatus::Paid).filter(has_trade).collect();
    let unpaid = unpaid_orders(sample, profile);
    let has_unpaid_trades = unpaid.iter().any(has_trade);

    let trades = paid.iter().chain(&unpaid).flat_map(|order| &order.trades);
    let gateways: BTreeSet<&str> = trades
        .filter(|trade| profile.queries(trade))
        .map(|trade| trade.gateway.as_str())
        .collect();

    let mut evidence = Evidence::default();
    for gateway in gateways {
        if count_at(gateway, &unpaid) > 0 {
            evidence
                .verified
                .push(format!("`trades` returns trades at {gateway} for unpaid orders"));
            continue;
        }

        // If another gateway has unpaid trades, only this one's share of the unpaid orders is evidence.
        let paid_here = count_at(gateway, &paid);
        let expected = if has_unpaid_trades {
            unpaid.len() * paid_here / paid.len()
        } else {
            unpaid.len()
        };

        let problem = format!(
            "returns a trade at {gateway} for {paid_here} of the recent paid orders, but for none of the {} unpaid",
            unpaid.len()
        );
        if expected >= UNPAID_MIN {
            let advice = format!(
                "a paid order would close if its notification is lost. Make the shop store the trade number before \
                 the customer can pay, such as in a table with a row per attempt, and return it from `trades`; or \
                 accept that risk with unqueried_gateways = [{gateway:?}]"
            );
            evidence
                .failed
                .push(Finding::new(Code::UnpaidOrdersWithoutTrade, "`trades`", problem, advice).with_part(gateway));
        } else {
            let advice = "start a payment there without completing it, and check again";
            evidence
                .not_verified
                .push(Finding::new(Code::UnpaidOrdersWithoutTrade, "`trades`", problem, advice).with_part(gateway));
        }
    }
    evidence
}

/// Returns the orders that are known to be unpaid. An unclassified order may be paid, or need no gateway. Without
/// `cancelled`, however, they include the cancelled ones, so they count unless one of them has a trade.
fn unpaid_orders<'a>(sample: &'a Sample, profile: &Profile) -> Vec<&'a SampledOrder> {
    let mut unpaid: Vec<_> = sample
        .with_status(ShopStatus::Pending)
        .chain(sample.with_status(ShopStatus::Closed))
        .collect();

    let unclassified = || sample.with_status(ShopStatus::Unclassified);
    if !profile.defines_cancelled && unclassified().all(|order| order.trades.is_empty()) {
        unpaid.extend(unclassified().filter(|order| order.created_at.is_some()));
    }
    unpaid
}

fn count_at(gateway: &str, orders: &[&SampledOrder]) -> usize {
    orders
        .iter()
        .filter(|order| order.trades.iter().any(|trade| trade.gateway == gateway))
        .count()
}
