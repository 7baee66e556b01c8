//! Random schedules in which customers, staff and an operator act on the orders of a shop file.
//!
//! A run has groups of one or two orders. In each round, every group takes a random step ([`steps`]) of which Overdue
//! is not told, and an operator may then decide about an entry as it was before that step. Once Overdue is idle, the
//! [`oracle`] compares the gateway's ledger with the shop's rows. `OVERDUE_TEST_SEED` selects the schedules, and
//! `OVERDUE_TEST_SCHEDULES` sets the number of orders.

mod group;
mod oracle;
mod run;
mod steps;

use std::collections::BTreeMap;
use std::num::NonZeroUsize;

use tests::Random;

use self::group::Group;
use self::run::{Run, ShopKind};

const ORDERS: usize = 120;
const ROUNDS: usize = 6;

#[tokio::test(flavor = "multi_thread")]
async fn a_shop_that_names_its_payments_has_no_unlisted_difference() {
    play(ShopKind::new(true, false)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shop_that_names_no_payments_has_no_unlisted_difference() {
    play(ShopKind::new(false, false)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shop_in_which_overdue_records_and_names_payments_has_no_unlisted_difference() {
    play(ShopKind::new(true, true)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shop_in_which_overdue_records_unnamed_payments_has_no_unlisted_difference() {
    play(ShopKind::new(false, true)).await;
}

async fn play(kind: ShopKind) {
    let _permit = tests::heavy_load_permit().await;
    let seed = tests::seed();
    let mut random = Random(seed);
    let orders = tests::option("OVERDUE_TEST_SCHEDULES").map_or(ORDERS, NonZeroUsize::get);

    let mut groups = Group::draw_all(&mut random, orders);
    let run = Run::start(kind, &groups).await;
    for _ in 0..ROUNDS {
        run.play_round(&mut random, &mut groups).await;
    }

    let mut faults: BTreeMap<_, Vec<&Group>> = BTreeMap::new();
    for group in &groups {
        if let Some(fault) = group.fault {
            faults.entry(fault).or_default().push(group);
        }
    }

    println!("{kind:?}, {orders} orders: {}", run.summary().await);
    for (fault, groups) in &faults {
        println!("{fault:?} in {} groups", groups.len());
        for group in groups.iter().take(3) {
            println!("  {}\n    {}", group.history.join("; "), run.records_of(group).await);
        }
    }
    assert!(faults.is_empty(), "OVERDUE_TEST_SEED={seed}: {:?}", faults.keys());
    run.finish().await;
}
