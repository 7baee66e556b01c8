//! Tests of the charts' values and geometry.

use std::time::Duration;

use store::monitoring::{AmountTotals, Count, Lateness, Totals};

use super::axis::{Axis, Unit};
use super::{Charts, Period};
use crate::samples::{database, layout, now, queues, responding};
use crate::text::Language;

/// Returns totals with closes that were at most 25 ms late. `now()` is 06:00:30.
fn totals(minutes_ago: u64, closed: u64) -> Totals {
    Totals {
        at: now() - Duration::from_secs(30 + 60 * minutes_ago),
        lateness: Lateness {
            counts: vec![0, closed],
            max: Duration::from_millis(30),
        },
        paid: Some(3),
        recovered: AmountTotals::default(),
        parked_messages: Some(Count {
            number: 100_000,
            is_more: true,
        }),
        outbox_rows: None,
    }
}

#[test]
fn line_falls_to_zero_without_closes_and_breaks_without_data() {
    let layout = layout(Language::English, responding(database()), responding(queues()));
    let totals = [
        totals(60, 30),
        totals(59, 20),
        totals(58, 0),
        totals(30, 10),
        totals(0, 5),
    ];

    let charts = Charts::new(&layout, Period::Hour, &totals, now());
    let [orders, delay, parked, outbox] = charts.charts.as_slice() else {
        panic!("four charts")
    };

    assert_eq!(
        orders.value_ticks,
        [(120.0, "0"), (60.0, "20"), (0.0, "40")].map(|(y, text)| (y, text.to_owned()))
    );

    let closed = &orders.lines[0];
    // 30, 20 and 0 closes form the path; the isolated minute and the current one are dots.
    assert_eq!(closed.path, "M0.5 30L1.5 60L2.5 120");
    assert_eq!(closed.dots, [(50.0, 90.0)]);
    assert_eq!(closed.current, Some((99.18, 105.0)));
    assert_eq!(orders.gaps, [(3, 27), (31, 29)]);

    assert_eq!(
        orders.summary,
        "Orders per minute. Closed: at most 30, at 05:00. Paid: at most 3, at 06:00"
    );
    let times: Vec<&str> = orders.time_ticks.iter().map(|(_, text)| text.as_str()).collect();
    assert_eq!(times, ["05:00", "05:15", "05:30", "05:45", "06:00"]);

    assert_eq!(
        delay.lines[1].path.matches(['M', 'L']).count(),
        2,
        "a minute without closes has no delay"
    );
    assert_eq!(delay.tooltips[0], (0, "05:00\np50: 25 ms\np99: 25 ms".to_owned()));
    assert!(!parked.lines[0].path.is_empty());
    assert!(outbox.lines[0].path.is_empty());

    assert_eq!(
        charts.cells(&charts.points[0]),
        ["30", "3", "25 ms", "25 ms", "30 ms", "100,000 or more", "–"]
    );
    assert_eq!(charts.cells(&charts.points[2])[..3], ["0", "3", "–"]);
}

#[test]
fn longer_intervals_show_orders_per_minute() {
    let layout = layout(Language::English, responding(database()), responding(queues()));
    let totals = [totals(10, 25), totals(0, 90)];
    let later = now() + Duration::from_secs(150);

    let charts = Charts::new(&layout, Period::Day, &totals, later);

    let closed: Vec<Option<f64>> = charts.points.iter().map(|point| point.closed).collect();
    assert_eq!(closed.len(), 145);
    // 25 closes in a full ten minutes, then 90 in the first three minutes of the current interval.
    assert_eq!(closed[142..], [None, Some(2.5), Some(30.0)]);
}

#[test]
fn every_period_is_drawn_in_both_languages_with_and_without_data() {
    for language in Language::ALL {
        for period in Period::ALL {
            let layout = layout(language, responding(database()), responding(queues()));
            for totals in [vec![], vec![totals(0, u64::MAX)]] {
                let charts = Charts::new(&layout, period, &totals, now());

                let html = charts.to_string();
                assert!(!html.contains("NaN") && !html.contains("inf\""), "{html}");
                assert_eq!(html.matches("<tr>").count(), charts.points.len() + 1);
                assert!((4..=5).contains(&charts.charts[0].time_ticks.len()), "{period:?}");
            }
        }
    }
}

#[test]
fn the_time_axis_has_round_times_of_the_readers_zone() {
    let mut layout = layout(Language::English, responding(database()), responding(queues()));
    layout.locale = layout.locale().in_zone("Asia/Kathmandu");

    for (period, expected) in [
        (Period::Hour, "10:45 11:00 11:15 11:30 11:45"),
        (Period::Day, "12:00 18:00 00:00 06:00"),
        (Period::Month, "11-05 11-12 11-19 11-26"),
    ] {
        let charts = Charts::new(&layout, period, &[totals(0, 5)], now());
        let orders = &charts.charts[0];

        let times: Vec<&str> = orders.time_ticks.iter().map(|(_, text)| text.as_str()).collect();
        assert_eq!(times.join(" "), expected);
        assert!(orders.summary.ends_with("11:45"), "{}", orders.summary);
    }
}

#[test]
fn an_axis_has_round_labels_and_room_for_every_value() {
    let cases: [(Unit, &[f64], &str); 9] = [
        (Unit::Number, &[], "0, 1, 2"),
        (Unit::Number, &[1.0], "0, 1, 2"),
        (Unit::Number, &[0.3], "0, 0.2, 0.4"),
        (Unit::Number, &[7.0, 100_000.0], "0, 100,000, 200,000"),
        (Unit::Seconds, &[], "1 ms, 10 ms, 100 ms"),
        (Unit::Seconds, &[0.0, 0.025], "1 ms, 10 ms, 100 ms"),
        (Unit::Seconds, &[0.025, 300.0], "10 ms, 100 ms, 1 s, 10 s, 60 s, 10 min"),
        (Unit::Seconds, &[0.01, 7_000.0], "1 ms, 100 ms, 10 s, 2 h"),
        (Unit::Seconds, &[2e9], "2 d, 30 d, 365 d"),
    ];
    for (unit, values, expected) in cases {
        let axis = Axis::new(unit, values.iter().copied());
        let labels: Vec<String> = axis
            .ticks
            .iter()
            .map(|tick| unit.format(*tick, Language::English))
            .collect();
        assert_eq!(labels.join(", "), expected, "{values:?}");

        assert!(
            values.iter().all(|value| (0.0..=1.0).contains(&axis.fraction(*value))),
            "{values:?}"
        );
    }
}
