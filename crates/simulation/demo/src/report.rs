//! The report at the end of the demo, and the helpers with which both simulated shops write theirs.

use store::check::{Audit, Check};
use support::plural::{counted, counted_as};

/// Report at the end of the demo.
pub struct Report {
    /// Summary of at most twenty lines, or the report of a dry run.
    pub lines: Vec<String>,
    /// Sentence for each problem.
    pub problems: Vec<String>,
}

impl Report {
    /// Appends the lines and problems of a later step.
    #[must_use]
    pub fn followed_by(mut self, next: Self) -> Self {
        self.lines.extend(next.lines);
        self.problems.extend(next.problems);
        self
    }
}

/// Maximum number of broken rules in the summary.
const RULES_MAX: usize = 7;

/// Returns the word with which the summary shows whether two figures match.
pub(crate) fn verdict(is_exact: bool) -> &'static str {
    if is_exact { "exact" } else { "WRONG" }
}

/// Returns a line about orders that are still pending, and one about customers who were too late. Each is left out if
/// its number is 0.
pub(crate) fn exceptions(pending: i64, too_late: u32) -> Vec<String> {
    let mut lines = Vec::new();

    if pending > 0 {
        lines.push(format!("{pending:7} still pending"));
    }
    if too_late > 0 {
        lines.push(format!(
            "{} too late to pay or cancel, because the machine was busy",
            counted_as(too_late, "customer was", "customers were")
        ));
    }

    lines
}

/// Returns the lines about the audit, with the broken rules only.
pub(crate) fn audit_lines(audit: &Audit) -> Vec<String> {
    let broken: Vec<&Check> = broken(audit).collect();
    if broken.is_empty() {
        return vec![format!("Audit: all {} rules hold", audit.checks.len())];
    }

    let mut lines = vec![format!(
        "Audit: {} of {} rules failed; `overdue audit` prints all",
        broken.len(),
        audit.checks.len()
    )];

    lines.extend(broken.iter().take(RULES_MAX).map(|check| {
        let example = check.examples.first().map_or("", String::as_str);
        format!(
            "  {} (broken by {}, for example {example})",
            check.rule, check.violations
        )
    }));
    lines
}

/// Returns a sentence if the audit has failed.
pub(crate) fn audit_problem(audit: &Audit) -> Option<String> {
    if audit.clean {
        return None;
    }
    Some(format!(
        "the audit has found {}",
        counted(broken(audit).count(), "broken rule")
    ))
}

fn broken(audit: &Audit) -> impl Iterator<Item = &Check> {
    audit.checks.iter().filter(|check| check.violations > 0)
}

#[cfg(test)]
pub(crate) mod tests {
    /// A fragment of the expected message, and a change that causes the problem.
    pub(crate) type ProblemCase<O> = (&'static str, fn(&mut O));

    /// Applies each case to the data of a successful demo, and asserts that exactly its problem is reported.
    pub(crate) fn assert_each_problem_is_reported<O>(
        successful_demo: fn() -> O,
        problems: fn(&O) -> Vec<String>,
        cases: &[ProblemCase<O>],
    ) {
        for (fragment, corrupt) in cases {
            let mut outcome = successful_demo();
            corrupt(&mut outcome);

            let problems = problems(&outcome);
            assert!(
                problems.len() == 1 && problems[0].contains(fragment),
                "{fragment}: {problems:?}"
            );
        }
    }
}
