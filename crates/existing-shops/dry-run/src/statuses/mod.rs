//! Judges how a shop file classifies the shop's recent orders. `classes` and `trades` test a sample for mistakes in the
//! file, and `stray_orders` notices when the shop starts to use a status that the file lacks.

mod classes;
mod listing;
mod meaning;
mod stray_orders;
#[cfg(test)]
mod tests;
mod trades;

use connector::{ConnectorError, Profile, Sample};
use support::finding::{Code, Evidence, Finding};

pub use self::stray_orders::StrayOrders;

/// Returns what a full sample shows about the conditions and `trades` of its shop file.
#[must_use]
pub fn examine_sample(sample: &Sample, profile: &Profile) -> Evidence {
    let mut evidence = classes::examine(sample, profile);
    evidence.merge(trades::examine(sample, profile));
    evidence
}

/// Returns the evidence if no sample can be read, for example because the user may read only some columns.
#[must_use]
pub fn unreadable_sample(error: &ConnectorError) -> Evidence {
    let finding = Finding::new(
        Code::CheckFailed,
        "statuses of recent orders",
        format!("cannot be read: {error}"),
        "fix that, and check again",
    );
    Evidence {
        not_verified: vec![finding],
        ..Evidence::default()
    }
}
