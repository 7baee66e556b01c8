//! Rate at which orders are paid.

use std::collections::{HashMap, VecDeque};
use std::time::Duration;

use store::{HEARTBEAT_EVERY, ProcessRow};
use time::OffsetDateTime;

/// `PaidMeter` derives the orders paid per second from heartbeats. No table counts paid orders per minute, but each
/// heartbeat has the total of its process since the start. The meter therefore keeps earlier totals, and subtracts them
/// from the current ones.
#[derive(Default)]
pub(crate) struct PaidMeter {
    /// Earlier totals, the oldest first. The rate is measured from the first, which is about `PERIOD` old once the
    /// meter has run that long.
    readings: VecDeque<Reading>,
}

struct Reading {
    at: OffsetDateTime,
    /// Orders paid since the start of each process, by the process's ID.
    paid: HashMap<String, u64>,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct PaidRate {
    pub(crate) per_second: f64,
    pub(crate) period: Duration,
}

const PERIOD: Duration = Duration::from_secs(60);

/// Age at which a reading is too old to compare with, because nobody has opened a page in the meantime.
const AGE_MAX: Duration = Duration::from_secs(150);

impl PaidMeter {
    /// Stores the processes' counters at the database's time `now`, and returns the rate. Returns `None` until the
    /// oldest reading is two heartbeat intervals old.
    pub(crate) fn read(&mut self, processes: &[ProcessRow], now: OffsetDateTime) -> Option<PaidRate> {
        while self.readings.get(1).is_some_and(|second| now - second.at >= PERIOD) {
            self.readings.pop_front();
        }
        self.readings.retain(|reading| now - reading.at <= AGE_MAX);
        let rate = self.readings.front().and_then(|first| rate(first, processes, now));
        if self.readings.back().is_none_or(|last| now - last.at >= HEARTBEAT_EVERY) {
            let paid = processes.iter().map(|process| (process.heartbeat.id.clone(), paid(process))).collect();
            self.readings.push_back(Reading { at: now, paid });
        }
        rate
    }
}

fn rate(first: &Reading, processes: &[ProcessRow], now: OffsetDateTime) -> Option<PaidRate> {
    let period = Duration::try_from(now - first.at).ok().filter(|period| *period >= 2 * HEARTBEAT_EVERY)?;
    let since_first = |process: &ProcessRow| match first.paid.get(&process.heartbeat.id) {
        Some(before) => paid(process).saturating_sub(*before),
        // A process that the first reading lacks counts in full if it has started since. If it is older, its total
        // includes payments from before the period, so it is left out.
        None if process.up_for <= period => paid(process),
        None => 0,
    };
    let orders: u64 = processes.iter().map(since_first).sum();
    Some(PaidRate { per_second: orders as f64 / period.as_secs_f64(), period })
}

/// Returns the orders that the process has found paid at a gateway, or recorded as paid when a gateway notified it.
fn paid(process: &ProcessRow) -> u64 {
    ["paid", "paid_by_notification"].iter().filter_map(|name| process.heartbeat.counters.get(*name)).sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples::{now, process};

    fn process_with(id: &str, paid: u64, up_for_s: u64) -> ProcessRow {
        let mut process = process();
        process.heartbeat.id = id.to_owned();
        process.heartbeat.counters.insert("paid".to_owned(), paid / 2);
        process.heartbeat.counters.insert("paid_by_notification".to_owned(), paid - paid / 2);
        process.up_for = Duration::from_secs(up_for_s);
        process
    }

    #[test]
    fn the_rate_covers_a_minute_and_survives_restarts() {
        let mut meter = PaidMeter::default();
        let at = |seconds: u64| now() + Duration::from_secs(seconds);
        assert_eq!(meter.read(&[process_with("a", 1_000, 900)], at(0)), None);
        assert_eq!(meter.read(&[process_with("a", 1_010, 902)], at(2)), None, "too short a period");
        let rate = meter.read(&[process_with("a", 1_200, 920)], at(20)).unwrap();
        assert_eq!((rate.per_second, rate.period.as_secs()), (10.0, 20));
        // One process was restarted, and the heartbeats of another came back after a long silence.
        let processes = [process_with("b", 300, 30), process_with("c", 5_000, 9_000)];
        let rate = meter.read(&processes, at(60)).unwrap();
        assert_eq!((rate.per_second, rate.period.as_secs()), (5.0, 60));
        let rate = meter.read(&processes, at(80)).unwrap();
        assert_eq!(rate.period.as_secs(), 60, "the oldest reading is dropped");
        assert_eq!(meter.read(&processes, at(600)), None, "no page was open for minutes");
    }
}
