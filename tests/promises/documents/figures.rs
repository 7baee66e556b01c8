//! The measured figures of the manual come from the bench's reference results.

use serde_json::Value;
use tests::manual::section;
use tests::read;

use super::captures;

const NUMBER: &str = r"\b(\d+(?:[.,]\d+)*)";

#[test]
fn the_reference_is_a_repeated_measurement_of_committed_code() {
    let reference: Value = serde_json::from_str(&read("bench/reference/results.json")).unwrap();

    let commit = reference["machine"]["commit"].as_str().unwrap();
    assert!(!commit.is_empty() && !commit.ends_with("-dirty"), "{commit:?}");

    for measurement in reference["measurements"].as_array().unwrap() {
        assert!(
            measurement["runs"].as_array().unwrap().len() >= 3,
            "{}",
            measurement["name"]
        );
    }
}

#[test]
fn every_figure_in_a_table_of_results_is_in_the_reference() {
    for (page, heading, reference) in [
        ("README.md", "Performance", "results.md"),
        ("docs/performance.md", "Results", "results.md"),
        ("docs/performance.md", "Early queries", "recovery/results.md"),
        ("docs/performance.md", "Reconciliation", "reconcile/results.md"),
        ("docs/performance.md", "Console", "console/results.md"),
        ("docs/alternatives.md", "Results", "results.md"),
    ] {
        let measured = captures(NUMBER, &read(&format!("bench/reference/{reference}")));
        let quoted = captures(NUMBER, &result_cells(&section(page, heading)));
        assert!(!quoted.is_empty(), "{page} has no results");

        let unknown: Vec<_> = quoted.difference(&measured).collect();
        assert!(unknown.is_empty(), "{page} quotes {unknown:?}");
    }
}

/// Returns the text of all table cells except those of the first column, which describes the measurement.
fn result_cells(text: &str) -> String {
    text.lines()
        .filter_map(|line| line.strip_prefix('|')?.split_once('|'))
        .map(|(_, results)| results)
        .collect()
}
