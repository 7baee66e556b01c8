//! Checks of the release workflow and of the published crates.

use crate::tools::{run_checked, tool};

const WORKFLOW: &str = ".github/workflows/release.yml";

/// Lints the release workflow.
pub(crate) async fn workflow() -> String {
    run_checked(tool("check-jsonschema").args(["--builtin-schema", "vendor.github-workflows", WORKFLOW])).await;
    run_checked(tool("zizmor").args(["--offline", "--no-progress", "--persona", "pedantic", WORKFLOW])).await;

    "valid; nothing found by zizmor".to_owned()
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
