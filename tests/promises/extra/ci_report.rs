//! `.ci/report` understands the output of this toolchain's test programs.

use std::fs;
use std::process::Command;

use tests::repository;

const SAMPLE_TESTS: &str = r#"
    #[test] fn passes() {}
    #[test] #[should_panic] fn panics_on_purpose() { panic!("expected") }
    #[test] fn fails() { println!("noise\n10:00Z ERROR api: no connection"); assert_eq!(1, 2, "wrong stock") }
    #[test] fn returns_an_error() -> Result<(), &'static str> { Err("no order") }"#;

#[test]
fn the_report_has_the_time_of_each_test_and_the_message_of_each_failure() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("sample.rs"), SAMPLE_TESTS).unwrap();
    let shell = |script: &str| {
        let output = Command::new("sh")
            .args(["-c", script])
            .env("CI_FOLDER", repository(".ci"))
            .env("RUST_BACKTRACE", "1")
            .current_dir(&folder)
            .output()
            .unwrap();
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    };

    shell(
        r#"rustc --test sample.rs
           "$CI_FOLDER/timed" ./sample >captured.log 2>&1
           "$CI_FOLDER/timed" ./sample --nocapture fails >uncaptured.log 2>&1
           rustc missing.rs 2>build.log"#,
    );

    let slowest = shell(r#""$CI_FOLDER/report" slowest captured.log"#);
    assert_eq!(slowest.matches(" s  captured: ").count(), 4, "{slowest}");

    let report = shell(r#""$CI_FOLDER/report" failures captured.log uncaptured.log build.log"#);
    let failures: Vec<&str> = report.split("FAILED ").skip(1).collect();
    let expected = [
        ("captured: fails", "wrong stock"),
        ("captured: returns_an_error", "no order"),
        ("uncaptured: fails", "right: 2"),
        ("build", "missing.rs"),
    ];

    assert_eq!(failures.len(), expected.len(), "{report}");
    for (failure, (name, message)) in failures.iter().zip(expected) {
        assert!(failure.starts_with(name) && failure.contains(message), "{report}");
    }
    assert!(failures[0].contains("no connection"), "{report}");
    assert!(!report.contains("noise") && !report.contains("backtrace"), "{report}");
}
