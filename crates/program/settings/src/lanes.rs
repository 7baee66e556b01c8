//! Settings that determine the lanes: the shop's payment timeouts, and the number of shards, which are parallel sets of
//! queues among which orders are divided by their ID.

use clap::Args;
use order::{Lane, Lanes, Shards};

use crate::env::{self, ArgExt as _};

/// Delay queues of the topology.
#[derive(Debug, Clone, Args)]
pub struct LaneSettings {
    #[arg(long, variable = env::OVERDUE_PAYMENT_TIMEOUTS, value_delimiter = ',', value_name = "DURATION,...")]
    #[arg(default_value = "30m", value_parser = timeout)]
    payment_timeouts: Vec<PaymentTimeout>,
    #[arg(long, variable = env::OVERDUE_SHARDS, default_value = "1", value_parser = shards, value_name = "COUNT")]
    shards: Shards,
}

/// Entry of the list of payment timeouts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum PaymentTimeout {
    /// A timeout, which gets a lane.
    Lane(Lane),
    /// The word `few`, for a RabbitMQ that allows few queues. Overdue normally has additional lanes for its own
    /// messages (`Lanes::ours`); with `few`, it uses only the lengths of the lanes for foreign publishers
    /// (`Lanes::foreign`).
    FewLanes,
}

impl LaneSettings {
    /// Returns settings with these payment timeouts and one shard.
    pub fn of(payment_timeouts: Vec<Lane>) -> Self {
        let payment_timeouts = payment_timeouts.into_iter().map(PaymentTimeout::Lane).collect();
        Self {
            payment_timeouts,
            shards: Shards::ONE,
        }
    }

    /// Returns the configured lanes.
    pub fn lanes(&self) -> Lanes {
        let lane = |timeout: &PaymentTimeout| match timeout {
            PaymentTimeout::Lane(lane) => Some(*lane),
            PaymentTimeout::FewLanes => None,
        };
        let timeouts: Vec<Lane> = self.payment_timeouts.iter().filter_map(lane).collect();
        let lanes = Lanes::standard(&timeouts).sharded(self.shards);

        if self.payment_timeouts.contains(&PaymentTimeout::FewLanes) {
            let few: Vec<Lane> = lanes.foreign().collect();
            lanes.with_ours(few)
        } else {
            lanes
        }
    }
}

fn timeout(text: &str) -> Result<PaymentTimeout, String> {
    match text {
        "few" => Ok(PaymentTimeout::FewLanes),
        _ => text
            .parse()
            .map(PaymentTimeout::Lane)
            .map_err(|error: order::BadLane| error.to_string()),
    }
}

fn shards(text: &str) -> Result<Shards, String> {
    let count = text.parse().map_err(|_| format!("{text:?} is not a whole number"))?;
    Shards::new(count).map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lanes(timeouts: &[&str]) -> Lanes {
        let settings = LaneSettings {
            payment_timeouts: timeouts.iter().map(|text| timeout(text).unwrap()).collect(),
            shards: Shards::ONE,
        };
        settings.lanes()
    }

    #[test]
    fn few_omits_the_lanes_that_only_overdue_uses() {
        let few = lanes(&["few", "45m"]);
        let all = lanes(&["45m"]);

        assert!(few.foreign().eq(all.foreign()), "services publish to the same lanes");
        assert!(few.ours().eq(few.foreign()));
        assert!(few.ours().any(|lane| lane.to_string() == "45m"));

        assert_eq!(all.ours().count(), 34);
        assert_eq!(few.ours().count(), 11, "ten standard lanes, and 45m");
    }
}
