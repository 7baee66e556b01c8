//! One problem of the deployment, and the places that show it.

use support::finding::{Code, Component, Finding};
use time::OffsetDateTime;

use crate::format::plain;

/// `Problem` is something that an operator should attend to.
pub(crate) struct Problem {
    pub(crate) severity: Severity,
    /// Code and component, by which causes are found.
    pub(super) kind: Finding,
    /// Texts of the problems that probably follow from this one.
    pub(crate) effects: Vec<String>,
    pub(crate) listing: Listing,
    pub(crate) text: String,
    /// Technical details in English, such as errors and names of queues.
    pub(crate) details: Vec<String>,
    pub(crate) since: Option<OffsetDateTime>,
    pub(crate) href: String,
    /// Marks in the diagram.
    pub(crate) marks: Vec<Mark>,
}

/// Places that show a problem.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Listing {
    Everywhere,
    /// The items that need attention include the problem already.
    SystemPage,
    /// The problem is a server's outage, which has a banner on every page.
    Banner,
    /// The problem follows from another one, which is listed.
    DiagramOnly,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Severity {
    Minor,
    /// An operator has to decide something.
    Warning,
    /// Money is at stake, or orders stay open.
    Critical,
}

impl Severity {
    /// Returns the class of the style sheet.
    pub(crate) fn class(self) -> &'static str {
        match self {
            Self::Minor => "minor",
            Self::Warning => "warn",
            Self::Critical => "bad",
        }
    }
}

/// `Mark` names a problem in a few words, beside the part of the diagram where it is.
pub(crate) struct Mark {
    pub(crate) part: Part,
    pub(crate) text: String,
}

/// Card of the flow diagram: a stage that orders pass, or an outcome.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Part {
    Outbox,
    Lanes,
    Memory,
    Closed,
    Paid,
    Parked,
}

impl Problem {
    pub(super) fn of_kind(self, code: Code, component: Component) -> Self {
        let kind = Finding::new(code, "", "", "").at(component);
        Self { kind, ..self }
    }

    pub(super) fn with_mark(mut self, part: Part, text: &str) -> Self {
        self.marks.push(Mark {
            part,
            text: plain(text),
        });
        self
    }

    pub(super) fn with_detail(mut self, detail: &str) -> Self {
        if !detail.is_empty() {
            self.details.push(plain(detail));
        }
        self
    }

    /// Restricts the places that show the problem, if the condition holds.
    pub(super) fn limited_if(mut self, condition: bool, listing: Listing) -> Self {
        if condition {
            self.listing = listing;
        }
        self
    }
}
