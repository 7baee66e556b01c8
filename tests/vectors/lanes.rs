//! Test vectors of `docs/vectors/lanes.json`: the shard (set of queues) of an order ID, and the hop, which is the next
//! lane of a message with a given time left.

use std::time::Duration;

use order::{Hop, Lanes, Shards};
use serde_json::json;

use crate::group::{Group, Test};

pub(crate) fn groups() -> Vec<Group> {
    vec![
        Group {
            kind: "Shard",
            tests: shard_tests(),
        },
        Group {
            kind: "Hop",
            tests: hop_tests(),
        },
    ]
}

fn shard_tests() -> Vec<Test> {
    let ids = [
        "842317",
        "#1001",
        "SO/2024/001",
        "订单-1",
        "🛒",
        "SO 2024 001",
        "9f1c2b6e-9a53-4f0e-8d57-3f0a8f6f2c11",
    ];

    let mut tests = Vec::new();
    for count in [1, 2, 4, 16] {
        let shards = Shards::new(count).unwrap();

        for id in ids {
            let index = shards.iter().position(|shard| shard == shards.of(id));
            let fields = json!({ "id": id, "shards": count, "shard": index });
            tests.push(Test::valid(&format!("CRC-32 of the ID modulo {count}"), fields));
        }
    }
    tests
}

fn hop_tests() -> Vec<Test> {
    let times_ms = [
        0,
        1_000,
        9_999,
        10_001,
        11_000,
        60_000,
        1_799_999,
        1_800_000,
        3_600_000,
        86_400_000,
        3_000_000_000,
    ];

    times_ms.map(hop_test).into()
}

fn hop_test(remaining_ms: u64) -> Test {
    let lanes = Lanes::standard(&[]);

    // The lane `now` means no lane: the message goes straight to the due queue.
    let mut fields = json!({ "remaining_ms": remaining_ms, "margin_ms": 10_000, "lane": "now" });
    if let Hop::Lane { lane, wait_ms } = lanes.choose(Duration::from_millis(remaining_ms)) {
        fields["lane"] = json!(lane.to_string());
        fields["expiration_ms"] = json!(wait_ms);
    }

    Test::valid("the longest lane that the message leaves in time", fields)
}
