//! The result of every check of a deployment: `overdue doctor`, `overdue topology verify`, `overdue shop check` and the
//! report of a dry run. Start with [`Finding`].

mod cause;
mod code;

use std::fmt;

use serde::{Deserialize, Serialize};

pub use self::cause::Component;
pub use self::code::Code;

/// A problem with advice, or a note of the same form.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// Kind of the problem. Programs decide by this code, never by the text.
    #[serde(default = "Code::unknown")]
    pub code: Code,
    /// Subject of the finding, such as a queue, a table or a process.
    pub object: String,
    /// Part of the object, if several parts can have this problem, such as an argument of a queue.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub part: Option<String>,
    /// Description of the problem, which continues a sentence that starts with the object.
    pub problem: String,
    /// Action that fixes the problem.
    pub advice: String,
    /// Code of the probable cause, which precedes this finding in its list.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub caused_by: Option<Code>,
    /// Concerned part of the deployment.
    #[serde(skip)]
    pub component: Component,
}

/// Result of a check. A point that could not be tested counts neither as verified nor as failed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Evidence {
    /// Statements that the check has confirmed.
    pub verified: Vec<String>,
    /// Problems, each with its fix.
    pub failed: Vec<Finding>,
    /// Untested points, each with the way to test it.
    pub not_verified: Vec<Finding>,
}

impl Evidence {
    /// Adds the results of another check.
    pub fn merge(&mut self, other: Self) {
        self.verified.extend(other.verified);

        self.failed.extend(other.failed);
        self.not_verified.extend(other.not_verified);
    }
}

/// Result of `overdue doctor`, as it is printed, and stored for the console.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Diagnosis {
    /// Statements that were confirmed.
    #[serde(default)]
    pub verified: Vec<String>,
    /// Problems that need a fix.
    pub findings: Vec<Finding>,
    /// Facts about the servers that are worth knowing, but need no fix.
    #[serde(default)]
    pub notes: Vec<Finding>,
    /// Checks that were impossible, with the reason. [`Self::add_unverified`] adds them.
    #[serde(default)]
    pub not_verified: Vec<Finding>,
    /// The same checks as text, which is the only form that earlier releases read and store.
    #[serde(default)]
    pub unchecked: Vec<String>,
}

impl Diagnosis {
    /// Adds the results of a check.
    pub fn merge(&mut self, evidence: Evidence) {
        self.verified.extend(evidence.verified);
        self.findings.extend(evidence.failed);
        self.add_unverified(evidence.not_verified);
    }

    /// Adds checks that were impossible.
    pub fn add_unverified(&mut self, points: impl IntoIterator<Item = Finding>) {
        for point in points {
            self.unchecked.push(point.to_string());
            self.not_verified.push(point);
        }
    }
}

/// Maximum number of objects with the same problem that are listed one by one.
const NAMED_MAX: usize = 3;

impl Finding {
    /// Creates a finding.
    pub fn new(code: Code, object: impl Into<String>, problem: impl Into<String>, advice: impl Into<String>) -> Self {
        Self {
            code,
            object: object.into(),
            part: None,
            problem: problem.into(),
            advice: advice.into(),
            caused_by: None,
            component: Component::Other,
        }
    }

    /// Names the concerned part of the deployment.
    #[must_use]
    pub fn at(self, component: Component) -> Self {
        Self { component, ..self }
    }

    /// Names the part of the object that has the problem.
    #[must_use]
    pub fn with_part(self, part: impl Into<String>) -> Self {
        Self {
            part: Some(part.into()),
            ..self
        }
    }

    /// Returns the values that identify a problem across runs and checks, whatever its counts and wording are.
    #[must_use]
    pub fn identity(&self) -> (Code, &str, Option<&str>) {
        (self.code, &self.object, self.part.as_deref())
    }

    /// Shortens a list for operators: if many objects have the same problem, only the first one is named.
    #[must_use]
    pub fn summarize(findings: &[Self]) -> Vec<Self> {
        let mut groups: Vec<Vec<&Self>> = Vec::new();
        for finding in findings {
            match groups.iter_mut().find(|group| group[0].has_same_text(finding)) {
                Some(group) => group.push(finding),
                None => groups.push(vec![finding]),
            }
        }

        let mut summary = Vec::new();
        for group in groups {
            if group.len() <= NAMED_MAX {
                summary.extend(group.into_iter().cloned());
            } else {
                let first = group[0];
                summary.push(Self {
                    object: format!("{}, and {} others", first.object, group.len() - 1),
                    ..first.clone()
                });
            }
        }

        summary
    }

    /// Returns true if both would print the same after their objects, so that a summary loses nothing else.
    fn has_same_text(&self, other: &Self) -> bool {
        self.problem == other.problem && self.advice == other.advice
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}; {}", self.object, self.problem, self.advice)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_objects_with_the_same_problem_are_summarized() {
        let missing = |object: String| Finding::new(Code::TopologyMissing, object, "is missing", "declare it");
        let mut findings = vec![Finding::new(Code::QueueFull, "queue 0", "is full", "make room")];
        findings.extend((1..=NAMED_MAX).map(|number| missing(format!("queue {number}"))));
        let objects = |findings: &[Finding]| {
            Finding::summarize(findings)
                .into_iter()
                .map(|finding| finding.object)
                .collect::<Vec<_>>()
        };

        assert_eq!(objects(&findings), ["queue 0", "queue 1", "queue 2", "queue 3"]);

        findings.push(missing("binding".to_owned()));
        assert_eq!(objects(&findings), ["queue 0", "queue 1, and 3 others"]);
    }
}
