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

use serde_json::json;
use tests::{read, repository};

use self::group::Group;

/// Variable that makes the test rewrite the files first. `make definitions` sets it.
const WRITE: &str = "OVERDUE_WRITE_DEFINITIONS";

#[test]
fn committed_vectors_match_the_code() {
    for file in generate_files() {
        let path = format!("docs/vectors/{}.json", file.name);
        let generated = file.render();

        if std::env::var(WRITE).as_deref() == Ok("1") {
            std::fs::write(repository(&path), &generated).unwrap();
        }

        assert_eq!(read(&path), generated, "{path} is out of date: run `make definitions`");
    }
}

fn generate_files() -> Vec<File> {
    vec![
        File {
            name: "ids",
            notes: "Valid and invalid order IDs, as `text`, or as `base64` if they are not UTF-8.",
            groups: ids::groups(),
        },
        File {
            name: "bodies",
            notes: "Order IDs in messages to lanes. `base64` is the body of the message, `content_encoding` a \
                        property of it, `id_field` a setting.",
            groups: bodies::groups(),
        },
        File {
            name: "lanes",
            notes: "Shard of an ID, and the next lane of a message that is due after `remaining_ms`.",
            groups: lanes::groups(),
        },
        File {
            name: "events",
            notes: "Events of an order: the routing key, and the body that consumers receive.",
            groups: events::groups(),
        },
        File {
            name: "signatures",
            notes: "Signatures of requests, responses, notifications and webhooks. Invalid ones must be refused. \
                        `now` is the receiver's time in seconds since 1970.",
            groups: signatures::groups(),
        },
        File {
            name: "requests",
            notes: "Requests of the HTTP API, in the order in which they are sent to a server with ten pieces of \
                        `tea` and no orders.",
            groups: requests::groups(),
        },
        File {
            name: "decisions",
            notes: "Decision about an order, which depends on its status, the answer of its gateway and the time.",
            groups: decisions::groups(),
        },
    ]
}

/// One file of `docs/vectors`.
struct File {
    name: &'static str,
    notes: &'static str,
    groups: Vec<Group>,
}

impl File {
    /// Returns the content. Tests are numbered across all groups.
    fn render(self) -> String {
        let mut count = 0;
        let mut groups = Vec::new();

        for group in self.groups {
            let mut tests = Vec::new();
            for test in group.tests {
                count += 1;
                tests.push(test.into_json(count));
            }
            groups.push(json!({ "type": group.kind, "tests": tests }));
        }

        let file = json!({
            "schema": "vectors.schema.json",
            "notes": self.notes,
            "numberOfTests": count,
            "testGroups": groups,
        });
        serde_json::to_string_pretty(&file).unwrap() + "\n"
    }
}
