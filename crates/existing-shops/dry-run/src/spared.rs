//! Finds the exceptions of the shop's own job: kinds of orders that it leaves open on purpose, and that Overdue would
//! close. An order is *spared* if it still waits although the job has closed orders that were due no earlier. A job
//! that loses orders spares some too, so only a trait that sets the spared ones apart is a blocker.
//! `comparison/separation.rs` finds such traits.
//!
//! Traits are recorded when an order is first overdue, because a close changes the row. Only their hashes are stored.

use connector::Connector;
use order::OrderId;
use sha2::{Digest as _, Sha256};
use store::StoreError;
use store::watch::WatchLog;
use support::finding::{Code, Evidence, Finding};

use crate::comparison::{Comparison, Separation, Trait};

/// Records the traits of overdue orders. An order whose row cannot be read gets none, so that it is not read again.
pub(crate) async fn record_traits(tables: &dyn Connector, log: &WatchLog, ids: &[OrderId]) -> Result<(), StoreError> {
    let read = tables.traits(ids).await;
    let mut found = read
        .inspect_err(|error| tracing::warn!(%error, "overdue orders cannot be compared by their columns"))
        .unwrap_or_default();

    let mut orders = Vec::new();
    for id in ids {
        let traits = found.remove(id).unwrap_or_default();
        let hashes = traits.phrases.iter().map(|phrase| hash(phrase)).collect();
        orders.push((id, traits.amount_minor, hashes));
    }

    log.record_traits(&orders).await
}

/// Returns a blocker if the spared orders have something in common, and otherwise a request to look at them.
pub(crate) async fn evidence(comparison: &Comparison, tables: Option<&dyn Connector>) -> Evidence {
    let mut evidence = Evidence::default();
    let count = comparison.spared.count;
    let spared = format!("{count} stayed open while the shop's job closed orders that were due as late or later");

    if let Some(first) = comparison.separations.first() {
        let mut clauses = Vec::new();
        for separation in &comparison.separations {
            clauses.push(describe(separation, tables).await);
        }

        let examples = first.examples.join(", ");
        let problem = format!(
            "{spared}, and Overdue would close them; {} (such as {examples})",
            clauses.join("; ")
        );
        let advice = "if the shop keeps such orders open on purpose, exclude them from `waiting` in the shop file";
        evidence
            .failed
            .push(Finding::new(Code::OrdersSpared, "orders", problem, advice));
    } else if count > 0 {
        let problem = format!("{spared}, and nothing was found that they have in common");
        let advice = "look at those that your job never closed: Overdue closes them, even if the job spares them on \
                      purpose, for example by a flag in another table";
        evidence
            .not_verified
            .push(Finding::new(Code::OrdersSpared, "orders", problem, advice));
    }

    evidence
}

async fn describe(separation: &Separation, tables: Option<&dyn Connector>) -> String {
    let phrase = match separation.common {
        Trait::Hash(wanted) => find_phrase(wanted, &separation.examples, tables).await,
        Trait::AmountAbove(minor) => Some(format!("an `amount_minor` above {minor}")),
        Trait::AmountBelow(minor) => Some(format!("an `amount_minor` below {minor}")),
    };

    format!(
        "{} of them, and {} of the {} that the job closed, have {}",
        separation.spared,
        separation.closed,
        separation.all_closed,
        phrase
            .as_deref()
            .unwrap_or("the same value in a column that has changed since or cannot be read")
    )
}

/// Reads orders that have a trait, and returns the phrase with its hash.
async fn find_phrase(wanted: i32, examples: &[String], tables: Option<&dyn Connector>) -> Option<String> {
    let ids: Vec<OrderId> = examples.iter().filter_map(|id| OrderId::new(id).ok()).collect();
    let orders = tables?.traits(&ids).await.ok()?;

    let mut phrases = orders.into_values().flat_map(|order| order.phrases);
    phrases.find(|phrase| hash(phrase) == wanted)
}

fn hash(phrase: &str) -> i32 {
    let digest = Sha256::digest(phrase);
    i32::from_le_bytes([digest[0], digest[1], digest[2], digest[3]])
}
