//! Results of earlier runs. Saved after each step, so that an interrupted run can resume.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use anyhow::Result;
use serde::{Deserialize, Serialize};

use crate::guard::{Guard, GuardId};
use crate::tree::Test;

/// Results of probes and trials.
#[derive(Default, Deserialize, Serialize)]
pub struct Knowledge {
    /// Probes by the name of their test.
    pub probes: BTreeMap<String, Probe>,
    /// Trials by their guard.
    pub trials: BTreeMap<GuardId, Trials>,
    /// Number of the current run.
    pub run: u32,
    /// Checksum of the code with which the trials were made.
    checksum: u32,
}

/// What the guards did during a test.
#[derive(Deserialize, Serialize)]
pub struct Probe {
    /// Checksum of the test's file.
    pub checksum: u32,
    /// Run in which it was probed.
    pub run: u32,
    /// Duration of the test. `None` if it is broken: it fails with all guards enabled.
    pub seconds: Option<f64>,
    /// True if it fails while guards are probed. Such a test often counts the rows that a statement reads.
    pub is_sensitive: bool,
    /// Guards whose code ran.
    pub reached: BTreeSet<GuardId>,
    /// Guards that changed the value of their condition.
    pub decided: BTreeSet<GuardId>,
}

/// The tests that ran without a guard.
#[derive(Default, Deserialize, Serialize)]
pub struct Trials {
    /// Run in which the guard was first seen. Earlier probes do not cover it.
    pub first_run: u32,
    /// Tests that passed.
    pub passed: BTreeSet<String>,
    /// The test that failed.
    pub noticed_by: Option<String>,
    /// The test that failed with earlier code, until it is tried again.
    pub noticed_before_by: Option<String>,
}

impl Knowledge {
    /// Reads the file. Trials with other code become hints. A missing or damaged file counts as empty.
    pub fn load(file: &Path, guards: &[Guard], checksum: u32) -> Self {
        let text = fs::read(file).unwrap_or_default();
        let mut knowledge: Self = serde_json::from_slice(&text).unwrap_or_default();
        let has_changed = knowledge.checksum != checksum;
        knowledge.checksum = checksum;
        knowledge.run += 1;

        knowledge
            .trials
            .retain(|id, _| guards.iter().any(|guard| guard.id == *id));
        for guard in guards {
            let trials = knowledge.trials.entry(guard.id).or_insert(Trials {
                first_run: knowledge.run,
                ..Trials::default()
            });
            if has_changed {
                trials.passed.clear();
                trials.noticed_before_by = trials.noticed_by.take().or(trials.noticed_before_by.take());
            }
        }

        knowledge
    }

    /// Forgets the probes of tests that are gone, have changed or were broken.
    pub fn forget_old_probes(&mut self, tests: &[Test]) {
        self.probes.retain(|name, probe| {
            probe.seconds.is_some()
                && tests
                    .iter()
                    .any(|test| test.name == *name && test.checksum == probe.checksum)
        });
    }

    /// Replaces the file atomically.
    pub fn store(&self, file: &Path) -> Result<()> {
        let new = file.with_extension("new");
        fs::write(&new, serde_json::to_vec(self)?)?;
        Ok(fs::rename(new, file)?)
    }

    /// Returns the test that notices the guard.
    pub fn noticed_by(&self, guard: &Guard) -> Option<&str> {
        self.trials[&guard.id].noticed_by.as_deref()
    }

    /// Returns true if a test notices the guard, or did so with earlier code.
    pub fn was_noticed(&self, guard: &Guard) -> bool {
        self.noticed_by(guard).is_some() || self.trials[&guard.id].noticed_before_by.is_some()
    }

    /// Returns the one of `tests` that is most likely to notice the guard at little cost, and was not tried yet.
    pub fn best_candidate<'a>(&self, guard: &Guard, tests: impl Iterator<Item = &'a Test>) -> Option<&'a Test> {
        tests
            .filter_map(|test| Some((self.trial_cost(guard, &test.name)?, test)))
            .min_by(|(a, _), (b, _)| a.total_cmp(b))
            .map(|(_, test)| test)
    }

    /// Ranks a test for a guard; lower is better. `None` if the test is unusable, was tried, or cannot notice it.
    fn trial_cost(&self, guard: &Guard, test_name: &str) -> Option<f64> {
        let trials = &self.trials[&guard.id];
        let probe = self.probes.get(test_name)?;
        let seconds = probe.seconds?;

        if trials.passed.contains(test_name) {
            return None;
        }
        if trials.noticed_before_by.as_deref() == Some(test_name) {
            return Some(0.0);
        }

        // Tests of one module tend to miss the same guards.
        let module = test_name.rsplit_once("::").map_or("", |(module, _)| module);
        let passed_in_module = trials.passed.iter().filter(|passed| passed.starts_with(module)).count();
        // A test in which few guards decide is probably about them.
        let cost = (seconds + 1.0) * (probe.decided.len() as f64 + 10.0) * (passed_in_module as f64 + 1.0);
        if probe.decided.contains(&guard.id) {
            return Some(cost);
        }

        // A probe cannot detect that an SQL condition raises an error, or leads the planner to an index.
        let may_notice_anyway = guard.is_sql() && (probe.is_sensitive || test_name.starts_with("statements/"));
        (may_notice_anyway && probe.reached.contains(&guard.id)).then_some(10.0 * cost)
    }
}
