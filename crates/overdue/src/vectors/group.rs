//! Types in which the files of this folder return their test vectors to `mod.rs`.

use serde_json::Value;

/// One test vector: its comment, whether its input is valid, and a JSON object with its input and expected output.
pub(super) type Test = (String, bool, Value);

/// Tests of one kind.
pub(super) struct Group {
    pub(super) kind: &'static str,
    pub(super) tests: Vec<Test>,
}
