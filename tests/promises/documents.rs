//! Lists that a document repeats are compared with the code that owns them.

use std::cell::RefCell;
use std::collections::{BTreeSet, HashMap};
use std::path::{Path, PathBuf};

use order::{EventKind, ParkReason, TimeoutKind};
use regex::Regex;
use serde_json::Value;
use tests::manual::{anchors, code_blocks, section};
use tests::{World, read, repository, run_script};

/// The first group of every match.
fn all(pattern: &str, text: &str) -> BTreeSet<String> {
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
fn the_runbook_has_every_reason_for_parking_with_its_advice() {
    let text = read("docs/runbook.md");
    let rows: Vec<Vec<&str>> = text
        .lines()
        .skip_while(|line| !line.starts_with("| Reason |"))
        .skip(2)
        .take_while(|line| line.starts_with('|'))
        .map(|line| line.trim_matches('|').split(" | ").map(str::trim).collect())
        .collect();
    // Reasons with the same advice share a row.
    let reasons_of = |row: &Vec<&str>| all("`([a-z0-9_]+)`", row[0]);
    let mut written: Vec<(String, &str)> = rows
        .iter()
        .flat_map(|row| reasons_of(row).into_iter().map(|reason| (reason, row[2])))
        .collect();
    let mut expected = ParkReason::ALL.map(|reason| (reason.code().to_owned(), reason.advice()));
    written.sort();
    expected.sort();
    assert_eq!(written, expected);
}

#[tokio::test]
async fn events_are_the_same_in_code_table_function_and_description() {
    let world = World::without_broker().await;
    let expected = names(&EventKind::ALL, EventKind::as_str);
    let check = "select string_agg(pg_get_constraintdef(oid), ' ') from pg_constraint
                 where conrelid = 'outbox'::regclass and pg_get_constraintdef(oid) like '%order.closed%'";
    let check: String = sqlx::query_scalar(check).fetch_one(&world.pool).await.unwrap();
    assert_eq!(
        all(r"'([a-z]+\.[a-z]+)'", &check),
        expected,
        "the CHECK on outbox.event"
    );
    let description: Value = serde_json::from_str(&read("docs/asyncapi.json")).unwrap();
    let described = all(
        r#""const":"([a-z]+\.[a-z]+)""#,
        &description["components"]["schemas"].to_string(),
    );
    assert_eq!(described, expected, "docs/asyncapi.json");
    assert_eq!(
        all(r"(?m)^\| `([a-z]+\.[a-z]+)` \|", &read("docs/contract.md")),
        expected,
        "docs/contract.md"
    );
    for kind in EventKind::ALL {
        let data = "select data is not null from overdue_event($1, 'A-1', 'id', now(), null, 1, 'CNY')";
        let has_data: bool = sqlx::query_scalar(data)
            .bind(kind.as_str())
            .fetch_one(&world.pool)
            .await
            .unwrap();
        assert!(has_data, "overdue_event knows no {}", kind.as_str());
    }
    let unknown = "insert into outbox (order_id, due_at, traceparent, event, event_id, data)
                   select e.* from overdue_event('order.lost', 'A-1', 'id', now(), null, 1, 'CNY') e";
    assert!(sqlx::query(unknown).execute(&world.pool).await.is_err());
    world.close().await;
}

#[tokio::test]
async fn kinds_are_the_same_in_code_and_table() {
    let world = World::without_broker().await;
    let comment = "select col_description('outbox'::regclass, attnum) from pg_attribute
                   where attrelid = 'outbox'::regclass and attname = 'kind'";
    let comment: String = sqlx::query_scalar(comment).fetch_one(&world.pool).await.unwrap();
    assert_eq!(
        all(r"([a-z]+) \(", &comment),
        names(&TimeoutKind::ALL, TimeoutKind::as_str)
    );
    world.close().await;
}

/// At most 35, so that an operator can read them all; settings of one gateway, of the shop's service or of
/// `overdue dev`, and forms that read from a file are not counted.
#[tokio::test]
async fn every_setting_is_in_the_manual_with_its_default() {
    let world = World::without_broker().await;
    let mut help = String::new();
    for command in ["run", "doctor", "demo", "dev", "audit"] {
        help += &String::from_utf8(world.run_cli(&[command, "--help"]).await.stdout).unwrap();
    }
    let known = all(r"\[env: (OVERDUE_[A-Z0-9_]+)", &help);
    let page = ["operations", "payments", "wechat-pay", "alipay", "stripe", "dev"]
        .map(|name| read(&format!("docs/{name}.md")))
        .concat();
    let mut written = all(r"`(OVERDUE_[A-Z0-9_]+)`", &page);
    written.retain(|name| !name.starts_with("OVERDUE_PREVIOUS_"));
    assert_eq!(written, known);
    let read_from_file = |name: &str| name.strip_suffix("_FILE").is_some_and(|value| known.contains(value));
    let of_a_gateway = |name: &str| {
        ["WECHAT_", "ALIPAY_", "STRIPE_", "HTTP_GATEWAY_", "_SHOP_"]
            .iter()
            .any(|gateway| name.contains(gateway))
    };
    let of_private_servers = |name: &str| ["OVERDUE_PG_BIN", "OVERDUE_RABBITMQ_BIN"].contains(&name);
    let counted = known
        .iter()
        .filter(|name| !read_from_file(name) && !of_a_gateway(name) && !of_private_servers(name))
        .count();
    assert!(counted <= 35, "{counted} settings");
    // Defaults stand in the page as `--help` prints them.
    let defaults = Regex::new(r"\[env: (OVERDUE_[A-Z0-9_]+)(?:=[^\]]*)?\]\s+\[default: ([^\]]+)\]").unwrap();
    for found in defaults.captures_iter(&help) {
        let (name, default) = (&found[1], &found[2]);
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

/// The file in which each variable of the program is a constant.
const VARIABLES: &str = "crates/overdue/src/settings/env.rs";

#[test]
fn every_variable_that_a_file_names_is_a_constant_of_the_program() {
    let constants = all(r"(?m)^    (OVERDUE_\w+),$", &read(VARIABLES));
    let ignored = all(r#"(?m)^    "(OVERDUE_\w+)",$"#, &read(VARIABLES));
    let is_known = |word: &str| {
        let name = word.replace("OVERDUE_PREVIOUS_", "OVERDUE_");
        // `OVERDUE_WECHAT_…` stands for all variables that begin like this.
        let is_beginning = name.ends_with('_') && constants.iter().any(|constant| constant.starts_with(&name));
        let is_for_tests = word.starts_with("OVERDUE_TEST_") || word == "OVERDUE_WRITE_DEFINITIONS";
        constants.contains(&name) || is_beginning || is_for_tests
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
    let mut of_flags = BTreeSet::new();
    for (path, text) in places.into_iter().flat_map(|place| text_files(&repository(place))) {
        for word in all(r"\b(OVERDUE_[A-Z0-9_]*)", &text) {
            let is_listed = path == repository(VARIABLES) && ignored.contains(&word);
            let is_no_variable = text.contains(&format!("const {word}: ["));
            assert!(
                is_known(&word) || is_listed || is_no_variable,
                "{} names {word}: see {VARIABLES}",
                path.display()
            );
        }
        if path.starts_with(repository("crates/overdue")) && path != repository(VARIABLES) {
            let code = text.split("#[cfg(test)]").next().unwrap();
            assert_eq!(
                all(r#""(OVERDUE_\w*)""#, code),
                BTreeSet::new(),
                "{}: use the constants",
                path.display()
            );
            of_flags.extend(all(r"variable = env::(\w+)", code));
        }
    }
    assert_eq!(of_flags, constants, "each variable has a flag");
    let written = all(
        r"\b(OVERDUE_\w+)",
        &pages().iter().map(|page| read(page)).collect::<String>(),
    );
    assert_eq!(&constants - &written, BTreeSet::new(), "each variable is on a page");
}

/// `make definitions` writes them anew.
#[tokio::test]
async fn the_vectors_are_what_the_program_says() {
    let world = World::without_broker().await;
    let folder = std::env::temp_dir().join(format!("overdue-vectors-{}", world.vhost));
    assert!(
        world
            .run_cli(&["vectors", folder.to_str().unwrap()])
            .await
            .status
            .success()
    );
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
        let tests = file["testGroups"]
            .as_array()
            .unwrap()
            .iter()
            .flat_map(|group| group["tests"].as_array().unwrap());
        assert_eq!(tests.count() as u64, file["numberOfTests"].as_u64().unwrap(), "{name}");
        names.insert(name);
    }
    assert_eq!(names.len(), 7, "{names:?}");
    std::fs::remove_dir_all(&folder).unwrap();
    world.close().await;
}

#[test]
fn the_page_of_the_http_api_has_every_problem_with_its_status() {
    let mut written = BTreeSet::new();
    for row in read("docs/http-api.md")
        .lines()
        .filter(|line| Regex::new(r"^\| \d{3} \|").unwrap().is_match(line))
    {
        let (status, names) = row.trim_matches('|').split_once('|').unwrap();
        written.extend(
            all("`([a-z-]+)`", names)
                .into_iter()
                .map(|name| (status.trim().to_owned(), name)),
        );
    }
    let expected = api::ProblemKind::ALL.map(|kind| {
        let (status, name) = kind.status_and_name();
        (status.as_u16().to_string(), name.to_owned())
    });
    assert_eq!(written, BTreeSet::from(expected));
}

#[tokio::test]
async fn exit_codes_and_commands_are_the_same_in_help_and_page() {
    let world = World::without_broker().await;
    let help = String::from_utf8(world.run_cli(&["--help"]).await.stdout).unwrap();
    let helped: Vec<String> = Regex::new(r"(?m)^ {1,2}(\d+) {2}")
        .unwrap()
        .captures_iter(&help)
        .map(|it| it[1].to_owned())
        .collect();
    let codes = section("docs/operations.md", "Exit codes");
    let written: Vec<String> = Regex::new(r"(?m)^\| (\d+) \|")
        .unwrap()
        .captures_iter(&codes)
        .map(|it| it[1].to_owned())
        .collect();
    assert_eq!(written, helped);
    let page = read("docs/operations.md");
    let commands = help
        .split("Commands:\n")
        .nth(1)
        .and_then(|rest| rest.split("\n\n").next())
        .unwrap();
    let commands = all(r"(?m)^  ([a-z][a-z-]*) ", commands);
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
    let invariants = text
        .split("\n## Invariants")
        .nth(1)
        .unwrap()
        .split("\n## ")
        .next()
        .unwrap();
    let test = Regex::new(r"`((?:[a-z]+/)*)([a-z_]+)::([a-z0-9_*]+)`").unwrap();
    for invariant in Regex::new(r"(?m)^\d+\. ").unwrap().split(invariants).skip(1) {
        assert!(
            test.is_match(invariant) || invariant.contains("By construction"),
            "no test proves: {invariant}"
        );
    }
    for found in test.captures_iter(invariants) {
        let (folder, file, test) = (&found[1], &found[2], &found[3]);
        let source = read(&format!("tests/promises/{folder}{file}.rs"));
        assert!(
            test == "*" || source.contains(&format!("fn {test}(")),
            "there is no test {file}::{test}"
        );
    }
}

#[test]
fn each_line_of_the_slow_list_selects_exactly_one_test() {
    let listed = std::process::Command::new(std::env::current_exe().unwrap())
        .arg("--list")
        .output()
        .unwrap();
    let listed = String::from_utf8(listed.stdout).unwrap();

    for name in read("tests/slow.txt")
        .lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
    {
        let selected: Vec<&str> = listed.lines().filter(|test| test.contains(name)).collect();
        assert_eq!(selected, [format!("{name}: test")], "correct tests/slow.txt");
    }
}

#[test]
fn the_source_files_that_the_architecture_names_exist() {
    let sources = all(r"`([a-z_-]+/src/[a-z_/]+(?:\.(?:rs|sql))?)`", &read("ARCHITECTURE.md"));
    assert!(sources.len() > 10, "{sources:?}");
    for path in sources {
        assert!(
            repository("crates").join(&path).exists(),
            "ARCHITECTURE.md names {path}"
        );
    }
}

/// The manual of package and image is a part of the repository, so links that work there also work here.
#[tokio::test]
async fn the_shipped_manual_has_every_file_that_a_page_or_the_program_names() {
    let manual = std::env::temp_dir().join(format!("overdue-manual-{}", std::process::id()));
    run_script("manual", &[manual.to_str().unwrap()]).await;
    let link = Regex::new(r"\]\(([^)#:]*)(?:#([^)]*))?\)").unwrap();
    for page in pages() {
        let text = std::fs::read_to_string(manual.join(&page)).unwrap();
        for found in link.captures_iter(&text) {
            let path = match &found[1] {
                "" => manual.join(&page),
                link => manual.join(&page).parent().unwrap().join(link),
            };
            assert!(path.exists(), "{page} links to {}", &found[1]);
            assert!(
                found.get(2).is_none_or(|anchor| has_heading(&path, anchor.as_str())),
                "{page}: {}",
                &found[0]
            );
        }
    }
    for folder in ["crates", "deploy", "examples", "scripts"] {
        for name in names_of_files(&repository(folder)) {
            let (file, anchor) = name.split_once('#').unwrap_or((&name, ""));
            let path = manual.join(file);
            assert!(
                path.exists() && (anchor.is_empty() || has_heading(&path, anchor)),
                "{folder} names {name}"
            );
        }
    }
    std::fs::remove_dir_all(manual).unwrap();
}

fn has_heading(page: &Path, anchor: &str) -> bool {
    anchors(&std::fs::read_to_string(page).unwrap())
        .iter()
        .any(|known| known == anchor)
}

#[test]
fn no_page_or_target_assumes_where_cargo_builds() {
    for file in pages()
        .into_iter()
        .chain(["Makefile".to_owned(), "scripts/bench".to_owned()])
    {
        assert_eq!(
            all("(target/(?:debug|release))", &read(&file)),
            BTreeSet::new(),
            "{file}: use `make -s program`"
        );
    }
}

#[test]
fn both_readmes_have_the_same_commands_links_and_figures() {
    let [english, chinese] = ["README.md", "README.zh-CN.md"].map(|page| {
        let text = read(page);
        let commands = Regex::new(" +#.*")
            .unwrap()
            .replace_all(&code_blocks(&text, "").concat(), "")
            .into_owned();
        (
            commands,
            all(r"\]\(([^R)][^)]*)\)", &text),
            all(r"(\d+(?:[.,]\d+)+)", &text),
        )
    });
    assert_eq!(english, chinese);
}

fn pages() -> Vec<String> {
    let docs = std::fs::read_dir(repository("docs"))
        .unwrap()
        .map(|entry| entry.unwrap().file_name());
    let docs = docs
        .map(|name| format!("docs/{}", name.to_str().unwrap()))
        .filter(|name| name.ends_with(".md"));
    let others = [
        "README.md",
        "README.zh-CN.md",
        "ARCHITECTURE.md",
        "CONTRIBUTING.md",
        "CHANGELOG.md",
        "examples/README.md",
        "examples/shop-java/README.md",
        "examples/shops/README.md",
        "rabbitmq/README.md",
        "tests/README.md",
    ];
    others.into_iter().map(str::to_owned).chain(docs).collect()
}

/// Returns the files of `docs` and `rabbitmq` that text files in this folder name, with their headings.
fn names_of_files(folder: &Path) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for (_, text) in text_files(folder) {
        // Paths such as /etc/rabbitmq/rabbitmq.conf are not files of the repository.
        for start in [r"\b(docs", r"[ `\x22(](rabbitmq"] {
            let file = r"/[A-Za-z.-]+\.(?:md|sql|json|conf|config)\b(?:#[a-z-]+)?)";
            names.extend(all(&format!("{start}{file}"), &text));
        }
    }
    names
}

/// Returns this file, or the files under this folder, with their texts. Binary files are left out.
fn text_files(path: &Path) -> Vec<(PathBuf, String)> {
    match std::fs::read_dir(path) {
        Ok(entries) => entries.flat_map(|entry| text_files(&entry.unwrap().path())).collect(),
        Err(_) => std::fs::read_to_string(path)
            .map(|text| (path.to_owned(), text))
            .into_iter()
            .collect(),
    }
}
