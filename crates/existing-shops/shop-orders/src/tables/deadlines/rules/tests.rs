//! All times are minutes since the row was first seen.

use store::orders::remote::ShopClock;

use super::*;

/// Minutes that a customer has to pay.
const TIMEOUT: i64 = 120;

fn at(minute: i64) -> OffsetDateTime {
    time::macros::datetime!(2026-11-01 06:00 UTC) + Duration::minutes(minute)
}

fn row(created: i64) -> OrderTimes {
    OrderTimes {
        created_at: at(created),
        repeated_at: None,
        deadline: Deadline::at(at(created + TIMEOUT)),
    }
}

/// Returns the context of a search that last queried the table at `seen_until`, and whose last orders had this lag.
fn context(seen_until: Option<i64>, lag: Option<i64>) -> SightingContext {
    let clock = lag
        .map(|lag| ShopClock::off_by(Duration::minutes(lag), None))
        .unwrap_or_default();
    SightingContext {
        seen_until: seen_until.map(at),
        clock,
        ..SightingContext::default()
    }
}

fn first_seen(times: OrderTimes, context: &SightingContext) -> Evidence {
    Evidence::of(times, None, Source::Other, context, at(0))
}

/// Returns the minute at which the order's time to pay starts.
fn start(evidence: Evidence, context: &SightingContext) -> i64 {
    (evidence.deadline(context).instant() - at(TIMEOUT)).whole_minutes()
}

#[test]
fn a_deadline_from_a_column_moves_only_if_it_has_passed_or_the_zone_may_be_wrong() {
    // The columns are: name, claimed creation time and deadline, last query without the row, and expected deadline.
    for (case, created, deadline, seen_until, expected) in [
        ("punctual", 0, 30, Some(0), 30),
        ("eight hours wrong", -480, -450, Some(0), 30),
        ("wrong by less than the time to pay", -480, 960, Some(0), 1440),
        ("wrong, and placed during an outage", -500, 940, Some(-60), 1440),
        ("wrong, and placed before the first start", -500, 940, None, 1440),
        ("cart with a new deadline", -67, 30, Some(0), 30),
        ("reopened after days with a new deadline", -6000, 30, Some(0), 30),
        ("reopened after days with its old deadline", -6000, -5970, Some(0), 30),
        ("before its creation", -480, -500, Some(0), -500),
    ] {
        let times = OrderTimes {
            deadline: Deadline::at(at(deadline)),
            ..row(created)
        };
        let context = context(seen_until, None);

        let verified = first_seen(times, &context).column_deadline(&context);
        assert_eq!(verified.instant(), at(expected), "{case}");
    }
}

#[test]
fn the_time_to_pay_starts_at_the_claim_only_if_that_is_credible() {
    // The columns are: name, claimed creation time, last query without the row, measured lag of the shop's clock, and
    // the expected start of the time to pay.
    for (case, created, seen_until, lag, expected) in [
        ("eight hours wrong", -480, Some(0), None, 0),
        (
            "wrong by less than the timeout, after a confirmation",
            -60,
            Some(0),
            Some(0),
            0,
        ),
        ("slow clock", -1, Some(0), Some(0), 0),
        ("from the future", 480, Some(0), Some(-480), 480),
        ("outage, zone confirmed", -500, Some(-600), Some(0), -500),
        ("outage, zone wrong", -500, Some(-600), Some(480), 0),
        ("outage, zone unconfirmed", -500, Some(-600), None, 0),
        ("outage, slow clock", -4, Some(-600), Some(3), 0),
        ("before the outage", -700, Some(-600), Some(0), 0),
        ("first start", -70, None, None, 0),
        ("first start, too young for a wrong zone", -9, None, None, -9),
        ("first start, older than any zone offset", -1500, None, None, -60),
        ("first start, due in any zone", -3000, None, None, -3000),
    ] {
        let context = context(seen_until, lag);
        assert_eq!(start(first_seen(row(created), &context), &context), expected, "{case}");
    }
}

#[test]
fn wrong_zones_and_outages_never_shorten_the_time_to_pay() {
    for lag in (-24 * 60..=24 * 60).step_by(15) {
        for outage in [0, 4, 20, 90, 3000] {
            let contexts = [
                context(None, None),
                context(Some(-outage), None),
                context(Some(-outage), Some(lag)),
            ];

            for (context, placed) in contexts
                .iter()
                .flat_map(|context| [0, -outage / 2, -outage].map(|at| (context, at)))
            {
                let start = start(first_seen(row(placed - lag), context), context);
                // No order closes before it is seen.
                let closed = (start + TIMEOUT).max(0);
                assert!(
                    closed >= placed.max(placed - lag) + TIMEOUT,
                    "lag {lag}, placed at {placed}: {context:?}"
                );
            }
        }
    }
}

#[test]
fn an_ambiguous_time_means_its_last_occurrence_before_the_sighting() {
    let context = context(Some(-600), Some(0));

    for (created, expected) in [(-70, -10), (-10, -10)] {
        let times = OrderTimes {
            repeated_at: Some(at(created + 60)),
            ..row(created)
        };
        assert_eq!(start(first_seen(times, &context), &context), expected);
    }
}

#[test]
fn sighting_is_kept_until_the_creation_time_changes() {
    let stored = first_seen(row(-480), &context(Some(0), None)).sighting;
    let later = context(Some(45), None);

    for (case, created, expected) in [
        ("unchanged or reopened", -480, 0),
        ("zone corrected", 0, 0),
        ("zone even more wrong", -540, 0),
        ("ID reused", -436, 45),
        ("ID reused after what looks like a zone offset", -435, 45),
    ] {
        let evidence = Evidence::of(row(created), Some(stored), Source::NewIds(None), &later, at(45));
        assert_eq!(start(evidence, &later), expected, "{case}");
    }
}

#[test]
fn the_poll_marks_a_row_as_new_that_another_query_saw_first() {
    let context = context(Some(-600), Some(0));
    let stored = first_seen(row(-60), &context).sighting;
    let polled = |previous| {
        Evidence::of(
            row(-60),
            Some(stored),
            Source::NewIds(Some(at(previous))),
            &context,
            at(2),
        )
    };

    assert_eq!(start(polled(-1), &context), 0);
    assert_eq!(start(polled(1), &context), -60);
}

#[test]
fn old_orders_do_not_count_as_backdated() {
    let restarted = SightingContext {
        old_before: Some(at(-10)),
        ..context(Some(-1), None)
    };
    let found = |created| Evidence::of(row(created), None, Source::FirstReading, &restarted, at(0));

    assert!(!found(-9000).is_backdated());
    assert!(found(-480).is_backdated());
}

#[test]
fn orders_on_hold_keep_their_claimed_deadline() {
    let switched = SightingContext {
        held_before: Some(at(-60)),
        ..context(None, None)
    };

    assert_eq!(start(first_seen(row(-480), &switched), &switched), -480);
}

#[test]
fn an_order_from_before_the_upgrade_keeps_its_deadline_unless_the_zone_is_wrong() {
    let stored = Sighting {
        created_at: at(-100),
        absent_at: None,
        seen_at: at(0),
        is_inherited: true,
    };

    for (lag, expected) in [(None, -100), (Some(60), 0)] {
        let context = context(Some(0), lag);
        let evidence = Evidence::of(row(-100), Some(stored), Source::NewIds(None), &context, at(0));
        assert_eq!(start(evidence, &context), expected);
    }
}

#[test]
fn only_a_row_whose_appearance_is_known_measures_the_clock() {
    let sample = |created, seen_until| first_seen(row(created), &context(seen_until, None)).sample();

    assert_eq!(sample(-3, Some(-4)), Some(Sample::Lag(Duration::ZERO)));
    assert_eq!(sample(-60, Some(0)), Some(Sample::Lag(Duration::HOUR)));
    assert_eq!(sample(60, Some(0)), Some(Sample::Lag(-Duration::HOUR)));
    assert_eq!(sample(-60, Some(-30)), Some(Sample::TooOld));
    assert_eq!(sample(-60, Some(-90)), None);
    assert_eq!(sample(-60, None), None);
}
