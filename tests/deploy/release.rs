//! What publishes a version, and what shops depend on.

use crate::tools::{succeeds, tool};

const WORKFLOW: &str = ".github/workflows/release.yml";

/// What linters say of the workflow.
pub(crate) async fn workflow() -> String {
    succeeds(tool("check-jsonschema").args(["--builtin-schema", "vendor.github-workflows", WORKFLOW])).await;
    succeeds(tool("zizmor").args(["--offline", "--no-progress", "--persona", "pedantic", WORKFLOW])).await;
    "valid; nothing found by zizmor".to_owned()
}

/// What a shop's service in Rust depends on can be published: all that it needs goes with it.
pub(crate) async fn library() -> String {
    let packages = ["overdue-order", "overdue-trace", "overdue-outbox"]
        .into_iter()
        .flat_map(|name| ["--package", name]);
    succeeds(
        tool("cargo")
            .args(["publish", "--dry-run", "--allow-dirty"])
            .args(packages),
    )
    .await;
    "overdue-outbox and what it needs: packed, and built from the packages".to_owned()
}
