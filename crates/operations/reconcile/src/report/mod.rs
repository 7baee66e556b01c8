//! The result of a reconciliation.

mod item;
mod items;

use std::collections::BTreeMap;

use gateway_statements::Period;
use support::bilingual::Bilingual;

pub use self::item::{Candidate, CandidateReason, Certainty, Item, ItemKind, ItemOrder};
pub use self::items::{ItemTotal, Items, Tally};

/// Result of a reconciliation.
#[derive(Debug, Default)]
pub struct Report {
    /// Periods whose statements were read, by gateway. Adjacent ones are joined.
    pub periods: BTreeMap<String, Vec<Period>>,
    /// Sums of the statements, by gateway and currency.
    pub totals: BTreeMap<(String, String), Total>,
    /// Rows that need attention.
    pub items: Items,
    /// Number of rows that are left out because an operator has resolved them.
    pub resolved: u64,
    /// Statements and orders that were not covered.
    pub gaps: Vec<Gap>,
}

impl Report {
    /// Returns the overall result. Unknown payments are no differences, because an account may serve other shops.
    #[must_use]
    pub fn verdict(&self) -> Verdict {
        let has_gap = |kinds: &[GapKind]| self.gaps.iter().any(|gap| kinds.contains(&gap.kind));
        let totals = || self.items.totals().keys();

        if totals().any(|total| total.is_verified && total.kind != ItemKind::UnknownPayment) {
            Verdict::Differs
        } else if self.periods.is_empty() || has_gap(&[GapKind::NotReady, GapKind::Failed, GapKind::Expired]) {
            Verdict::Incomplete
        } else if totals().any(|total| !total.is_verified) || has_gap(&[GapKind::Doubt]) || self.matches_nothing() {
            Verdict::NotVerified
        } else {
            Verdict::Agrees
        }
    }

    /// Returns true if there are unknown payments and no others, which suggests a wrong account or shop file.
    #[must_use]
    pub fn matches_nothing(&self) -> bool {
        self.items
            .totals()
            .keys()
            .any(|total| total.kind == ItemKind::UnknownPayment)
            && self.totals.values().all(|total| total.matched.count == 0)
    }
}

/// Overall result of a reconciliation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Verdict {
    /// All statements were read, and agree with the orders.
    Agrees,
    /// All statements were read and no difference was found, but some rows could not be verified.
    NotVerified,
    /// No difference was found, but a statement is missing or a query has failed.
    Incomplete,
    /// At least one difference was found.
    Differs,
}

/// Sums of the statements of one gateway in one currency. A repeated row counts once.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Total {
    /// All payments.
    pub payments: Tally,
    /// Payments whose number belongs to an order.
    pub matched: Tally,
    /// All refunds.
    pub refunds: Tally,
}

/// Part of the statements or orders that was not covered.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Gap {
    /// Class of the cause.
    pub kind: GapKind,
    /// Name of the gateway or account, if the gap concerns one.
    pub gateway: Option<String>,
    /// Period, if the gap concerns one.
    pub period: Option<Period>,
    /// Cause, in lower case and without the gateway and period.
    pub reason: Bilingual,
}

impl Gap {
    pub(crate) fn new(kind: GapKind, reason: Bilingual) -> Self {
        Self {
            kind,
            gateway: None,
            period: None,
            reason,
        }
    }

    pub(crate) fn at(mut self, gateway: &str) -> Self {
        self.gateway = Some(gateway.to_owned());
        self
    }

    pub(crate) fn during(mut self, period: Period) -> Self {
        self.period = Some(period);
        self
    }
}

/// Cause of a gap.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum GapKind {
    /// The gateway has not produced the statement yet.
    NotReady,
    /// A download or query has failed, or a statement is invalid.
    Failed,
    /// The gateway does not keep statements of this age.
    Expired,
    /// A statement may be incomplete, or orders could not be compared.
    Doubt,
    /// Payments of the period may still succeed, so a later run can find more.
    Pending,
    /// The orders or the gateway are outside the scope of the comparison.
    OutOfScope,
}
