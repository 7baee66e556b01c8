//! The measured figures of the manual come from the bench's reference results.

use std::collections::HashMap;

use serde_json::Value;
use tests::manual::section;
use tests::read;

use super::captures_in_order;

/// Figures as they are printed, by name.
type Figures = HashMap<String, String>;

const NUMBER: &str = r"\b(\d+(?:[.,]\d+)*)";

/// Measurements with a single run, because it lasts for minutes or only counts.
const SINGLE_RUNS: [&str; 4] = ["large_burst", "recovery", "report_own_tables", "report_shop_file"];

/// Pages that print ratios.
const PAGES_WITH_RATIOS: [&str; 3] = [
    "docs/design/performance.md",
    "docs/design/alternatives.md",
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
    let reference = reference_figures();

    for block in include_str!("figure_sources.txt").split("\n\n").skip(1) {
        let (title, sources) = block.split_once('\n').unwrap();
        let (page, heading) = title.split_once(": ").unwrap();

        let measured: Vec<Vec<String>> = sources.lines().map(|line| look_up(line, &reference)).collect();
        let quoted: Vec<Vec<String>> = table_rows(&section(page, heading))
            .iter()
            // The first cell describes the measurement.
            .map(|row| captures_in_order(NUMBER, &row[1..].join(" ")))
            .collect();

        assert_eq!(quoted, measured, "{title}");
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

/// Returns the figures that a line of `figure_sources.txt` names.
fn look_up(line: &str, reference: &HashMap<String, Figures>) -> Vec<String> {
    let mut names = line.split(" | ");
    let mut measurement = &reference[names.next().unwrap()];

    let mut figures = Vec::new();
    for name in names {
        if let Some(next) = reference.get(name) {
            measurement = next;
        } else if name.parse::<u32>().is_ok() {
            figures.push(name.to_owned());
        } else {
            figures.push(measurement.get(name).expect(name).clone());
        }
    }
    figures
}

/// Returns the printed figures of each measurement, and the results of the goals.
fn reference_figures() -> HashMap<String, Figures> {
    let runs: Value = serde_json::from_str(&read("bench/reference/results.json")).unwrap();
    let rows = table_rows(&section("bench/reference/results.md", "Benchmark results"));

    let mut reference = HashMap::new();
    for measurement in runs["measurements"].as_array().unwrap() {
        let row = rows.iter().find(|row| measurement["what"] == row[0]).unwrap();
        reference.insert(measurement["name"].as_str().unwrap().to_owned(), figures_in(row));
    }

    let goals = table_rows(&section("bench/reference/results.md", "Goals"));
    let results = goals.iter().map(|row| (row[0].clone(), last_word(&row[2])));
    reference.insert("goals".to_owned(), results.collect());
    reference
}

fn figures_in(row: &[String]) -> Figures {
    let [_, _, rate, limit, ratio, latency, _, details] = row else {
        panic!("other columns: {row:?}")
    };

    let columns = [("rate", rate.as_str()), ("limit", limit), ("ratio", ratio)];
    let percentiles = ["p50", "p99"].into_iter().zip(latency.split(" / "));
    // A range may follow the median.
    let medians = columns.into_iter().chain(percentiles).filter_map(|(name, cell)| {
        let median = cell.split_whitespace().next()?;
        Some((name.to_owned(), median.to_owned()))
    });

    let details = details.split("; ").filter_map(|detail| detail.rsplit_once(": "));
    let details = details.map(|(label, value)| (label.to_owned(), last_word(value)));
    details.filter(|(label, _)| label != "limit").chain(medians).collect()
}

/// Returns a figure, or the result of a division such as `3 / 2 = 1.50`.
fn last_word(text: &str) -> String {
    text.rsplit(' ').next().unwrap().to_owned()
}

/// Returns the cells of all tables in a text, without their headers.
fn table_rows(text: &str) -> Vec<Vec<String>> {
    text.split("\n\n")
        .flat_map(|paragraph| paragraph.lines().filter(|line| line.starts_with('|')).skip(2))
        .map(|line| {
            line.trim_matches('|')
                .split('|')
                .map(|cell| cell.trim().to_owned())
                .collect()
        })
        .collect()
}
