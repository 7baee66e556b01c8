//! Types in which the files of this folder return their test vectors to `mod.rs`.

use serde_json::Value;

/// Test: its comment, true if its input is valid, and the fields with input and output.
pub(super) type Test = (String, bool, Value);

/// Tests of one kind.
pub(super) struct Group {
    pub(super) kind: &'static str,
    pub(super) tests: Vec<Test>,
}
