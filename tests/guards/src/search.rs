//! Looks for a test that fails without each guard.
//!
//! A test can only notice a guard that decides something while it runs. Each test is therefore probed once, and a guard
//! is tried only with the tests in which it decided.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Error, Result};
use parking_lot::Mutex;

use crate::guard::Guard;
use crate::knowledge::{Knowledge, Probe};
use crate::slot::{Slot, Switches, run_in_parallel};
use crate::tree::Test;

/// Tests with servers that are tried with a guard in one round. The next round, or the next run, tries others.
const TRIALS_MAX: usize = 12;
/// Lower limit while some broker tests are not probed yet, because better candidates may still be found.
const EARLY_TRIALS_MAX: usize = 4;
/// Broker tests to probe per round and remaining guard. A small sample rarely needs all of them.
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
    pub knowledge: Mutex<Knowledge>,
}

impl Search<'_> {
    /// Probes tests and tries guards in turn, until all chosen guards are noticed or no test is left.
    pub fn run(&self, chosen: &[Guard]) -> Result<()> {
        let mut remaining: Vec<&Guard> = chosen.iter().collect();
        loop {
            remaining.retain(|guard| self.knowledge.lock().noticed_by(guard).is_none());
            if remaining.is_empty() {
                return Ok(());
            }

            let mut tests = self.tests_to_probe(&remaining);
            // Probe all fast tests in one round, then the broker tests in batches.
            let fast_count = tests.iter().filter(|test| !test.needs_broker()).count();
            let count = if fast_count > 0 {
                fast_count
            } else {
                PROBES_MIN.max(PROBES_PER_GUARD * remaining.len())
            };
            let is_last_round = tests.len() <= count;
            eprintln!(
                "{} guards are left, and {} tests to probe",
                remaining.len(),
                tests.len()
            );
            tests.truncate(count);
            run_in_parallel(self.slots, &tests, |slot, test| self.probe(slot, test))?;

            let is_early = !is_last_round && tests.iter().all(|test| test.needs_broker());
            let trials_max = if is_early { EARLY_TRIALS_MAX } else { TRIALS_MAX };
            run_in_parallel(self.slots, &remaining, |slot, guard| {
                self.try_without(slot, guard, trials_max)
            })?;

            if is_last_round {
                return Ok(());
            }
        }
    }

    /// Returns the tests that were not probed yet, or not since a guard was added to code that they run. Fast tests
    /// come first, then those named like the file of a guard. Files take turns, so that much code is reached early.
    fn tests_to_probe(&self, remaining: &[&Guard]) -> Vec<&Test> {
        let knowledge = self.knowledge.lock();
        let is_outdated = |probe: &Probe| {
            remaining
                .iter()
                .any(|guard| self.may_have_missed(&knowledge, probe, guard))
        };
        let mut tests: Vec<&Test> = self.tests.iter().collect();
        tests.retain(|test| knowledge.probes.get(&test.name).is_none_or(is_outdated));

        let mut counts = BTreeMap::new();
        tests.sort_by_cached_key(|test| {
            let module = test.name.rsplit_once("::").map(|(module, _)| module);
            let is_unrelated = !remaining.iter().any(|guard| test.is_named_like(&guard.file));
            let position_in_module = *counts.entry(module).and_modify(|count| *count += 1).or_insert(0);
            (test.needs_broker(), is_unrelated, position_in_module)
        });

        tests
    }

    /// Returns true if the guard is newer than the probe, and the probed test may run the guard's file.
    fn may_have_missed(&self, knowledge: &Knowledge, probe: &Probe, guard: &Guard) -> bool {
        let existed = |guard: &Guard| knowledge.trials[&guard.id].first_run <= probe.run;
        if existed(guard) {
            return false;
        }

        let older_guards: Vec<_> = self
            .guards
            .iter()
            .filter(|other| other.file == guard.file && existed(other))
            .collect();
        older_guards.is_empty() || older_guards.iter().any(|older| probe.reached.contains(&older.id))
    }

    /// Runs a test, and records which guards it reaches and which of them decide.
    fn probe(&self, slot: &Slot, test: &Test) -> Result<()> {
        let probed = slot.run(test, Switches::Probed, FIRST_LIMIT_S)?;
        let decided = slot.marked_guards("decided")?;
        let reached = &slot.marked_guards("reached")? | &decided;

        let is_sensitive = !probed.has_passed;
        let run = if is_sensitive && !reached.is_empty() {
            slot.run(test, Switches::On, FIRST_LIMIT_S)?
        } else {
            probed
        };

        let mut knowledge = self.knowledge.lock();
        let probe = Probe {
            checksum: test.checksum,
            run: knowledge.run,
            seconds: run.has_passed.then_some(run.seconds),
            is_sensitive,
            reached,
            decided,
        };
        knowledge.probes.insert(test.name.clone(), probe);

        // Most tests take less time than storing does.
        if run.seconds > 1.0 {
            knowledge.store(self.file)
        } else {
            Ok(())
        }
    }

    /// Runs candidate tests with the guard disabled, until one notices it or none is left.
    fn try_without(&self, slot: &Slot, guard: &Guard, trials_max: usize) -> Result<()> {
        let mut server_trials = 0;
        while let Some((test, seconds)) = self.next_trial(guard, server_trials < trials_max) {
            if test.needs_database() {
                server_trials += 1;
            }

            // Without a guard, a test often waits for something that never happens.
            let passes = |switches| Ok::<_, Error>(slot.run(test, switches, 15.0 + 3.0 * seconds)?.has_passed);
            // Require fail, pass, fail, so that a flaky or broken test does not count.
            let has_failed = !passes(Switches::Disabled(guard.id))?;
            let is_broken = has_failed && !passes(Switches::On)?;
            let has_noticed = has_failed && !is_broken && !passes(Switches::Disabled(guard.id))?;

            let knowledge = &mut *self.knowledge.lock();
            let trials = knowledge.trials.entry(guard.id).or_default();
            trials.noticed_before_by = None;
            if has_noticed {
                trials.noticed_by = Some(test.name.clone());
                break;
            } else if is_broken {
                knowledge
                    .probes
                    .entry(test.name.clone())
                    .and_modify(|probe| probe.seconds = None);
            } else {
                trials.passed.insert(test.name.clone());
            }
        }

        self.knowledge.lock().store(self.file)
    }

    /// Returns the next test for a guard, and its usual duration.
    fn next_trial(&self, guard: &Guard, may_use_servers: bool) -> Option<(&Test, f64)> {
        let knowledge = self.knowledge.lock();
        let tests = self
            .tests
            .iter()
            .filter(|test| may_use_servers || !test.needs_database());
        let test = knowledge.best_candidate(guard, tests)?;
        Some((test, knowledge.probes[&test.name].seconds?))
    }
}

#[cfg(test)]
mod tests;
