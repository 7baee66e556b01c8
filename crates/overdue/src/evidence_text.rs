//! The sections with which every check ends: verified, not verified, and failed.

use support::finding::{Evidence, Finding};

use crate::output::escape;

/// Returns the sections that are not empty. Failures come last, so that they stay on the screen.
pub(crate) fn lines(
    Evidence {
        verified,
        failed,
        not_verified,
    }: &Evidence,
) -> Vec<String> {
    let verified = verified
        .iter()
        .map(|statement| format!("- {}", escape(statement)))
        .collect();
    let sections = [
        ("Verified", verified),
        ("Not verified", items(not_verified)),
        ("Failed", items(failed)),
    ];

    let filled = sections.into_iter().filter(|(_, items)| !items.is_empty());
    filled
        .map(|(title, items)| format!("\n{title}:\n{}", items.join("\n")))
        .collect()
}

/// Returns each finding with its advice below. Advice may have several lines, such as statements to run.
pub(crate) fn items(findings: &[Finding]) -> Vec<String> {
    let item = |Finding {
                    object,
                    problem,
                    advice,
                }: &Finding| {
        let advice: Vec<_> = advice.lines().map(escape).collect();
        format!("- {}: {}\n  -> {}", escape(object), escape(problem), advice.join("\n"))
    };
    findings.iter().map(item).collect()
}
