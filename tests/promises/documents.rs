//! The documentation agrees with the code: settings, events, exit codes, links and test names.

mod figures;
mod guides;
mod links;
mod plurals;
mod translations;

use std::cell::RefCell;
use std::collections::{BTreeSet, HashMap};
use std::path::{Path, PathBuf};

use order::{EventKind, ParkReason, TimeoutKind};
use regex::Regex;
use serde_json::Value;
use tests::manual::section;
use tests::{World, read, repository};

use crate::commands::assert_success;

/// Returns the first capture group of every match, as a set.
fn captures(pattern: &str, text: &str) -> BTreeSet<String> {
    captures_in_order(pattern, text).into_iter().collect()
}

fn captures_in_order(pattern: &str, text: &str) -> Vec<String> {
    thread_local! {
        /// Compiling a pattern takes longer than searching a file, and some tests search hundreds of files.
        static COMPILED: RefCell<HashMap<String, Regex>> = RefCell::default();
    }

    COMPILED.with_borrow_mut(|compiled| {
        let regex = compiled
            .entry(pattern.to_owned())
            .or_insert_with(|| Regex::new(pattern).unwrap());
        regex.captures_iter(text).map(|found| found[1].to_owned()).collect()
    })
}

fn names<T: Copy>(kinds: &[T], name: fn(T) -> &'static str) -> BTreeSet<String> {
    kinds.iter().map(|kind| name(*kind).to_owned()).collect()
}

#[test]
fn the_runbook_explains_every_reason_for_parking() {
    let first_cells = captures_in_order(r"(?m)^\| (`.*?`) \|", &section("docs/runbook.md", "Reasons"));

    assert_eq!(
        captures("`([a-z0-9_]+)`", &first_cells.concat()),
        names(&ParkReason::ALL, ParkReason::code)
    );
}

#[tokio::test]
async fn event_types_match_in_code_schema_and_docs() {
    let world = World::without_broker().await;
    let expected = names(&EventKind::ALL, EventKind::as_str);

    let check = "select string_agg(pg_get_constraintdef(oid), ' ') from pg_constraint
                 where conrelid = 'outbox'::regclass and pg_get_constraintdef(oid) like '%order.closed%'";
    let check: String = sqlx::query_scalar(check).fetch_one(&world.pool).await.unwrap();
    assert_eq!(
        captures(r"'([a-z]+\.[a-z]+)'", &check),
        expected,
        "the CHECK on outbox.event"
    );

    let description: Value = serde_json::from_str(&read("docs/asyncapi.json")).unwrap();
    let described = captures(
        r#""const":"([a-z]+\.[a-z]+)""#,
        &description["components"]["schemas"].to_string(),
    );
    assert_eq!(described, expected, "docs/asyncapi.json");
    assert_eq!(
        captures(r"(?m)^\| `([a-z]+\.[a-z]+)` \|", &read("docs/reference/contract.md")),
        expected,
        "docs/reference/contract.md"
    );

    for kind in EventKind::ALL {
        let data = "select data is not null from overdue_event($1, 'A-1', 'id', now(), null, 1, 'CNY')";
        let has_data: bool = sqlx::query_scalar(data)
            .bind(kind.as_str())
            .fetch_one(&world.pool)
            .await
            .unwrap();
        assert!(has_data, "overdue_event does not support {}", kind.as_str());
    }

    let unknown = "insert into outbox (order_id, due_at, traceparent, event, event_id, data)
                   select e.* from overdue_event('order.lost', 'A-1', 'id', now(), null, 1, 'CNY') e";
    assert!(sqlx::query(unknown).execute(&world.pool).await.is_err());

    world.close().await;
}

#[tokio::test]
async fn timeout_kinds_match_in_code_and_schema() {
    let world = World::without_broker().await;
    let comment = "select col_description('outbox'::regclass, attnum) from pg_attribute
                   where attrelid = 'outbox'::regclass and attname = 'kind'";
    let comment: String = sqlx::query_scalar(comment).fetch_one(&world.pool).await.unwrap();

    assert_eq!(
        captures(r"([a-z]+) \(", &comment),
        names(&TimeoutKind::ALL, TimeoutKind::as_str)
    );

    world.close().await;
}

/// The limit on general settings, so that an operator can read them all.
const GENERAL_SETTINGS_MAX: usize = 37;

/// Excludes `_FILE` variants, and the settings of a gateway, of the shop's service and of `overdue dev`.
fn is_general_setting(name: &str, all_settings: &BTreeSet<String>) -> bool {
    let is_file_variant = name
        .strip_suffix("_FILE")
        .is_some_and(|base| all_settings.contains(base));
    let is_for_integration = ["WECHAT_", "ALIPAY_", "STRIPE_", "HTTP_GATEWAY_", "_SHOP_"]
        .iter()
        .any(|part| name.contains(part));
    let is_for_dev = ["OVERDUE_PG_BIN", "OVERDUE_RABBITMQ_BIN"].contains(&name);

    !is_file_variant && !is_for_integration && !is_for_dev
}

#[tokio::test]
async fn every_setting_is_in_the_manual_with_its_default() {
    let world = World::without_broker().await;
    let mut help = String::new();
    for command in ["run", "doctor", "demo", "dev", "audit"] {
        help += &String::from_utf8(world.run_cli(&[command, "--help-all"]).await.stdout).unwrap();
    }
    let known = captures(r"\[env: (OVERDUE_[A-Z0-9_]+)", &help);

    let page = [
        "configuration",
        "payment-service",
        "wechat-pay",
        "alipay",
        "stripe",
        "dev",
    ]
    .map(|name| read(&format!("docs/reference/{name}.md")))
    .concat();
    let mut documented = captures(r"`(OVERDUE_[A-Z0-9_]+)`", &page);
    documented.retain(|name| !name.starts_with("OVERDUE_PREVIOUS_"));
    assert_eq!(documented, known);

    let general_count = known.iter().filter(|name| is_general_setting(name, &known)).count();
    assert!(general_count <= GENERAL_SETTINGS_MAX, "{general_count} settings");

    // The manual shows each default as `--help` prints it.
    let defaults = Regex::new(r"\[env: (OVERDUE_[A-Z0-9_]+)(?:=[^\]]*)?\]\s+\[default: ([^\]]+)\]").unwrap();
    assert!(defaults.is_match(&help), "the help has another layout");
    for found in defaults.captures_iter(&help) {
        let name = &found[1];
        let default = &found[2];
        let row = page
            .lines()
            .find(|line| line.starts_with(&format!("| `{name}` |")))
            .unwrap();
        assert!(
            row.contains(&format!("| `{default}` |")) || default.starts_with("https:"),
            "{name} has {default}: {row}"
        );
    }

    world.close().await;
}

/// The file that defines a constant for each environment variable.
const ENV_FILE: &str = "crates/program/settings/src/env.rs";

#[test]
fn every_mentioned_environment_variable_is_defined_and_documented() {
    let constants = captures(r"(?m)^    (OVERDUE_\w+),$", &read(ENV_FILE));
    let ignored = captures(r#"(?m)^    "(OVERDUE_\w+)",$"#, &read(ENV_FILE));
    let variant = Regex::new("^OVERDUE_(PREVIOUS_|ACCOUNT_([A-Z0-9]+_)?)").unwrap();
    let is_known = |word: &str| {
        let name = variant.replace(word, "OVERDUE_").into_owned();
        // A prefix such as `OVERDUE_WECHAT_…` refers to a group of variables.
        let is_prefix = name.ends_with('_') && constants.iter().any(|constant| constant.starts_with(&name));
        let is_for_tests = word.starts_with("OVERDUE_TEST_") || word == "OVERDUE_WRITE_DEFINITIONS";
        constants.contains(&name) || is_prefix || is_for_tests
    };

    let places = [
        "crates",
        "migrations",
        "README.md",
        "README.zh-CN.md",
        "docs",
        "deploy",
        "examples",
        "rabbitmq",
    ];

    let mut with_flag = BTreeSet::new();
    for (path, text) in places.into_iter().flat_map(|place| text_files(&repository(place))) {
        for word in captures(r"\b(OVERDUE_[A-Z0-9_]*)", &text) {
            let is_listed = path == repository(ENV_FILE) && ignored.contains(&word);
            let is_rust_constant = text.contains(&format!("const {word}: ["));
            assert!(
                is_known(&word) || is_listed || is_rust_constant,
                "{} names {word}: see {ENV_FILE}",
                path.display()
            );
        }

        let is_program =
            path.starts_with(repository("crates/overdue")) || path.starts_with(repository("crates/program"));
        if is_program && path != repository(ENV_FILE) {
            let code = text.split("#[cfg(test)]").next().unwrap();
            assert_eq!(
                captures(r#""(OVERDUE_\w*)""#, code),
                BTreeSet::new(),
                "{}: use the constants",
                path.display()
            );
            with_flag.extend(captures(r"variable = env::(\w+)", code));
        }
    }

    assert_eq!(with_flag, constants, "each variable has a flag");
    let documented = captures(
        r"\b(OVERDUE_\w+)",
        &pages().iter().map(|page| read(page)).collect::<String>(),
    );
    assert_eq!(&constants - &documented, BTreeSet::new(), "each variable is on a page");
}

/// `make definitions` regenerates the vectors.
#[tokio::test]
async fn the_test_vectors_are_up_to_date() {
    let world = World::without_broker().await;
    let folder = std::env::temp_dir().join(format!("overdue-vectors-{}", world.vhost));
    assert_success(&world.run_cli(&["vectors", folder.to_str().unwrap()]).await);

    let schema: Value = serde_json::from_str(&read("docs/vectors/vectors.schema.json")).unwrap();
    let schema = jsonschema::validator_for(&schema).unwrap();
    let mut names = BTreeSet::new();
    for entry in std::fs::read_dir(&folder).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_name().unwrap().to_str().unwrap().to_owned();
        let text = std::fs::read_to_string(&path).unwrap();
        assert_eq!(read(&format!("docs/vectors/{name}")), text, "docs/vectors/{name}");

        let file: Value = serde_json::from_str(&text).unwrap();
        assert!(schema.is_valid(&file), "{name}");
        let groups = file["testGroups"].as_array().unwrap();
        let tests = groups.iter().flat_map(|group| group["tests"].as_array().unwrap());
        assert_eq!(tests.count() as u64, file["numberOfTests"].as_u64().unwrap(), "{name}");
        names.insert(name);
    }
    assert_eq!(names.len(), 7, "{names:?}");

    std::fs::remove_dir_all(&folder).unwrap();
    world.close().await;
}

#[test]
fn the_http_api_page_lists_every_problem_with_its_status() {
    let page = read("docs/reference/http-api.md");
    let status_row = Regex::new(r"^\| \d{3} \|").unwrap();

    let mut documented = BTreeSet::new();
    for row in page.lines().filter(|line| status_row.is_match(line)) {
        let (status, names) = row.trim_matches('|').split_once('|').unwrap();
        for name in captures("`([a-z-]+)`", names) {
            documented.insert((status.trim().to_owned(), name));
        }
    }

    let expected = api::ProblemKind::ALL.map(|kind| {
        let (status, name) = kind.status_and_name();
        (status.as_u16().to_string(), name.to_owned())
    });
    assert_eq!(documented, BTreeSet::from(expected));
}

#[tokio::test]
async fn exit_codes_and_commands_are_the_same_in_help_and_page() {
    let world = World::without_broker().await;
    let help = String::from_utf8(world.run_cli(&["--help-all"]).await.stdout).unwrap();

    let codes_in_help = captures_in_order(r"(?m)^ {1,2}(\d+) {2}", &help);
    let table = section("docs/reference/commands.md", "Exit codes");
    assert_eq!(captures_in_order(r"(?m)^\| (\d+) \|", &table), codes_in_help);

    let page = read("docs/reference/commands.md");
    let (_, after_heading) = help.split_once("Commands:\n").unwrap();
    let command_list = after_heading.split("\n\n").next().unwrap();
    let commands = captures(r"(?m)^  ([a-z][a-z-]*) ", command_list);
    assert!(commands.len() > 15, "{commands:?}");
    for command in commands.iter().filter(|command| *command != "help") {
        assert!(
            page.contains(&format!("`overdue {command}")),
            "`overdue {command}` is not in the page"
        );
    }

    world.close().await;
}

#[test]
fn every_invariant_names_tests_that_exist() {
    let text = read("tests/README.md");
    let (_, after_heading) = text.split_once("\n## Invariants").unwrap();
    let invariants = after_heading.split("\n## ").next().unwrap();
    let test_reference = Regex::new(r"`((?:[a-z_]+/)*)([a-z_]+)::([a-z0-9_*]+)`").unwrap();

    let number = Regex::new(r"(?m)^\d+\. ").unwrap();
    assert!(number.is_match(invariants), "the invariants are not a numbered list");

    for invariant in number.split(invariants).skip(1) {
        assert!(
            test_reference.is_match(invariant) || invariant.contains("By construction"),
            "no test proves: {invariant}"
        );
    }

    for found in test_reference.captures_iter(invariants) {
        let (_, [folder, file, test]) = found.extract();
        let source = read(&format!("tests/promises/{folder}{file}.rs"));
        assert!(
            test == "*" || source.contains(&format!("fn {test}(")),
            "there is no test {file}::{test}"
        );
    }
}

#[test]
fn the_source_files_that_the_architecture_names_exist() {
    let sources = captures(r"`([a-z/-]+/(?:src|templates)[a-z_/.]*)`", &read("ARCHITECTURE.md"));
    assert!(sources.len() > 10, "{sources:?}");
    for path in sources {
        assert!(
            repository("crates").join(&path).exists(),
            "ARCHITECTURE.md names {path}"
        );
    }
}

#[test]
fn the_architecture_lists_each_crate_in_its_folder() {
    let architecture = read("ARCHITECTURE.md");
    let tree = architecture.split("```").nth(1).unwrap();

    let mut listed = BTreeSet::new();
    let mut folder = String::new();
    for line in tree.lines() {
        let names = captures(r"^ {2,4}([a-z/-]+(?:, [a-z-]+)*)", line)
            .pop_first()
            .unwrap_or_default();
        if !line.starts_with("    ") {
            folder.clear();
        }
        if names.ends_with('/') {
            folder = names;
        } else if !names.is_empty() {
            listed.extend(names.split(", ").map(|name| format!("crates/{folder}{name}")));
        }
    }

    assert_eq!(listed, captures(r#""(crates/[a-z/-]+)""#, &read("Cargo.toml")));
}

/// An assignment to one of the two columns would hand a trade to the sweep or to the workers without saying so.
#[test]
fn statements_name_who_queries_a_trade_next() {
    let places = ["crates", "migrations/functions"];

    let mut found = Vec::new();
    for (path, text) in places.into_iter().flat_map(|place| text_files(&repository(place))) {
        let uses = captures(r"(?m)^(.*(?-u:\b)(?:ask_at|early_at)\s*:?= .*)$", &text);
        found.extend(uses.into_iter().map(|line| (path.clone(), line.trim().to_owned())));
    }

    let definition = repository("migrations/functions/early_queries.sql");
    assert_eq!(found, [(definition, "select ask_at = early_at".to_owned())]);
}

#[test]
fn no_page_or_target_assumes_where_cargo_builds() {
    for file in pages()
        .into_iter()
        .chain(["Makefile".to_owned(), "scripts/bench".to_owned()])
    {
        assert_eq!(
            captures("(target/(?:debug|release))", &read(&file)),
            BTreeSet::new(),
            "{file}: use `make -s program`"
        );
    }
}

/// Returns the paths of the manual's pages.
fn pages() -> Vec<String> {
    let others = [
        "README.md",
        "README.zh-CN.md",
        "ARCHITECTURE.md",
        "CONTRIBUTING.md",
        "CHANGELOG.md",
        "bench/README.md",
        "examples/README.md",
        "examples/shop-java/README.md",
        "examples/shops/README.md",
        "rabbitmq/README.md",
        "tests/README.md",
    ];

    others.into_iter().map(str::to_owned).chain(pages_in("docs")).collect()
}

/// Returns the paths of the pages in a folder and below it.
fn pages_in(folder: &str) -> Vec<String> {
    let root = repository(folder);

    text_files(&root)
        .iter()
        .filter(|(path, _)| path.extension().is_some_and(|extension| extension == "md"))
        .map(|(path, _)| format!("{folder}/{}", path.strip_prefix(&root).unwrap().display()))
        .collect()
}

/// Returns the path and content of this file, or of each file under this folder. Binary files are skipped.
fn text_files(path: &Path) -> Vec<(PathBuf, String)> {
    if let Ok(entries) = std::fs::read_dir(path) {
        return entries.flat_map(|entry| text_files(&entry.unwrap().path())).collect();
    }

    match std::fs::read_to_string(path) {
        Ok(text) => vec![(path.to_owned(), text)],
        Err(_) => Vec::new(),
    }
}
