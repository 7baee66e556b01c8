//! Orders whose payment may be in the statement of another day.

use gateway_statements::Period;

use super::world::{DAY, NOON, World, time};
use crate::inputs::OrderState::{Cancelled, Paid};

const HOUR: i64 = 60;

#[tokio::test]
async fn an_evening_order_needs_its_payment_time_or_a_query() {
    let mut world = World::default();
    world.order("evening", Paid, DAY - 105, &["evening"]);
    world.order("noon", Paid, NOON, &["noon"]);

    let order = world.order("timed", Paid, DAY - 30, &["timed"]);
    order.paid_at = Some(time(DAY - 20));
    order.payable = order.payable.map(|payable| Period {
        until: time(DAY - 20),
        ..payable
    });

    for (queries_fail, [evening, other]) in [(false, ["Confirmed"; 2]), (true, ["NotVerified", "Statement"])] {
        world.queries_fail = queries_fail;
        let expected = [("evening", evening), ("noon", other), ("timed", other)];

        assert_eq!(
            world.items().await,
            expected.map(|(id, evidence)| format!("{id} PaymentMissing 100 {evidence}"))
        );
    }

    world.order("late", Paid, 0, &["late"]);
    world.pay("late", 100, 13 * HOUR);
    assert_eq!(world.items().await[1], "noon PaymentMissing 100 NotVerified");
}

#[tokio::test]
async fn only_a_consistent_offset_is_named_as_a_wrong_time_zone() {
    for (state, delays, finding) in [
        (
            Paid,
            &[-479, -478, -455][..],
            Some("3 of 3 matched payments are about 8 h older"),
        ),
        (Cancelled, &[-329, -328], Some("about 5.5 h older")),
        (
            Paid,
            &[481, 482, 490, 1],
            Some("3 of 4 matched payments follow their orders by about 8 h"),
        ),
        (Paid, &[-479, -478, 1, 2, 3], None),
        (Paid, &[-479, -478, -200, 1, 500], None),
        (Paid, &[-2, 1, 29, 35], None),
        (Paid, &[70, 200, 481], None),
        (Cancelled, &[481, 482, 483], None),
    ] {
        let mut world = World::default();
        world.queries_fail = true;
        world.order("missing", Paid, HOUR, &["missing"]);
        for (id, delay) in delays.iter().enumerate() {
            let id = id.to_string();
            world.order(&id, state, NOON - delay, &[&id]);
            world.pay(&id, 100, NOON);
        }

        let gaps = world.report(0, Some(DAY)).await.gaps;
        let reason = gaps
            .iter()
            .map(|gap| gap.reason.english())
            .find(|reason| reason.contains("`time_zone`"));
        let is_verified = world.items().await.last().unwrap().ends_with("Statement");

        assert_eq!(
            (reason.is_some(), is_verified),
            (finding.is_some(), finding.is_none()),
            "{delays:?}"
        );
        assert!(
            reason.unwrap_or_default().contains(finding.unwrap_or_default()),
            "{reason:?}"
        );
    }
}
