//! The report at the end of the demo, and the helpers with which both simulated shops write theirs.

use store::{Audit, Check};

/// Report at the end of the demo.
pub struct Report {
    /// Summary of at most twenty lines, or the report of a watch.
    pub lines: Vec<String>,
    /// Sentence for each fault.
    pub faults: Vec<String>,
}

/// Maximum number of broken rules in the summary.
const RULES_MAX: usize = 8;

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
            "{too_late} customers were too late to pay or cancel, because the machine was busy"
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
        "Audit: {} of {} rules are broken; `overdue audit` prints all",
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

/// Returns whether the audit has found a fault, and its sentence.
pub(crate) fn audit_fault(audit: &Audit) -> (bool, String) {
    (
        !audit.clean,
        format!("the audit has found {} broken rules", broken(audit).count()),
    )
}

/// Returns the sentences whose condition is true.
pub(crate) fn found<const N: usize>(faults: [(bool, String); N]) -> Vec<String> {
    faults
        .into_iter()
        .filter(|(is_wrong, _)| *is_wrong)
        .map(|(_, fault)| fault)
        .collect()
}

fn broken(audit: &Audit) -> impl Iterator<Item = &Check> {
    audit.checks.iter().filter(|check| check.violations > 0)
}

#[cfg(test)]
pub(crate) mod tests {
    /// Word of the sentence about a fault, and a change that causes the fault.
    pub(crate) type Fault<O> = (&'static str, fn(&mut O));

    /// Checks that each fault in the data of a demo is named by one sentence.
    pub(crate) fn each_fault_is_named<O>(faultless: fn() -> O, faults: fn(&O) -> Vec<String>, cases: &[Fault<O>]) {
        for (fault, breaks) in cases {
            let mut outcome = faultless();
            breaks(&mut outcome);
            let faults = faults(&outcome);
            assert!(faults.len() == 1 && faults[0].contains(fault), "{fault}: {faults:?}");
        }
    }
}
