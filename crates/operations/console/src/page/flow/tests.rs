use std::time::Duration;

use askama::Template;
use broker::QueueState;
use store::monitoring::{CircuitState, CircuitTarget, Count};
use store::parked::ParkedGroup;

use super::drawing::{self, PlacedCard};
use super::line_breaks::width_of;
use super::{FlowDiagram, FlowFacts, card};
use crate::layout::Layout;
use crate::page::problems::problems;
use crate::samples::{database, layout, now, queue, queues, responding, unreachable_server, waiting};
use crate::snapshot::DatabaseState;
use crate::text::Language;

const FACTS: FlowFacts = FlowFacts {
    has_broker: true,
    has_order_service: false,
    closed_per_second: Some(12.0),
    paid_per_second: Some(41.26),
};

// Indexes of the cards in a drawing.
const OUTBOX: usize = 0;
const LANES: usize = 1;
const MEMORY: usize = 2;
const CLOSED: usize = 3;
const PAID: usize = 4;
const PARKED: usize = 5;

// Indexes into `samples::queues`.
const DUE_QUEUE: usize = 6;
const PARKED_QUEUE: usize = 7;

/// Returns the cards of the wide drawing, from the outbox to the parked messages.
fn draw(layout: &Layout, facts: &FlowFacts) -> Vec<PlacedCard> {
    drawing::wide(&card::cards(layout, &problems(layout), facts)).cards
}

fn draw_with(change: impl FnOnce(&mut DatabaseState, &mut Vec<QueueState>)) -> Vec<PlacedCard> {
    let mut database = database();
    let mut queues = queues();
    change(&mut database, &mut queues);

    draw(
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
        failing_since: None,
        answered_at: None,
        next_probe: None,
        fault: Some("timeout".to_owned()),
        fault_at: None,
        in_flight: 0,
        calls_per_second_max: None,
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

/// Returns the indexes of the cards whose label contains `text`.
fn cards_containing(cards: &[PlacedCard], text: &str) -> Vec<usize> {
    (0..cards.len())
        .filter(|&index| cards[index].label.contains(text))
        .collect()
}

#[track_caller]
fn assert_label_contains(card: &PlacedCard, text: &str) {
    assert!(card.label.contains(text), "{text}: {}", card.label);
}

#[track_caller]
fn assert_marked(card: &PlacedCard, class: &str, text: &str) {
    assert_eq!(card.class, class, "{text}");
    assert!(!card.signs.is_empty(), "{text}");
    assert_label_contains(card, text);
}

#[test]
fn healthy_cards_link_to_their_pages_and_have_no_marks() {
    let cards = draw_with(|_, _| {});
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
        cards[0].label.starts_with("Outbox: 15 to be sent"),
        "{}",
        cards[0].label
    );
}

#[test]
fn each_problem_marks_its_part_by_colour_sign_and_words() {
    let cards = draw_with(|database, _| database.overview.timeouts = waiting(9, 61));
    assert_marked(&cards[OUTBOX], "bad", "backlog: over a minute old");

    let cards = draw_with(|database, _| database.processes[0].heartbeat.roles = vec!["worker".to_owned()]);
    assert_marked(&cards[OUTBOX], "bad", "no relay is running");

    let cards = draw_with(|_, queues| queues[DUE_QUEUE].consumers = 0);
    assert_marked(&cards[LANES], "bad", "due queue has no consumer");

    let cards = draw_with(|database, _| database.processes[0].heartbeat.roles = vec!["relay".to_owned()]);
    assert_marked(&cards[MEMORY], "bad", "no worker is running");

    let cards = draw_with(|database, _| database.processes[0].silent_for = Duration::from_secs(60));
    assert_marked(&cards[MEMORY], "bad", "no worker is running");

    let cards = draw_with(|database, _| database.overview.is_swept = false);
    assert_marked(&cards[MEMORY], "bad", "no sweep is running");

    let cards = draw_with(|database, _| database.overview.overdue = waiting(17, 90));
    assert_marked(&cards[CLOSED], "bad", "past the deadline: 17");

    let cards = draw_with(|database, _| database.processes[0].heartbeat.circuits = vec![open_circuit("wechat")]);
    assert_marked(&cards[PAID], "bad", "wechat: failing, calls paused");

    let cards = draw_with(|database, _| database.groups = vec![parked(3), parked(4)]);
    assert_marked(&cards[PARKED], "warn", "needs attention");

    let cards = draw_with(|_, queues| queues[PARKED_QUEUE] = queue("overdue.v1.parked", Some(1), 0));
    assert_marked(&cards[PARKED], "bad", "queue has no consumer");
}

#[test]
fn all_figures_are_unknown_while_the_servers_are_unreachable() {
    let layout = layout(Language::English, unreachable_server(), unreachable_server());
    let facts = FlowFacts {
        closed_per_second: None,
        ..FACTS
    };

    let cards = draw(&layout, &facts);

    assert_eq!(
        cards_containing(&cards, "unknown"),
        [OUTBOX, LANES, MEMORY, CLOSED, PAID, PARKED]
    );
    assert_label_contains(&cards[LANES], "No response from RabbitMQ");
}

#[test]
fn outbox_and_lanes_are_unknown_with_an_order_service_and_no_broker() {
    let layout = layout(Language::English, responding(database()), unreachable_server());
    let facts = FlowFacts {
        has_broker: false,
        has_order_service: true,
        ..FACTS
    };

    let cards = draw(&layout, &facts);

    assert_eq!(cards_containing(&cards, "unknown"), [OUTBOX, LANES]);
    assert_label_contains(&cards[OUTBOX], "the shop's service");
    assert_label_contains(&cards[LANES], "not configured");
}

#[test]
fn uncounted_messages_and_payments_are_unknown() {
    let cards = draw_with(|database, queues| {
        queues[2].messages = None;
        database.gateways.clear();
        database.minutes = Default::default();
    });

    assert_eq!(cards_containing(&cards, "unknown"), [LANES, PAID]);
    assert_label_contains(&cards[PAID], "the shop records payments");
}

#[test]
fn lanes_and_memory_are_unknown_without_queues_and_workers() {
    let cards = draw_with(|database, queues| {
        queues.clear();
        // Payments through the API count without a gateway.
        database.gateways.clear();
        database.processes.clear();
    });

    assert_eq!(cards_containing(&cards, "unknown"), [LANES, MEMORY]);
}

#[test]
fn database_figures_are_marked_as_old_during_an_outage() {
    let mut old = responding(database());
    old.outage = Some((now(), "timeout".to_owned()));
    let cards = draw(&layout(Language::English, old, responding(queues())), &FACTS);

    assert_eq!(
        cards_containing(&cards, "old figure"),
        [OUTBOX, MEMORY, CLOSED, PAID, PARKED]
    );
}

#[test]
fn large_numbers_and_long_names_fit_into_their_cards() {
    for language in Language::ALL {
        let mut database = database();
        let mut queues = queues();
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

        let layout = layout(language, responding(database), responding(queues));
        let facts = FlowFacts {
            closed_per_second: Some(1e9),
            paid_per_second: Some(98_765_432.1),
            ..FACTS
        };
        let cards = card::cards(&layout, &problems(&layout), &facts);

        drawing::wide(&cards).cards.iter().for_each(assert_texts_fit);
        drawing::narrow(&cards).cards.iter().for_each(assert_texts_fit);
    }
}

fn assert_texts_fit(placed: &PlacedCard) {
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

#[test]
fn untrusted_names_are_escaped() {
    let mut database = database();
    database.processes[0].heartbeat.circuits = vec![open_circuit("<b>&\u{202e}")];

    let layout = layout(Language::English, responding(database), responding(queues()));
    let svg = FlowDiagram::new(&layout, &problems(&layout), &FACTS).render().unwrap();
    assert!(
        svg.contains("&#60;b&#62;&#38;") && !svg.contains("<b>") && !svg.contains('\u{202e}'),
        "{svg}"
    );
}

#[test]
fn chinese_diagram_has_no_english_labels() {
    let cards = draw(
        &layout(Language::Chinese, responding(database()), responding(queues())),
        &FACTS,
    );
    for text in cards.iter().flat_map(|card| &card.texts) {
        assert!(!text.text.chars().any(|c| c.is_ascii_alphabetic()), "{}", text.text);
    }
    assert!(cards[0].label.starts_with("发件箱"));
}
