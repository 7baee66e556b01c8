//! Assertions that hold for any message body. `tests/promises/fuzz_seeds.rs` includes this file too.

use broker::IdFields;
use broker::wire::{self, ORDERS_MAX};
use order::{Deadline, TimeoutKind};

/// Asserts that the decoder does not panic, and that decoded IDs survive a round trip.
pub(crate) fn check(body: &[u8]) {
    for kind in [TimeoutKind::Payment, TimeoutKind::Timer] {
        assert_round_trip(kind, body);
    }
}

fn assert_round_trip(kind: TimeoutKind, body: &[u8]) {
    let Ok(decoded) = wire::decode(kind, body, &IdFields::default()) else {
        return;
    };

    assert!(
        !decoded.ids.is_empty() || !decoded.bad_entries.is_empty(),
        "a decoded message has at least one entry"
    );
    assert!(decoded.ids.len() + decoded.bad_entries.len() <= ORDERS_MAX);

    for bad in &decoded.bad_entries {
        // An invalid entry causes the same error if it is the only one in a message.
        let isolated =
            wire::decode(kind, &wire::encode_entries(&[&bad.json]), &IdFields::default()).expect("a valid envelope");
        assert!(isolated.ids.is_empty());
        assert_eq!(isolated.bad_entries.len(), 1);
        assert_eq!(isolated.bad_entries[0].error, bad.error);
    }

    if decoded.ids.is_empty() {
        return;
    }

    let due: Deadline = "2026-11-22T08:30:00Z".parse().expect("a deadline");
    let orders: Vec<_> = decoded.ids.iter().map(|id| (id.clone(), due)).collect();
    let round_tripped = wire::decode(kind, &wire::encode(&orders), &IdFields::default()).expect("a valid message");
    assert_eq!(round_tripped.ids, decoded.ids);
}
