//! Links between pages, and references to pages from code, lead to an existing file and heading.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use data_encoding::HEXLOWER;
use ring::digest::{SHA256, digest};
use tests::manual::anchors;
use tests::{read, repository, run_script};

use super::{captures, pages, text_files};

/// Paths that users' scripts and alert rules name, so entries are only added. Other pages may move, because each
/// release ships its own manual.
const RELEASED_REFERENCES: &[&str] = &[
    "CHANGELOG.md",
    "README.md",
    "deploy/grafana/overdue.json",
    "deploy/prometheus/alerts.yml",
    "docs/api.openapi.json",
    "docs/asyncapi.json",
    "docs/database-roles.sql",
    "docs/order-service.openapi.json",
    "docs/partitioned-tables.sql",
    "docs/payment-service.openapi.json",
    "docs/runbook.md",
    "docs/vectors",
    "examples/shops/README.md",
    "rabbitmq/README.md",
    "rabbitmq/advanced.config",
    "rabbitmq/definitions.json",
    "rabbitmq/rabbitmq.conf",
    "rabbitmq/users.json",
];

/// Headings of the runbook, to which alert rules link.
const RUNBOOK_ANCHORS: &[&str] = &[
    "runbook",
    "the-payment-page-is-down",
    "a-customer-has-paid-but-the-order-is-unpaid",
    "symptoms",
    "database",
    "rabbitmq",
    "orders",
    "payments",
    "webhooks-commands-and-access",
    "alerts",
    "a-loop-has-stopped",
    "payments-that-need-an-operator",
    "parked-messages",
    "reasons",
    "repairs",
    "reopen-a-closed-order",
    "an-order-was-paid-with-another-amount",
    "an-order-keeps-two-payments",
    "move-deadlines",
    "a-stock-import-has-overwritten-reserved-quantities",
    "an-order-was-closed-by-plain-sql",
    "orders-were-inserted-without-a-timeout",
    "a-queue-with-waiting-messages-was-deleted-or-purged",
    "move-or-cancel-many-timers",
    "timers-were-restored-or-lost-their-messages",
    "a-session-holds-rows-locked",
];

/// Settings file of the Debian package. It cannot change, so its comment still names a page of an earlier manual.
const SETTINGS_FILE: &str = "deploy/systemd/overdue.env";

/// Users and `overdue setup` edit the file, so an unattended upgrade would fail at dpkg's question about it.
#[test]
fn the_settings_file_of_the_package_is_the_released_one() {
    assert_eq!(
        HEXLOWER.encode(digest(&SHA256, read(SETTINGS_FILE).as_bytes()).as_ref()),
        "35b25865d3802d31b8f7b58f5b06543a0907a92f78afb95456e19b89ce15f12a"
    );
}

#[test]
fn the_runbook_keeps_its_anchors() {
    for anchor in RUNBOOK_ANCHORS {
        assert!(has_heading(&repository("docs/runbook.md"), anchor), "{anchor}");
    }
}

#[test]
fn references_of_released_versions_resolve() {
    for reference in RELEASED_REFERENCES {
        assert!(resolves(&repository("."), reference), "a release names {reference}");
    }
}

#[test]
fn relative_links_in_all_markdown_files_resolve() {
    let listed = Command::new("git")
        .args(["ls-files", "*.md"])
        .current_dir(repository("."))
        .output()
        .unwrap();
    let listed = String::from_utf8(listed.stdout).unwrap();

    // Git lists nothing in a copy of the sources without a repository. The manual's pages are checked there too.
    let files: BTreeSet<String> = listed.lines().map(str::to_owned).chain(pages()).collect();
    for file in files {
        let broken = broken_links(&repository(&file));
        assert!(broken.is_empty(), "{file} links to {broken:?}");
    }
}

/// The manual in the package and the image is a subset of the repository, so this checks the links in both.
#[tokio::test]
async fn every_link_into_the_shipped_manual_resolves() {
    let manual = std::env::temp_dir().join(format!("overdue-manual-{}", std::process::id()));
    run_script("manual", &[manual.to_str().unwrap()]).await;

    for page in pages() {
        let broken = broken_links(&manual.join(&page));
        assert!(broken.is_empty(), "{page} links to {broken:?}");
    }

    // References in messages, help, SQL, scripts and examples. Released migrations never change, so theirs may be old.
    let folders = [
        "bench/src",
        "crates",
        "deploy",
        "docs",
        "examples",
        "migrations/functions",
        "rabbitmq",
        "scripts",
    ];
    for folder in folders {
        for name in referenced_docs(&repository(folder)) {
            assert!(resolves(&manual, &name), "{folder} names {name}");
        }
    }

    std::fs::remove_dir_all(manual).unwrap();
}

/// Returns the targets of the page's relative links, `](path#anchor)`, that do not exist.
fn broken_links(page: &Path) -> BTreeSet<String> {
    let text = std::fs::read_to_string(page).unwrap();

    let mut targets = captures(r"\]\(([^):]+)\)", &text);
    targets.retain(|target| match target.strip_prefix('#') {
        Some(anchor) => !has_heading(page, anchor),
        None => !resolves(page.parent().unwrap(), target),
    });
    targets
}

/// Returns whether `path` or `path#anchor` exists, relative to the folder.
fn resolves(folder: &Path, target: &str) -> bool {
    match target.split_once('#') {
        Some((file, anchor)) => has_heading(&folder.join(file), anchor),
        None => folder.join(target).exists(),
    }
}

fn has_heading(page: &Path, anchor: &str) -> bool {
    std::fs::read_to_string(page).is_ok_and(|text| anchors(&text).iter().any(|known| known == anchor))
}

/// Returns the paths in `docs` and `rabbitmq` that the text files in this folder mention, with their anchors.
fn referenced_docs(folder: &Path) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for (path, text) in text_files(folder) {
        if path.ends_with(SETTINGS_FILE) {
            continue;
        }

        // Paths such as /etc/rabbitmq/rabbitmq.conf are not files of the repository.
        for start in [r"\b(docs", r"[ `\x22(](rabbitmq"] {
            let file = r"/[A-Za-z./-]+\.(?:md|sql|json|conf|config)\b(?:#[a-z0-9-]+)?)";
            names.extend(captures(&format!("{start}{file}"), &text));
        }
    }
    names
}
