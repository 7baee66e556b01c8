//! Progress and duration of the [`Backlog`], for `overdue doctor` and `overdue order close-old`.

use std::collections::BTreeMap;
use std::time::Duration;

use database::Client;
use store::StoreError;
use store::monitoring::{CircuitTarget, ProcessRow, Processes};
use store::orders::backlog::Backlog;
use store::orders::order_location::OrderLocation;
use support::finding::{Code, Finding};
use support::plural::{counted, plural};
use support::text::escape;

use crate::duration::rounded;

/// Calls per second of all processes, by gateway. `None` means that a process has no limit, or does not report it.
type Rates<'a> = BTreeMap<&'a str, Option<u32>>;

/// Least and most calls per unpaid trade. A missing trade is queried twice, and once more after its order has closed.
/// An open trade is queried, closed, and at most gateways queried again.
const CALLS_PER_TRADE: [f64; 2] = [2.0, 3.0];

/// Least and most seconds that do not depend on the size: the wait for the sweep's next round, and for the second query
/// of the last missing trade.
const OVERHEAD_S: [f64; 2] = [0.0, 90.0];

/// Returns a note with the progress, unless the backlog is empty.
pub(crate) async fn note(client: &Client) -> Result<Option<Finding>, StoreError> {
    let state = Backlog::new(client.clone()).state().await?;
    if state.remaining == 0 {
        return Ok(None);
    }

    let verb = plural(state.remaining, "is", "are");
    let progress = if state.is_copying {
        format!("{} {verb} being read from the shop", state.total)
    } else {
        format!("{} of {} {verb} still pending", state.remaining, state.total)
    };

    let outlook = match (obstacle(client).await?, state.orders_per_second) {
        (Some(obstacle), _) => obstacle.to_owned(),
        _ if !state.is_moving && !state.is_copying => {
            "none has closed for five minutes; `overdue order show ID` has the reason".to_owned()
        }
        (None, Some(rate)) => format!(
            "about {} remain at the measured {:.0} per minute",
            seconds(state.remaining as f64 / rate),
            rate * 60.0
        ),
        (None, None) => estimate(client, state.remaining).await?,
    };

    Ok(Some(Finding::new(
        Code::OldOrdersClosing,
        "old orders",
        progress,
        outlook,
    )))
}

/// Describes how long this many orders of the backlog take at the limits of the running processes.
///
/// # Errors
/// [`StoreError`] if the database cannot be queried.
pub async fn estimate(client: &Client, orders: i64) -> Result<String, StoreError> {
    if let Some(obstacle) = obstacle(client).await? {
        return Ok(obstacle.to_owned());
    }

    let processes = Processes::new(client.clone()).all().await?;
    let rates = rates(&processes);

    if store::orders::order_location::registered_order_location(client).await? == Some(OrderLocation::Database) {
        let trades = Backlog::new(client.clone()).trades().await?;
        return Ok(describe(&trades, &rates, "for"));
    }

    // The trades of remote orders are unknown until each order is loaded, so the slowest gateway is assumed.
    let trades: Vec<_> = rates.keys().map(|name| ((*name).to_owned(), orders)).collect();
    Ok(describe(&trades, &rates, "assuming"))
}

/// Returns the reason why no order of the backlog can close now.
async fn obstacle(client: &Client) -> Result<Option<&'static str>, StoreError> {
    if store::pause::current_pause(client).await?.is_some() {
        return Ok(Some(
            "nothing closes while Overdue is paused; `overdue resume` ends the pause",
        ));
    }

    let has_leader = store::orders::sweep_lock::has_sweep_leader(client).await?;
    Ok((!has_leader).then_some("nothing closes until a process with the role sweep runs, so the duration is unknown"))
}

/// Adds up the rate limits of the processes that sweep.
fn rates(processes: &[ProcessRow]) -> Rates<'_> {
    let mut total = Rates::new();

    for process in processes.iter().filter(|process| process.serves("sweep")) {
        // A gateway has several circuit breakers, which share its limit.
        let circuits = process.heartbeat.circuits.iter();
        let own: Rates<'_> = circuits
            .filter(|circuit| circuit.target == CircuitTarget::Gateway)
            .map(|circuit| (circuit.name.as_str(), circuit.calls_per_second_max))
            .collect();

        for (name, rate) in own {
            let sum = total.entry(name).or_insert(Some(0));
            *sum = sum.zip(rate).map(|(sum, rate)| sum.saturating_add(rate));
        }
    }
    total
}

/// Describes the time for the gateway that needs longest. `preposition` introduces the number of its trades.
fn describe(trades: &[(String, i64)], rates: &Rates<'_>, preposition: &str) -> String {
    if let Some((name, count)) = trades.iter().find(|(name, _)| !rates.contains_key(name.as_str())) {
        return format!(
            "{} cannot close until a process with the role sweep has the settings of {}",
            counted(count, "trade"),
            escape(name)
        );
    }

    let limited = trades.iter().filter_map(|(name, count)| {
        let rate = rates[name.as_str()]?;
        Some((*count as f64 / f64::from(rate), name, count, rate))
    });
    let Some((one_call_s, name, count, rate)) = limited.max_by(|one, other| one.0.total_cmp(&other.0)) else {
        return "the duration is unknown until it is measured, because no known rate limit applies".to_owned();
    };

    let [least, most] = [0, 1].map(|end| seconds(one_call_s * CALLS_PER_TRADE[end] + OVERHEAD_S[end]));
    format!(
        "expect {least} to {most}, {preposition} {} at {} with 2 or 3 calls each and {} per second; new orders and \
         slow responses add to that",
        counted(count, "trade"),
        escape(name),
        counted(rate, "call")
    )
}

fn seconds(seconds: f64) -> String {
    rounded(Duration::try_from_secs_f64(seconds).unwrap_or(Duration::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_estimate_follows_the_gateway_that_needs_longest() {
        let rates = Rates::from([("alipay", Some(20)), ("stripe", Some(10)), ("http", None)]);
        let cases: [(&[(&str, i64)], &str); 4] = [
            (
                &[("alipay", 50_000), ("stripe", 100)],
                "83 min to 2.1 h, for 50000 trades at alipay",
            ),
            (&[("alipay", 1), ("wechat", 1)], "has the settings of wechat"),
            (&[("http", 100)], "unknown"),
            (&[], "unknown"),
        ];

        for (trades, expected) in cases {
            let trades: Vec<_> = trades.iter().map(|&(name, count)| (name.to_owned(), count)).collect();
            let text = describe(&trades, &rates, "for");
            assert!(text.contains(expected), "{text}");
        }
    }
}
