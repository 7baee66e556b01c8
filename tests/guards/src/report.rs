//! Prints the guards that no test noticed, and the score.

use std::fmt::Write as _;

use crate::guard::Guard;
use crate::knowledge::Knowledge;

/// Percentage of guards that must be noticed.
const SCORE_MIN: usize = 95;

/// The result of a run.
pub struct Report<'a> {
    /// Each guard with the test that noticed it.
    results: Vec<(&'a Guard, Option<&'a str>)>,
    knowledge: &'a Knowledge,
}

struct Score {
    noticed: usize,
    total: usize,
}

impl<'a> Report<'a> {
    /// Collects the results of these guards.
    pub fn new(guards: &'a [Guard], knowledge: &'a Knowledge) -> Self {
        let mut results: Vec<_> = guards
            .iter()
            .map(|guard| (guard, knowledge.noticed_by(guard)))
            .collect();
        results.sort_by_key(|(guard, _)| (&guard.file, guard.line));
        Self { results, knowledge }
    }

    /// Returns true if the score is high enough, and all guards of the critical statements were noticed.
    pub fn has_passed(&self) -> bool {
        let overall = self.count(|_| true);
        let critical = self.count(Guard::is_critical);

        100 * overall.noticed >= SCORE_MIN * overall.total && critical.noticed == critical.total
    }

    /// Returns the guards that were not noticed, the tests that were of no use, and the score.
    pub fn summary(&self) -> String {
        let mut text = String::new();
        for (guard, _) in self.results.iter().filter(|(_, test)| test.is_none()) {
            let reason = match self.knowledge.trials[&guard.id].passed.len() {
                0 => "no test has a case in which it decides".to_owned(),
                count => format!("tests that pass without it: {count}"),
            };
            let _ = writeln!(text, "not noticed: {}\n             {reason}", guard.describe());
        }

        for (name, _) in self
            .knowledge
            .probes
            .iter()
            .filter(|(_, probe)| probe.seconds.is_none())
        {
            let _ = writeln!(
                text,
                "left out, because it fails or times out in the copy with switches: {name}"
            );
        }

        let kinds = [
            ("in SQL", self.count(Guard::is_sql)),
            (
                "of these in the statements that close, pay, refund and fire",
                self.count(Guard::is_critical),
            ),
            ("in Rust", self.count(|guard| !guard.is_sql())),
        ];
        for (kind, Score { noticed, total }) in kinds.into_iter().filter(|(_, score)| score.total > 0) {
            let _ = writeln!(text, "{noticed:>4} of {total:<4} {kind}");
        }

        let Score { noticed, total } = self.count(|_| true);
        text + &format!(
            "{noticed} of {total} guards noticed: {} of 100\n",
            100 * noticed / total.max(1)
        )
    }

    /// Returns all guards, each with the test that noticed it.
    pub fn details(&self) -> String {
        let line = |(guard, test): &(&Guard, Option<&str>)| {
            format!("{}\n    {}\n", guard.describe(), test.unwrap_or("NOT NOTICED"))
        };
        self.results.iter().map(line).collect()
    }

    /// Returns the score of the guards of one kind.
    fn count(&self, is_of_kind: impl Fn(&Guard) -> bool) -> Score {
        let of_kind = self.results.iter().filter(|(guard, _)| is_of_kind(guard));
        Score {
            noticed: of_kind.clone().filter(|(_, test)| test.is_some()).count(),
            total: of_kind.count(),
        }
    }
}
