//! Types in which the files of this folder return their test vectors to `mod.rs`.

use serde_json::Value;

/// One test vector: its comment, whether its input is valid, and a JSON object with its input and expected output.
pub(crate) type Test = (String, bool, Value);

/// Tests of one kind.
pub(crate) struct Group {
    pub(crate) kind: &'static str,
    pub(crate) tests: Vec<Test>,
}
