//! Points that passed tests leave open. They do not affect the result.

use std::collections::BTreeSet;

use connector::HookTest;
use support::finding::{Code, Finding};

use crate::compare::scope::Scope;

/// Returns the limits of the tests that have passed.
pub(super) fn limits(passed: &[HookTest], scope: &Scope) -> Vec<Finding> {
    let has_passed = |test| passed.contains(&test);
    let mut limits = Vec::new();

    if has_passed(HookTest::PaymentOfCancelled) && !has_passed(HookTest::Payment) {
        limits.push(Finding::new(
            Code::HookNotTested,
            HookTest::PaymentOfCancelled.name(),
            "proves little, because no payment was verified, and the hook may ignore all payments",
            "test the payment too",
        ));
    }
    if has_passed(HookTest::ConcurrentCloses) {
        limits.push(Finding::new(
            Code::HookLockUnverified,
            "the close's lock",
            "the two closes may not have overlapped, and on a server with one worker they cannot",
            "test with at least two workers, and check in the hook's code that it locks the order first",
        ));
    }
    if has_passed(HookTest::Payment) || has_passed(HookTest::PaymentOfCancelled) {
        limits.push(Finding::new(
            Code::HookLockUnverified,
            "the payment's lock",
            "is never tested",
            "check in the hook's code that it locks the order first",
        ));
    }
    if has_passed(HookTest::Close) || has_passed(HookTest::Payment) {
        limits.push(Finding::new(
            Code::HookNotTested,
            "the listed changes",
            "were not compared with the shop's own cancel or payment",
            "read them, and check that none is missing, such as stock or coupons",
        ));
    }

    limits.extend((!passed.is_empty()).then(|| other_effects(scope)));
    limits
}

fn other_effects(scope: &Scope) -> Finding {
    let schemas: BTreeSet<_> = scope.tables.values().map(|table| table.qualifier.as_str()).collect();

    Finding::new(
        Code::HookNotTested,
        "other effects",
        format!("only the tables in {} were read", Vec::from_iter(schemas).join(", ")),
        "check other databases, mail, caches and messages yourself",
    )
}
