//! Tests of the search. `fake-tests.sh` takes the place of an instrumented test binary.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;

use super::*;
use crate::guard::GuardId;
use crate::report::Report;

/// A temporary folder with the fake test binary and the results.
struct Fixture {
    folder: PathBuf,
}

/// Guards 1 and 2 decide in the test `strict`, which fails without guard 1, or if the file `fault` exists. Guard 3
/// decides in the test `broken`, which always fails. Each run is noted in the file `runs`.
const PROGRAM: &str = include_str!("fake-tests.sh");

fn guard(id: GuardId) -> Guard {
    Guard {
        id,
        file: "a.rs".to_owned(),
        line: id as usize,
        text: "a < b".to_owned(),
    }
}

impl Fixture {
    fn new(name: &str) -> Self {
        let folder = std::env::temp_dir().join(format!("overdue-guards-{name}-{}", std::process::id()));
        fs::create_dir_all(&folder).unwrap();

        // Let `cp` create the executable. If this process had it open for writing while another thread forks,
        // executing it could fail with ETXTBSY.
        fs::write(folder.join("text"), PROGRAM).unwrap();
        let status = std::process::Command::new("cp")
            .args(["text", "tests"])
            .current_dir(&folder)
            .status()
            .unwrap();
        assert!(status.success());
        fs::set_permissions(folder.join("tests"), Permissions::from_mode(0o755)).unwrap();

        Self { folder }
    }

    fn test(&self, name: &str) -> Test {
        Test {
            name: name.to_owned(),
            program: self.folder.join("tests"),
            folder: self.folder.clone(),
            checksum: 0,
        }
    }

    /// Searches in code with this checksum. Returns the summary, and the trials of this run.
    fn search(&self, checksum: u32) -> (String, Vec<String>) {
        let guards = [1, 2, 3].map(guard);
        let folder = &self.folder;
        let tests = ["a/broken", "a/idle", "a/strict"].map(|name| self.test(name));
        let file = folder.join("knowledge.json");
        fs::write(folder.join("runs"), "").unwrap();

        let mut knowledge = Knowledge::load(&file, &guards, checksum);
        knowledge.forget_old_probes(&tests);
        let search = Search {
            guards: &guards,
            tests: &tests,
            slots: folder,
            file: &file,
            knowledge: Mutex::new(knowledge),
        };
        search.run(&guards).unwrap();

        let runs = fs::read_to_string(folder.join("runs")).unwrap();
        let mut trials: Vec<String> = runs
            .lines()
            .filter(|run| !run.ends_with(' '))
            .map(str::to_owned)
            .collect();
        trials.sort();
        trials.dedup();

        let knowledge = search.knowledge.lock();
        let report = Report::new(&guards, &knowledge);
        assert!(!report.has_passed());
        (report.summary(), trials)
    }
}

impl Drop for Fixture {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.folder);
    }
}

#[test]
fn guards_are_tried_only_with_working_tests_in_which_they_decide() {
    let (summary, trials) = Fixture::new("first").search(1);

    assert_eq!(trials, ["strict 1", "strict 2"]);
    assert!(
        summary.contains("not noticed: a.rs:2") && summary.contains("not noticed: a.rs:3"),
        "{summary}"
    );
    assert!(summary.ends_with("1 of 3 guards noticed: 33 of 100\n"), "{summary}");
}

#[test]
fn trials_are_repeated_only_after_the_code_changes() {
    let fixture = Fixture::new("again");
    let (summary, trials) = fixture.search(1);

    assert_eq!(fixture.search(1), (summary.clone(), Vec::new()));
    assert_eq!(fixture.search(2), (summary, trials));
}

#[test]
fn unit_tests_are_exempt_from_the_trial_limit() {
    let fixture = Fixture::new("limit");
    let guards = [guard(1)];
    let folder = &fixture.folder;
    let mut tests: Vec<Test> = (0..=TRIALS_MAX)
        .map(|n| fixture.test(&format!("statements/{n}::blind")))
        .collect();
    tests.push(fixture.test("a/strict"));

    let file = folder.join("knowledge.json");
    let mut knowledge = Knowledge::load(&file, &guards, 0);
    for test in &tests {
        // The unit test is the slowest, so that it comes last.
        let seconds = Some(if test.needs_database() { 0.0 } else { 60.0 });
        let probe = Probe {
            checksum: 0,
            run: 1,
            seconds,
            is_sensitive: false,
            reached: [1].into(),
            decided: [1].into(),
        };
        knowledge.probes.insert(test.name.clone(), probe);
    }

    let search = Search {
        guards: &guards,
        tests: &tests,
        slots: folder,
        file: &file,
        knowledge: Mutex::new(knowledge),
    };
    search.run(&guards).unwrap();

    assert_eq!(search.knowledge.lock().trials[&1].passed.len(), TRIALS_MAX);
    assert_eq!(search.knowledge.lock().noticed_by(&guards[0]), Some("a/strict"));
}

#[test]
fn a_test_that_a_change_has_broken_notices_nothing() {
    let fixture = Fixture::new("broken");
    fixture.search(1);

    fs::write(fixture.folder.join("fault"), "").unwrap();
    let (summary, _) = fixture.search(2);
    assert!(summary.ends_with("0 of 3 guards noticed: 0 of 100\n"));
}
