//! Links between pages, and references to pages from code, lead to an existing file and heading.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use tests::manual::anchors;
use tests::{repository, run_script};

use super::{captures, pages, text_files};

/// References in the messages, SQL, examples and configuration files of released versions. They outlive an upgrade in
/// logs, databases and `/etc`, so entries are only added. If content moves, leave a link in its old place.
const RELEASED_REFERENCES: &[&str] = &[
    "CHANGELOG.md",
    "README.md",
    "deploy/grafana/overdue.json",
    "deploy/prometheus/alerts.yml",
    "docs/alipay.md",
    "docs/api.openapi.json",
    "docs/asyncapi.json",
    "docs/books.md",
    "docs/configuration.md",
    "docs/console.md",
    "docs/containers.md",
    "docs/contract.md",
    "docs/database-roles.sql",
    "docs/deploy.md",
    "docs/existing-shop.md",
    "docs/gateway.md",
    "docs/gateway.md#credentials",
    "docs/http-api.md",
    "docs/install.md",
    "docs/mysql.md",
    "docs/mysql.md#payments",
    "docs/operations.md",
    "docs/operations.md#small-rabbitmq-plans",
    "docs/order-service.md",
    "docs/order-service.openapi.json",
    "docs/own-tables.md",
    "docs/own-tables.md#missing-columns",
    "docs/own-tables.md#other-names-of-statuses",
    "docs/own-tables.md#stock-model",
    "docs/own-tables.md#stock-triggers",
    "docs/own-tables.md#your-own-triggers",
    "docs/partitioned-tables.sql",
    "docs/payment-recipes.md",
    "docs/payment-service.openapi.json",
    "docs/payments.md",
    "docs/payments.md#credentials",
    "docs/payments.md#paid-orders-without-a-payment",
    "docs/runbook.md",
    "docs/server.md",
    "docs/server.md#rabbitmq",
    "docs/server.md#start-again",
    "docs/shop-file.md",
    "docs/shop-file.md#limits",
    "docs/shop-file.md#payments",
    "docs/shop-file.md#time-zone",
    "docs/shop-statuses.md",
    "docs/stripe.md",
    "docs/vectors",
    "docs/webhooks.md",
    "docs/wechat-pay.md",
    "examples/shops/README.md",
    "rabbitmq/README.md",
    "rabbitmq/advanced.config",
    "rabbitmq/definitions.json",
    "rabbitmq/rabbitmq.conf",
    "rabbitmq/users.json",
];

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

    // References in code, SQL, scripts and examples.
    for folder in ["crates", "deploy", "docs", "examples", "migrations", "scripts"] {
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
    for (_, text) in text_files(folder) {
        // Paths such as /etc/rabbitmq/rabbitmq.conf are not files of the repository.
        for start in [r"\b(docs", r"[ `\x22(](rabbitmq"] {
            let file = r"/[A-Za-z.-]+\.(?:md|sql|json|conf|config)\b(?:#[a-z-]+)?)";
            names.extend(captures(&format!("{start}{file}"), &text));
        }
    }
    names
}
