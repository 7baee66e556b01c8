//! The help of every command fits a screen, and the long help and the man pages omit nothing.

use std::collections::BTreeSet;

use regex::Regex;
use tests::read;
use tokio::process::Command;

const SCREEN_LINES: usize = 40;

async fn overdue(arguments: &[&str]) -> String {
    let mut command = Command::new(tests::binary());
    command.args(arguments).env_clear().env("COLUMNS", "100");
    let output = command.output().await.unwrap();

    assert!(output.status.success(), "{arguments:?}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// Returns the commands that a complete help lists.
fn commands(help: &str) -> Vec<String> {
    let lines = help.lines().skip_while(|line| *line != "Commands:").skip(1);
    let names = lines
        .take_while(|line| !line.is_empty())
        .filter_map(|line| line.strip_prefix("  ")?.split(' ').next());

    names
        .filter(|name| !["", "help"].contains(name))
        .map(str::to_owned)
        .collect()
}

fn flags(text: &str) -> BTreeSet<&str> {
    let flag = Regex::new("--[a-z][a-z0-9-]+").unwrap();
    flag.find_iter(text).map(|found| found.as_str()).collect()
}

#[tokio::test]
async fn the_overview_names_every_command_on_one_screen() {
    let overview = overdue(&["--help"]).await;
    assert!(overview.lines().count() <= SCREEN_LINES, "{overview}");

    let rows = overview
        .lines()
        .filter_map(|line| line.strip_prefix("  ")?.split("  ").next());
    let listed: BTreeSet<&str> = rows.flat_map(|names| names.split(", ")).collect();
    let all = commands(&overdue(&["--help-all"]).await);
    assert_eq!(listed, all.iter().map(String::as_str).collect());
}

#[tokio::test]
async fn every_command_has_a_short_help_with_an_example_and_a_complete_man_page() {
    let folder = tempfile::tempdir().unwrap();
    overdue(&["man", folder.path().to_str().unwrap()]).await;
    let completions = overdue(&["completions", "bash"]).await;
    let completed = flags(&completions);

    let mut pending = commands(&overdue(&["--help-all"]).await);
    while let Some(name) = pending.pop() {
        let words: Vec<&str> = name.split(' ').collect();
        let short = overdue(&[&words[..], &["--help"]].concat()).await;
        assert!(short.lines().count() <= SCREEN_LINES, "{short}");
        assert!(short.contains(&format!("Examples:\n  overdue {name}")), "{short}");

        let long = overdue(&[&words[..], &["--help-all"]].concat()).await;
        pending.extend(commands(&long).iter().map(|command| format!("{name} {command}")));

        let file = folder.path().join(format!("overdue-{}.1", words.join("-")));
        let page = std::fs::read_to_string(file).unwrap().replace("\\-", "-");
        for option in long.lines().filter(|line| line.starts_with("      --")) {
            let flag = option.split_whitespace().next().unwrap();
            assert!(page.contains(flag) && completed.contains(flag), "{name} {flag}");
        }
    }
}

#[tokio::test]
async fn examples_have_only_options_that_their_command_accepts() {
    for example in read("crates/overdue/src/help/examples.txt").lines() {
        let words = example
            .split(' ')
            .skip(1)
            .take_while(|word| !["<", ">", "--"].contains(word));
        let script = format!("\"$0\" {} --help", words.collect::<Vec<_>>().join(" "));

        let mut shell = Command::new("sh");
        let output = shell.args(["-c", &script]).arg(tests::binary()).output().await.unwrap();
        assert!(output.stdout.ends_with(b"--help-all.\n"), "{example}: {output:?}");
    }
}
