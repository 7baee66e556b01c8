//! `scripts/select-tests` assigns each test to a tier, and rejects a selection that would silently run less.

use std::fs::{self, File};
use std::process::Command;

use tests::repository;

const LISTED: &str = "\
api::fast: test
api::slow: test
api::tokens::other: test
api_rejections::new: test

4 tests, 0 benchmarks
";

/// Returns the selected tests of the part `sample`, or the error.
fn select(tiers: &str, tier: &str) -> Result<Vec<String>, String> {
    let folder = tempfile::tempdir().unwrap();
    fs::create_dir(folder.path().join("tests")).unwrap();
    fs::write(folder.path().join("tests/tiers.txt"), tiers).unwrap();
    fs::write(folder.path().join("listed"), LISTED).unwrap();

    let output = Command::new(repository("scripts/select-tests"))
        .args(["tests", tier, "sample"])
        .current_dir(&folder)
        .stdin(File::open(folder.path().join("listed")).unwrap())
        .output()
        .unwrap();

    let [stdout, stderr] = [output.stdout, output.stderr].map(|text| String::from_utf8(text).unwrap());
    if output.status.success() {
        Ok(stdout.lines().map(str::to_owned).collect())
    } else {
        Err(stderr)
    }
}

#[test]
fn the_longest_name_decides_and_a_test_without_a_line_runs_in_the_last_tier() {
    let tiers = "[other]\ntest *\n[sample]\ntest api::fast\nci api\nall api::slow\n";

    assert_eq!(select(tiers, "test").unwrap(), ["api::fast"]);
    assert_eq!(select(tiers, "ci").unwrap(), ["api::tokens::other"]);
    assert_eq!(
        select(tiers, "all").unwrap(),
        ["api::fast", "api::slow", "api::tokens::other", "api_rejections::new"]
    );
}

#[test]
fn mistakes_in_the_file_are_errors() {
    for (lines, expected) in [
        ("ci *\nci api::renamed", "api::renamed, which selects no test"),
        ("ci *\nall api::slo", "api::slo, which selects no test"),
        ("ci api\nall api", "names api twice"),
        ("ci *\nnightly api", "line 3 must be"),
        ("all *", "has no test in the tier ci"),
    ] {
        let error = select(&format!("[sample]\n{lines}\n"), "ci").unwrap_err();
        assert!(error.contains(expected), "{lines}: {error}");
    }
}
