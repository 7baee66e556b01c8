//! Test vectors as the generators return them.

use serde_json::{Value, json};

/// One test vector.
pub(crate) struct Test {
    comment: String,
    result: &'static str,
    /// JSON object with the input and the expected output.
    fields: Value,
}

impl Test {
    /// Creates a vector whose input must be accepted.
    pub(crate) fn valid(comment: &str, fields: Value) -> Self {
        Self {
            comment: comment.to_owned(),
            result: "valid",
            fields,
        }
    }

    /// Creates a vector whose input must be rejected.
    pub(crate) fn invalid(comment: &str, fields: Value) -> Self {
        Self {
            comment: comment.to_owned(),
            result: "invalid",
            fields,
        }
    }

    pub(crate) fn into_json(mut self, number: u32) -> Value {
        self.fields["tcId"] = json!(number);
        self.fields["comment"] = json!(self.comment);
        self.fields["result"] = json!(self.result);
        self.fields
    }
}

/// Tests of one kind.
pub(crate) struct Group {
    pub(crate) kind: &'static str,
    pub(crate) tests: Vec<Test>,
}
