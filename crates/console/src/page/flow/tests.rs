use std::time::Duration;

use askama::Template;
use broker::QueueState;
use store::{CircuitState, CircuitTarget, Count, ParkedGroup};

use super::drawing::{self, PlacedCard};
use super::line_breaks::width_of;
use super::{FlowFacts, FlowPicture, card};
use crate::layout::Layout;
use crate::page::problems::problems;
use crate::samples::{database, layout, now, queue, queues, responding, unreachable_server, waiting};
use crate::snapshot::DatabaseState;
use crate::text::Language;

const FACTS: FlowFacts = FlowFacts {
    has_broker: true,
    has_remote_orders: false,
    closed_per_second: Some(12.0),
    paid_per_second: Some(41.26),
};

/// Returns the cards of the wide drawing, from the outbox to the parked messages.
fn drawn(l: &Layout, facts: &FlowFacts) -> Vec<PlacedCard> {
    drawing::wide(&card::cards(l, &problems(l), facts)).cards
}

fn drawn_with(change: impl FnOnce(&mut DatabaseState, &mut Vec<QueueState>)) -> Vec<PlacedCard> {
    let (mut database, mut queues) = (database(), queues());
    change(&mut database, &mut queues);
    drawn(
        &layout(Language::English, responding(database), responding(queues)),
        &FACTS,
    )
}

fn open_circuit(name: &str) -> CircuitState {
    CircuitState {
        target: CircuitTarget::Gateway,
        name: name.to_owned(),
        call: "query".to_owned(),
        open_since: Some(now()),
        failures: 5,
        answered_at: None,
        next_probe: None,
        fault: Some("timeout".to_owned()),
        fault_at: None,
        in_flight: 0,
    }
}

fn parked(messages: i64) -> ParkedGroup {
    let reason = "unknown_order".to_owned();
    ParkedGroup {
        reason,
        messages,
        first_at: now(),
        last_at: now(),
        detail: None,
        last_id: 1,
    }
}

#[test]
fn each_part_links_to_its_page_and_nothing_is_marked_while_all_is_well() {
    let cards = drawn_with(|_, _| {});
    let pages: Vec<&str> = cards.iter().map(|card| card.href.as_str()).collect();
    assert_eq!(
        pages,
        [
            "console/processes",
            "console/lanes",
            "console/processes",
            "console/orders?show=closed",
            "console/gateways",
            "console/parked"
        ]
    );
    assert!(cards.iter().all(|card| card.class == "fine" && card.signs.is_empty()));
    assert!(
        cards[0].label.starts_with("Outbox: 15 rows to be sent"),
        "{}",
        cards[0].label
    );
}

#[test]
fn each_problem_marks_its_part_by_colour_sign_and_words() {
    type Change = fn(&mut DatabaseState, &mut Vec<QueueState>);
    let problems: [(usize, &str, &str, Change); 10] = [
        (0, "bad", "backlog: over a minute old", |database, _| {
            database.overview.timeouts = waiting(9, 61)
        }),
        (0, "bad", "no relay is running", |database, _| {
            database.processes[0].heartbeat.roles = vec!["worker".to_owned()]
        }),
        (1, "bad", "due queue has no consumer", |_, queues| {
            queues[6].consumers = 0
        }),
        (2, "bad", "no worker is running", |database, _| {
            database.processes[0].heartbeat.roles = vec!["relay".to_owned()]
        }),
        (2, "bad", "no worker is running", |database, _| {
            database.processes[0].silent_for = Duration::from_secs(60)
        }),
        (2, "bad", "no sweep is running", |database, _| {
            database.overview.is_swept = false
        }),
        (3, "bad", "past the deadline: 17", |database, _| {
            database.overview.overdue = waiting(17, 90)
        }),
        (4, "bad", "wechat: circuit breaker open", |database, _| {
            database.processes[0].heartbeat.circuits = vec![open_circuit("wechat")]
        }),
        (5, "warn", "needs an operator", |database, _| {
            database.groups = vec![parked(3), parked(4)]
        }),
        (5, "bad", "queue has no consumer", |_, queues| {
            queues[7] = queue("overdue.v1.parked", Some(1), 0)
        }),
    ];
    for (part, class, words, change) in problems {
        let cards = drawn_with(change);
        assert_eq!(
            (cards[part].class, cards[part].signs.is_empty()),
            (class, false),
            "{words}"
        );
        assert!(cards[part].label.contains(words), "{words}: {}", cards[part].label);
    }
}

#[test]
fn an_unknown_figure_is_not_zero() {
    let unknown =
        |cards: &[PlacedCard]| -> Vec<bool> { cards.iter().map(|card| card.label.contains("unknown")).collect() };
    let l = layout(Language::English, unreachable_server(), unreachable_server());
    let cards = drawn(
        &l,
        &FlowFacts {
            closed_per_second: None,
            ..FACTS
        },
    );
    assert_eq!(unknown(&cards), [true; 6]);
    assert!(
        cards[1].label.contains("No response from RabbitMQ"),
        "{}",
        cards[1].label
    );
    let l = layout(Language::English, responding(database()), unreachable_server());
    let cards = drawn(
        &l,
        &FlowFacts {
            has_broker: false,
            has_remote_orders: true,
            ..FACTS
        },
    );
    assert_eq!(unknown(&cards), [true, true, false, false, false, false]);
    assert!(cards[0].label.contains("the shop's service") && cards[1].label.contains("not configured"));
    let cards = drawn_with(|database, queues| {
        queues[2].messages = None;
        database.gateways.clear();
        database.minutes = Default::default();
    });
    assert_eq!(unknown(&cards), [false, true, false, false, true, false]);
    assert!(
        cards[4].label.contains("the shop records payments"),
        "{}",
        cards[4].label
    );
    let cards = drawn_with(|database, queues| {
        queues.clear();
        // Payments through the API count without a gateway.
        database.gateways.clear();
        database.processes.clear();
    });
    assert_eq!(unknown(&cards), [false, true, true, false, false, false]);
}

#[test]
fn old_figures_are_marked_as_old() {
    let mut old = responding(database());
    old.outage = Some((now(), "timeout".to_owned()));
    let cards = drawn(&layout(Language::English, old, responding(queues())), &FACTS);
    let is_old: Vec<bool> = cards.iter().map(|card| card.label.contains("old figure")).collect();
    assert_eq!(is_old, [true, false, true, true, true, true]);
}

#[test]
fn large_numbers_and_long_names_fit_into_their_cards() {
    for language in Language::ALL {
        let (mut database, mut queues) = (database(), queues());
        database.overview.timeouts.count = Count {
            number: 10_000,
            is_more: true,
        };
        database.overview.overdue = waiting(10_000, 900);
        database.processes[0].heartbeat.held_orders = i64::MAX;
        database.processes[0].heartbeat.circuits = vec![open_circuit(&"gateway".repeat(40))];
        database.groups = vec![parked(i64::MAX)];
        for (position, queue) in queues.iter_mut().enumerate() {
            queue.messages = Some(9_999_999 << (position * 3));
        }
        let l = layout(language, responding(database), responding(queues));
        let cards = card::cards(
            &l,
            &problems(&l),
            &FlowFacts {
                closed_per_second: Some(1e9),
                paid_per_second: Some(98_765_432.1),
                ..FACTS
            },
        );
        for placed in drawing::wide(&cards)
            .cards
            .into_iter()
            .chain(drawing::narrow(&cards).cards)
        {
            for text in &placed.texts {
                let font_size = match text.class {
                    "figure" => 26,
                    "figure end" => 22,
                    "name" => 15,
                    _ => 13,
                };
                let width = width_of(&text.text) * font_size / 100;
                let right = if text.class.contains("end") {
                    text.x
                } else {
                    text.x + width
                };
                assert!(right <= placed.width && right >= width, "{:?} does not fit", text.text);
            }
        }
    }
}

#[test]
fn foreign_texts_stay_texts() {
    let mut database = database();
    database.processes[0].heartbeat.circuits = vec![open_circuit("<b>&\u{202e}")];
    let l = layout(Language::English, responding(database), responding(queues()));
    let svg = FlowPicture::new(&l, &problems(&l), &FACTS).render().unwrap();
    assert!(
        svg.contains("&#60;b&#62;&#38;") && !svg.contains("<b>") && !svg.contains('\u{202e}'),
        "{svg}"
    );
}

#[test]
fn the_chinese_picture_is_chinese() {
    let cards = drawn(
        &layout(Language::Chinese, responding(database()), responding(queues())),
        &FACTS,
    );
    for text in cards.iter().flat_map(|card| &card.texts) {
        assert!(!text.text.chars().any(|c| c.is_ascii_alphabetic()), "{}", text.text);
    }
    assert!(cards[0].label.starts_with("发件箱"));
}
