//! The sections with which every check ends: verified, not verified, and failed.

use support::finding::{Evidence, Finding};

use crate::output::escape;

/// Returns the sections that are not empty. Failures come last, so that they stay on the screen.
pub fn lines(evidence: &Evidence) -> Vec<String> {
    let verified = evidence
        .verified
        .iter()
        .map(|statement| format!("- {}", escape(statement)))
        .collect();
    let sections = [
        ("Verified", verified),
        ("Not verified", items(&evidence.not_verified)),
        ("Failed", items(&evidence.failed)),
    ];

    sections
        .into_iter()
        .filter(|(_, items)| !items.is_empty())
        .map(|(title, items)| format!("\n{title}:\n{}", items.join("\n")))
        .collect()
}

/// Returns each problem with its advice and its effects below. Advice may have several lines, such as statements.
pub fn items(findings: &[Finding]) -> Vec<String> {
    Finding::groups(findings).map(item).collect()
}

fn item(group: &[Finding]) -> String {
    let finding = &group[0];
    let object = escape(&finding.object);
    let problem = escape(&finding.problem);
    let advice: Vec<_> = finding.advice.lines().map(escape).collect();

    let mut lines = vec![format!("- {object}: {problem}\n  -> {}", advice.join("\n"))];
    lines.extend((group.len() > 1).then(|| "  probable effects:".to_owned()));
    lines.extend(
        group[1..]
            .iter()
            .map(|effect| escape(&format!("    {}: {}", effect.object, effect.problem))),
    );
    lines.join("\n")
}
