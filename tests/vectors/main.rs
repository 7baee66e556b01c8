//! Generates the test vectors in `docs/vectors`, for publishers, services and receivers in other languages. Overdue's
//! own code computes the expected results. The format is that of Wycheproof: groups of tests, each with a number, a
//! comment and a result.

mod bodies;
mod decisions;
mod events;
mod group;
mod ids;
mod lanes;
mod requests;
mod signatures;

use serde_json::{Value, json};
use tests::{read, repository};

use self::group::{Group, Test};

/// Variable that makes the test rewrite the files first. `make definitions` sets it.
const WRITE: &str = "OVERDUE_WRITE_DEFINITIONS";

#[test]
fn committed_vectors_match_the_code() {
    for (name, generated) in generate_files() {
        let path = format!("docs/vectors/{name}.json");
        if std::env::var(WRITE).as_deref() == Ok("1") {
            std::fs::write(repository(&path), &generated).unwrap();
        }

        assert_eq!(read(&path), generated, "{path} is out of date: run `make definitions`");
    }
}

/// Returns the name and content of each file.
fn generate_files() -> Vec<(&'static str, String)> {
    let files = [
        (
            "ids",
            "Valid and invalid order IDs, as `text`, or as `base64` if they are not UTF-8.",
            ids::groups(),
        ),
        (
            "bodies",
            "Order IDs in messages to lanes. `base64` is the body of the message, `content_encoding` a property of it, \
             `id_field` a setting.",
            bodies::groups(),
        ),
        (
            "lanes",
            "Shard of an ID, and the next lane of a message that is due after `remaining_ms`.",
            lanes::groups(),
        ),
        (
            "events",
            "Events of an order: the routing key, and the body that consumers receive.",
            events::groups(),
        ),
        (
            "signatures",
            "Signatures of requests, responses, notifications and webhooks. Invalid ones must be refused. `now` is the \
             receiver's time in seconds since 1970.",
            signatures::groups(),
        ),
        (
            "requests",
            "Requests of the HTTP API, in the order in which they are sent to a server with ten pieces of `tea` and no \
             orders.",
            requests::groups(),
        ),
        (
            "decisions",
            "Decision about an order, which depends on its status, the answer of its gateway and the time.",
            decisions::groups(),
        ),
    ];
    files
        .into_iter()
        .map(|(name, notes, groups)| (name, file(notes, groups)))
        .collect()
}

fn file(notes: &str, groups: Vec<Group>) -> String {
    let mut number = 0;
    let mut numbered = |(comment, is_valid, mut fields): Test| {
        number += 1;
        fields["tcId"] = json!(number);
        fields["comment"] = json!(comment);
        fields["result"] = json!(if is_valid { "valid" } else { "invalid" });
        fields
    };
    let as_json = |Group { kind, tests }| {
        let tests: Value = tests.into_iter().map(&mut numbered).collect();
        json!({ "type": kind, "tests": tests })
    };
    let groups: Value = groups.into_iter().map(as_json).collect();
    let file =
        json!({ "schema": "vectors.schema.json", "notes": notes, "numberOfTests": number, "testGroups": groups });
    // Serializing a JSON value cannot fail.
    serde_json::to_string_pretty(&file).unwrap_or_default() + "\n"
}
