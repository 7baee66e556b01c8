//! Searches with shell scripts as tests, which use the files of a slot as the switches do.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;

use super::*;
use crate::guard::GuardId;
use crate::report::Report;

/// A folder with the program of the tests and the results.
struct Scene {
    folder: PathBuf,
}

/// Guards 1 and 2 decide in the test `strict`, which fails without guard 1, or if the file `fault` exists. Guard 3
/// decides in the test `broken`, which always fails. Each run is noted in the file `runs`.
const PROGRAM: &str = r#"
gone=$(cat "$GUARDS_FOLDER/gone" 2>/dev/null)
echo "$2 $gone" >>runs
case $2 in
  strict) touch "$GUARDS_FOLDER/1.decided" "$GUARDS_FOLDER/2.decided"; [ "$gone" != 1 ] && [ ! -e fault ] ;;
  broken) touch "$GUARDS_FOLDER/3.decided"; false ;;
esac"#;

fn guard(id: GuardId) -> Guard {
    Guard {
        id,
        file: "a.rs".to_owned(),
        line: id as usize,
        text: "a < b".to_owned(),
    }
}

impl Scene {
    fn new(name: &str) -> Self {
        let folder = std::env::temp_dir().join(format!("overdue-guards-{name}-{}", std::process::id()));
        fs::create_dir_all(&folder).unwrap();
        // Another thread may start a process while the file is open for writing, and then it could not be executed.
        fs::write(folder.join("text"), format!("#!/bin/sh{PROGRAM}")).unwrap();
        assert!(
            std::process::Command::new("cp")
                .args(["text", "tests"])
                .current_dir(&folder)
                .status()
                .unwrap()
                .success()
        );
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
        let (guards, folder) = ([1, 2, 3].map(guard), &self.folder);
        let tests = ["a/broken", "a/idle", "a/strict"].map(|name| self.test(name));
        let file = folder.join("knowledge.json");
        fs::write(folder.join("runs"), "").unwrap();
        let mut known = Knowledge::load(&file, &guards, checksum);
        known.forget_old_probes(&tests);
        let search = Search {
            guards: &guards,
            tests: &tests,
            slots: folder,
            file: &file,
            known: Mutex::new(known),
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
        let known = search.known();
        let report = Report::new(&guards, &known);
        assert!(!report.has_passed());
        (report.summary(), trials)
    }
}

impl Drop for Scene {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.folder);
    }
}

#[test]
fn a_guard_is_tried_only_where_it_decides_and_noticed_only_by_a_test_that_passes_with_it() {
    let (summary, trials) = Scene::new("first").search(1);
    assert_eq!(trials, ["strict 1", "strict 2"]);
    assert!(
        summary.contains("not noticed: a.rs:2") && summary.contains("not noticed: a.rs:3"),
        "{summary}"
    );
    assert!(summary.ends_with("1 of 3 guards noticed: 33 of 100\n"), "{summary}");
}

#[test]
fn a_run_goes_on_where_the_last_one_stopped_and_checks_again_after_a_change() {
    let scene = Scene::new("again");
    let (summary, trials) = scene.search(1);
    assert_eq!(scene.search(1), (summary.clone(), Vec::new()));
    assert_eq!(scene.search(2), (summary, trials));
}

#[test]
fn unit_tests_are_still_tried_after_the_most_tests_with_servers() {
    let scene = Scene::new("limit");
    let (guards, folder) = ([guard(1)], &scene.folder);
    let mut tests: Vec<Test> = (0..=TRIALS_MAX)
        .map(|n| scene.test(&format!("statements/{n}::blind")))
        .collect();
    tests.push(scene.test("a/strict"));
    let file = folder.join("knowledge.json");
    let mut known = Knowledge::load(&file, &guards, 0);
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
        known.probes.insert(test.name.clone(), probe);
    }
    let search = Search {
        guards: &guards,
        tests: &tests,
        slots: folder,
        file: &file,
        known: Mutex::new(known),
    };
    search.run(&guards).unwrap();
    assert_eq!(search.known().trials[&1].passed.len(), TRIALS_MAX);
    assert_eq!(search.known().noticed_by(&guards[0]), Some("a/strict"));
}

#[test]
fn a_test_that_a_change_has_broken_notices_nothing() {
    let scene = Scene::new("broken");
    scene.search(1);
    fs::write(scene.folder.join("fault"), "").unwrap();
    assert!(scene.search(2).0.ends_with("0 of 3 guards noticed: 0 of 100\n"));
}
