//! Looks for a test that fails without each guard.
//!
//! A test can only notice a guard that decides something while it runs. Each test is therefore probed once, and a guard
//! is tried only with the tests in which it decided.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};

use anyhow::{Error, Result};

use crate::guard::Guard;
use crate::knowledge::{Knowledge, Probe};
use crate::slot::{Slot, Switches, side_by_side};
use crate::tree::Test;

/// Tests with servers that are tried with a guard in one round. The next round, or the next run, tries others.
const TRIALS_MAX: usize = 12;
/// The same while only some of the promises are probed, so that better ones may still be found.
const EARLY_TRIALS_MAX: usize = 4;
/// Promises that are probed before the next trials, for each guard that is left. A sample needs only some of them.
const PROBES_PER_GUARD: usize = 10;
const PROBES_MIN: usize = 50;
/// Time limit of a test whose duration is unknown.
const FIRST_LIMIT_S: f64 = 90.0;

/// A search in a built copy of the repository.
pub struct Search<'a> {
    /// All its guards.
    pub guards: &'a [Guard],
    /// Its tests.
    pub tests: &'a [Test],
    /// Folder of the slots.
    pub slots: &'a Path,
    /// File of the results.
    pub file: &'a Path,
    /// The results.
    pub known: Mutex<Knowledge>,
}

impl Search<'_> {
    /// Probes tests and tries guards in turn, until all chosen guards are noticed or no test is left.
    pub fn run(&self, chosen: &[Guard]) -> Result<()> {
        let mut left: Vec<&Guard> = chosen.iter().collect();
        loop {
            left.retain(|guard| self.known().noticed_by(guard).is_none());
            if left.is_empty() {
                return Ok(());
            }
            let mut tests = self.tests_to_probe(&left);
            let count = match tests.iter().filter(|test| !test.needs_broker()).count() {
                0 => PROBES_MIN.max(PROBES_PER_GUARD * left.len()),
                fast => fast,
            };
            let is_last_round = tests.len() <= count;
            eprintln!("{} guards are left, and {} tests to probe", left.len(), tests.len());
            tests.truncate(count);
            side_by_side(self.slots, &tests, |slot, test| self.probe(slot, test))?;
            let is_early = !is_last_round && tests.iter().all(|test| test.needs_broker());
            let trials_max = if is_early { EARLY_TRIALS_MAX } else { TRIALS_MAX };
            side_by_side(self.slots, &left, |slot, guard| {
                self.try_without(slot, guard, trials_max)
            })?;
            if is_last_round {
                return Ok(());
            }
        }
    }

    /// Returns the tests that were not probed yet, or not since a guard was added to code that they run. Fast tests
    /// come first, then those named like the file of a guard. Files take turns, so that much code is reached early.
    fn tests_to_probe(&self, left: &[&Guard]) -> Vec<&Test> {
        let known = self.known();
        let is_outdated = |probe: &Probe| {
            left.iter()
                .filter(|new| known.trials[&new.id].first_run > probe.run)
                .any(|new| {
                    let beside = self.guards.iter().filter(|old| old.file == new.file);
                    let mut older = beside
                        .filter(|old| known.trials[&old.id].first_run <= probe.run)
                        .peekable();
                    older.peek().is_none() || older.any(|old| probe.reached.contains(&old.id))
                })
        };
        let mut tests: Vec<&Test> = self.tests.iter().collect();
        tests.retain(|test| known.probes.get(&test.name).is_none_or(is_outdated));
        let mut counts = BTreeMap::new();
        tests.sort_by_cached_key(|test| {
            let module = test.name.rsplit_once("::").map(|(module, _)| module);
            let is_unrelated = !left.iter().any(|guard| test.is_named_like(&guard.file));
            (
                test.needs_broker(),
                is_unrelated,
                *counts.entry(module).and_modify(|count| *count += 1).or_insert(0),
            )
        });
        tests
    }

    fn probe(&self, slot: &Slot, test: &Test) -> Result<()> {
        let probed = slot.run(test, Switches::Probed, FIRST_LIMIT_S)?;
        let decided = slot.noted("decided")?;
        let reached = &slot.noted("reached")? | &decided;
        let is_sensitive = !probed.has_passed;
        let run = if is_sensitive && !reached.is_empty() {
            slot.run(test, Switches::On, FIRST_LIMIT_S)?
        } else {
            probed
        };
        let (checksum, seconds) = (test.checksum, run.has_passed.then_some(run.seconds));
        let mut known = self.known();
        let probe = Probe {
            checksum,
            run: known.run,
            seconds,
            is_sensitive,
            reached,
            decided,
        };
        known.probes.insert(test.name.clone(), probe);
        // Most tests take less time than storing does.
        if run.seconds > 1.0 {
            known.store(self.file)
        } else {
            Ok(())
        }
    }

    fn try_without(&self, slot: &Slot, guard: &Guard, trials_max: usize) -> Result<()> {
        let mut counted = 0;
        while let Some((test, seconds)) = self.next_trial(guard, counted < trials_max) {
            counted += usize::from(test.needs_database());
            // Without a guard, a test often waits for something that never happens.
            let passes = |switches| Ok::<_, Error>(slot.run(test, switches, 15.0 + 3.0 * seconds)?.has_passed);
            // A test must pass between two failures, so that neither a stall nor a fault of its own counts.
            let has_failed = !passes(Switches::Gone(guard.id))?;
            let is_broken = has_failed && !passes(Switches::On)?;
            let has_noticed = has_failed && !is_broken && !passes(Switches::Gone(guard.id))?;
            let known = &mut *self.known();
            let trials = known.trials.entry(guard.id).or_default();
            trials.noticed_before_by = None;
            if has_noticed {
                trials.noticed_by = Some(test.name.clone());
                break;
            } else if is_broken {
                known
                    .probes
                    .entry(test.name.clone())
                    .and_modify(|probe| probe.seconds = None);
            } else {
                trials.passed.insert(test.name.clone());
            }
        }
        self.known().store(self.file)
    }

    /// Returns the next test for a guard, and its usual duration.
    fn next_trial(&self, guard: &Guard, may_use_servers: bool) -> Option<(&Test, f64)> {
        let known = self.known();
        let tests = self
            .tests
            .iter()
            .filter(|test| may_use_servers || !test.needs_database());
        let test = known.best_candidate(guard, tests)?;
        Some((test, known.probes[&test.name].seconds?))
    }

    /// Returns the results so far.
    pub fn known(&self) -> MutexGuard<'_, Knowledge> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests;
