//! The measured figures of the manual come from the bench's reference results.

use serde_json::Value;
use tests::manual::section;
use tests::read;

use super::{captures, captures_in_order};

const NUMBER: &str = r"\b(\d+(?:[.,]\d+)*)";

/// Measurements with a single run, because it lasts for minutes or only counts.
const SINGLE_RUNS: [&str; 4] = ["large_burst", "recovery", "report_own_tables", "report_shop_file"];

/// Pages that print ratios.
const PAGES_WITH_RATIOS: [&str; 3] = [
    "docs/performance.md",
    "docs/alternatives.md",
    "bench/reference/results.md",
];

#[test]
fn the_reference_is_a_repeated_measurement_of_committed_code() {
    let reference: Value = serde_json::from_str(&read("bench/reference/results.json")).unwrap();

    let commit = reference["machine"]["commit"].as_str().unwrap();
    assert!(!commit.is_empty() && !commit.ends_with("-dirty"), "{commit:?}");

    for measurement in reference["measurements"].as_array().unwrap() {
        let name = measurement["name"].as_str().unwrap();
        let runs = measurement["runs"].as_array().unwrap().len();
        assert!(runs >= 3 || SINGLE_RUNS.contains(&name), "{name}");
    }
}

#[test]
fn every_figure_in_a_table_of_results_is_in_the_reference() {
    let measured = captures(NUMBER, &read("bench/reference/results.md"));

    for (page, heading) in [
        ("README.md", "Performance"),
        ("docs/performance.md", "Results"),
        ("docs/performance.md", "Early queries"),
        ("docs/performance.md", "Reconciliation"),
        ("docs/performance.md", "Console"),
        ("docs/alternatives.md", "Results"),
        ("docs/shop-file.md", "Load on the database"),
    ] {
        let quoted = captures(NUMBER, &result_cells(&section(page, heading)));
        assert!(!quoted.is_empty(), "{page} has no results");

        let unknown: Vec<_> = quoted.difference(&measured).collect();
        assert!(unknown.is_empty(), "{page} quotes {unknown:?}");
    }
}

#[test]
fn every_ratio_follows_from_the_figures_beside_it() {
    for page in PAGES_WITH_RATIOS {
        let text = read(page);
        let mut divisions = captures_in_order(r"([\d.,]+ / [\d.,]+ = [\d.,]+)", &text);
        divisions.extend(text.split("\n\n").flat_map(divisions_in_table));
        assert!(!divisions.is_empty(), "{page} has no ratios");

        for division in divisions {
            let numbers = captures_in_order(NUMBER, &division.replace(',', ""));
            let [numerator, denominator, ratio] = [0, 1, 2].map(|index| numbers[index].parse::<f64>().unwrap());

            // Ratios below ten have two decimals.
            let tolerance = if ratio < 10.0 { 0.005_001 } else { 0.5 };
            assert!(
                (numerator / denominator - ratio).abs() <= tolerance,
                "{page}: {division}"
            );
        }
    }
}

/// Returns the ratios in a paragraph's table as `a / b = c`. A column "Ratio" divides the two columns before it, and a
/// column "Relative to …" divides the column before it by that of the first row.
fn divisions_in_table(paragraph: &str) -> Vec<String> {
    let lines: Vec<Vec<&str>> = paragraph
        .lines()
        .filter(|line| line.starts_with('|'))
        .map(|line| line.split('|').map(str::trim).collect())
        .collect();
    let [header, _, rows @ ..] = &lines[..] else {
        return Vec::new();
    };

    let mut divisions = Vec::new();
    for (column, title) in header.iter().enumerate() {
        for row in rows.iter().filter(|row| !row[column].is_empty()) {
            let cells = if *title == "Ratio" {
                [row[column - 2], row[column - 1], row[column]]
            } else if title.to_lowercase().contains("relative to") {
                [row[column - 1], rows[0][column - 1], row[column]]
            } else {
                continue;
            };

            let [numerator, denominator, ratio] = cells.map(|cell| {
                let first = captures_in_order(NUMBER, cell).into_iter().next();
                first.unwrap_or_else(|| panic!("a figure for {title:?} is missing in {row:?}"))
            });
            divisions.push(format!("{numerator} / {denominator} = {ratio}"));
        }
    }
    divisions
}

/// Returns the text of all table cells except those of the first column, which describes the measurement.
fn result_cells(text: &str) -> String {
    text.lines()
        .filter_map(|line| line.strip_prefix('|')?.split_once('|'))
        .map(|(_, results)| results)
        .collect()
}
