use std::fmt;
use std::time::Duration;

use crate::lane::round_up_to_ms;
use crate::{Lane, Shards};

/// All lanes of a deployment, and the rules for choosing the lane of a message.
///
/// RabbitMQ expires messages only at the head of a queue, so a message may wait longer than planned, for those ahead of
/// it. Each message therefore leaves its last lane a little before its due time (by at most the margin), and the
/// worker buffers it for the rest.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lanes {
    /// Lanes of Overdue's own messages, shortest first.
    ours: Vec<Lane>,
    /// Lanes for programs other than Overdue that publish timeouts, shortest first.
    foreign: Vec<Lane>,
    margin: Duration,
    shards: Shards,
}

/// Next place in which a message waits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Hop {
    /// No lane: the worker that receives the message buffers it until it is due.
    Now,
    /// A lane, for the message's own expiration, which is shorter than the lane's TTL.
    Lane {
        /// The lane to publish to.
        lane: Lane,
        /// The expiration in milliseconds.
        wait_ms: u64,
    },
}

impl Hop {
    /// Returns the time that the message waits if no message ahead of it delays it.
    #[must_use]
    pub fn wait(self) -> Duration {
        match self {
            Self::Now => Duration::ZERO,
            Self::Lane { wait_ms, .. } => Duration::from_millis(wait_ms),
        }
    }

    /// Returns the message's own expiration in milliseconds, or `None` if it waits in no lane.
    #[must_use]
    pub fn expiration_ms(self) -> Option<u64> {
        match self {
            Self::Now => None,
            Self::Lane { wait_ms, .. } => Some(wait_ms),
        }
    }
}

impl fmt::Display for Hop {
    /// Writes the first word of the routing key: the lane's name, or `now`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Now => f.write_str("now"),
            Self::Lane { lane, .. } => lane.fmt(f),
        }
    }
}

impl Lanes {
    /// Lanes of Overdue's own messages in every deployment. They work like the digits of a number: any wait of up to an
    /// hour takes at most three lanes, any of up to forty days at most thirteen. Each configured payment timeout adds a
    /// lane.
    ///
    /// Each lane costs a hop through a worker. Mean number of hops, with the default margin, for waits that are spread
    /// evenly up to:
    ///
    /// | lanes | an hour | a week | 40 days |
    /// | --- | --- | --- | --- |
    /// | these 33 | 2.6 | 6.0 | 7.2 |
    /// | 19 that double from 10 s | 4.1 | 7.8 | 9.0 |
    /// | the ten of [`Lanes::FOREIGN`] | 6.1 | 13.1 | 29.6 |
    ///
    /// The alternative is a ladder inside the broker, with a level of queues per bit of the delay. Messages in it can
    /// be neither moved nor inspected, and for waits of up to some hours it takes more CPU time. It takes less for
    /// weeks.
    pub const LADDER: [&'static str; 33] = [
        "1s", "2s", "5s", "10s", "20s", "30s", "40s", "50s", "1m", "2m", "3m", "4m", "5m", "6m", "7m", "8m", "9m",
        "10m", "20m", "30m", "40m", "50m", "1h", "2h", "4h", "8h", "12h", "1d", "2d", "4d", "8d", "16d", "32d",
    ];

    /// Lanes for other publishers, who choose a lane themselves, in every deployment. Each configured payment timeout
    /// adds a lane.
    pub const FOREIGN: [&'static str; 10] = ["1s", "5s", "30s", "2m", "10m", "15m", "30m", "2h", "12h", "1d"];

    /// Default margin: the time by which a message may arrive early, to be buffered until it is due. A much longer one
    /// would take a lot of memory, and RabbitMQ takes a message back if it is not acknowledged within 30 minutes.
    pub const MARGIN: Duration = Duration::from_secs(10);

    /// Returns the lanes that every deployment has, and one lane per payment timeout.
    #[must_use]
    pub fn standard(payment_timeouts: &[Lane]) -> Self {
        let with_timeouts = |names: &[&str]| {
            let built_in = names.iter().filter_map(|name| name.parse().ok());
            sorted(built_in.chain(payment_timeouts.iter().copied()))
        };

        Self {
            ours: with_timeouts(&Self::LADDER),
            foreign: with_timeouts(&Self::FOREIGN),
            margin: Self::MARGIN,
            shards: Shards::ONE,
        }
    }

    /// Replaces the lanes of Overdue's own messages.
    #[must_use]
    pub fn with_ours(self, ours: impl IntoIterator<Item = Lane>) -> Self {
        Self {
            ours: sorted(ours),
            ..self
        }
    }

    /// Replaces the margin.
    #[must_use]
    pub fn with_margin(self, margin: Duration) -> Self {
        Self { margin, ..self }
    }

    /// Spreads each lane over this number of queues.
    #[must_use]
    pub fn sharded(self, shards: Shards) -> Self {
        Self { shards, ..self }
    }

    /// Returns the number of queues per lane.
    #[must_use]
    pub fn shards(&self) -> Shards {
        self.shards
    }

    /// Returns the time by which a message may arrive early, to be buffered until it is due.
    #[must_use]
    pub fn margin(&self) -> Duration {
        self.margin
    }

    /// Returns the lanes of Overdue's own messages, shortest first.
    pub fn ours(&self) -> impl Iterator<Item = Lane> + '_ {
        self.ours.iter().copied()
    }

    /// Returns the lanes for other publishers, shortest first.
    pub fn foreign(&self) -> impl Iterator<Item = Lane> + '_ {
        self.foreign.iter().copied()
    }

    /// Chooses the next lane of a message that is due after `remaining`, and that may arrive early by the margin.
    #[must_use]
    pub fn choose(&self, remaining: Duration) -> Hop {
        self.choose_within(remaining, self.margin)
    }

    /// Chooses the next lane of a message that is due after `remaining`, and that may arrive early by `margin`: the
    /// longest lane that it is sure to leave in time, whatever else waits there.
    #[must_use]
    pub fn choose_within(&self, remaining: Duration, margin: Duration) -> Hop {
        if remaining <= margin {
            return Hop::Now;
        }

        let remaining_ms = round_up_to_ms(remaining);
        let longest = self.ours.iter().rev().find(|lane| wait_max_ms(**lane) <= remaining_ms);
        let Some(&lane) = longest else {
            return Hop::Now;
        };

        let wait_ms = remaining_ms.saturating_sub(spare_ms(lane)).min(wait_max_ms(lane));
        Hop::Lane { lane, wait_ms }
    }

    /// Chooses a lane for a wait of about this long, in one hop: the shortest lane that allows such a wait, or else the
    /// longest of all. Messages ahead of it may delay the message by at most the difference between the lane's TTL and
    /// the wait. Messages that `choose` has put into the same lane still arrive in time.
    #[must_use]
    pub fn at_least(&self, wait: Duration) -> Hop {
        let wait_ms = round_up_to_ms(wait);
        let shortest = self.ours.iter().find(|lane| wait_max_ms(**lane) >= wait_ms);
        let Some(&lane) = shortest.or(self.ours.last()) else {
            return Hop::Now;
        };

        Hop::Lane {
            lane,
            wait_ms: wait_ms.min(wait_max_ms(lane)),
        }
    }
}

fn sorted(lanes: impl IntoIterator<Item = Lane>) -> Vec<Lane> {
    let mut lanes: Vec<Lane> = lanes.into_iter().collect();
    lanes.sort_unstable();
    lanes.dedup();
    lanes
}

/// Returns the minimum difference between a lane's TTL and the wait of a message in it: a tenth of the TTL, at most a
/// second. A message is published a moment after its order was created, so less than the whole payment timeout remains.
/// Because every message leaves this much before the TTL, it can still use the lane of that timeout, and no message
/// ahead of it makes it late.
fn spare_ms(lane: Lane) -> u64 {
    (lane.ttl_ms() / 10).min(1_000)
}

/// Returns the maximum wait of a message in a lane, whatever is ahead of it.
fn wait_max_ms(lane: Lane) -> u64 {
    lane.ttl_ms() - spare_ms(lane)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn lane(text: &str) -> Lane {
        text.parse().unwrap()
    }

    /// Returns the lane name and the expiration in milliseconds of a message that is due after `remaining`.
    fn hop(lanes: &Lanes, remaining: &str) -> (String, Option<u64>) {
        let hop = lanes.choose(lane(remaining).ttl());
        (hop.to_string(), hop.expiration_ms())
    }

    /// Returns the longest time for which the messages ahead can keep a message in a lane.
    fn longest_wait(hop: Hop) -> Duration {
        match hop {
            Hop::Now => Duration::ZERO,
            Hop::Lane { lane, .. } => Duration::from_millis(wait_max_ms(lane)),
        }
    }

    #[test]
    fn a_configured_timeout_is_one_hop_and_comes_a_second_early() {
        let lanes = Lanes::standard(&[lane("45m")]);

        assert_eq!(hop(&lanes, "45m"), ("45m".into(), Some(2_699_000)));
        assert_eq!(
            hop(&lanes, "2699950ms"),
            ("45m".into(), Some(2_698_950)),
            "the relay took a moment"
        );
        assert_eq!(hop(&lanes, "2707s"), ("45m".into(), Some(2_699_000)));
        assert_eq!(hop(&lanes, "30m"), ("30m".into(), Some(1_799_000)));
    }

    #[test]
    fn a_message_due_within_the_margin_waits_in_no_lane() {
        let lanes = Lanes::standard(&[]);

        assert_eq!(hop(&lanes, "10s"), ("now".into(), None));
        assert_eq!(lanes.choose(Duration::ZERO), Hop::Now);
        assert_eq!(hop(&lanes, "10001ms"), ("10s".into(), Some(9_000)));

        let tight = lanes.choose_within(Duration::from_secs(9), Duration::from_secs(2));
        assert_eq!(
            tight,
            Hop::Lane {
                lane: lane("10s"),
                wait_ms: 8_000
            }
        );
    }

    #[test]
    fn a_retry_waits_in_the_shortest_lane_that_lasts_as_long() {
        let lanes = Lanes::standard(&[]);
        let wait = |text: &str| lanes.at_least(lane(text).ttl());

        assert_eq!(
            wait("700ms"),
            Hop::Lane {
                lane: lane("1s"),
                wait_ms: 700
            }
        );
        assert_eq!(
            wait("950ms"),
            Hop::Lane {
                lane: lane("2s"),
                wait_ms: 950
            }
        );
        assert_eq!(
            wait("365d"),
            Hop::Lane {
                lane: lane("32d"),
                wait_ms: 32 * 86_400_000 - 1_000
            }
        );
    }

    proptest! {
        #[test]
        fn messages_arrive_in_time_after_a_bounded_number_of_hops(
            remaining_ms in prop_oneof![0_u64..3_600_000, 0_u64..40 * 86_400_000],
            delay_percent in 0_u32..=100,
        ) {
            let lanes = Lanes::standard(&[lane("15m"), lane("45m"), lane("25h")]);
            let hops_max = if remaining_ms <= 3_600_000 { 3 } else { 13 };
            let mut remaining = Duration::from_millis(remaining_ms);

            for _ in 0..hops_max {
                let hop = lanes.choose(remaining);
                // The messages ahead keep it for the longest possible time, for none, or for one in between.
                let elapsed = hop.wait() + (longest_wait(hop) - hop.wait()) * delay_percent / 100;
                prop_assert!(elapsed <= remaining, "{hop:?} of {remaining:?} took {elapsed:?}");
                remaining -= elapsed;
            }

            prop_assert_eq!(lanes.choose(remaining), Hop::Now);
        }
    }
}
