//! Checks of the release workflow and of the published crates.

use serde_json::json;

use crate::tools::{run_checked, tool, yaml};

const WORKFLOW: &str = ".github/workflows/release.yml";

/// Lints the release workflow, and checks that it publishes nothing untested.
pub(crate) async fn workflow() -> String {
    run_checked(tool("check-jsonschema").args(["--builtin-schema", "vendor.github-workflows", WORKFLOW])).await;
    run_checked(tool("zizmor").args(["--offline", "--no-progress", "--persona", "pedantic", WORKFLOW])).await;

    let jobs = &yaml(WORKFLOW).await["jobs"];
    assert_eq!(jobs["publish"]["needs"], json!(["test", "advisories", "install"]));
    assert_eq!(jobs["library"]["needs"], "publish");

    "valid; nothing found by zizmor; publishes after tests, advisories and installation".to_owned()
}

/// The library for Rust shops can be published together with its workspace dependencies.
pub(crate) async fn library() -> String {
    let packages = ["overdue-order", "overdue-trace", "overdue-outbox"]
        .into_iter()
        .flat_map(|name| ["--package", name]);
    run_checked(
        tool("cargo")
            .args(["publish", "--dry-run", "--allow-dirty"])
            .args(packages),
    )
    .await;

    "overdue-outbox and what it needs: packed, and built from the packages".to_owned()
}
