//! Content of the six cards in the flow diagram, one for each stage or outcome of an order. A card has a main figure,
//! notes below it, and marks: short labels for the problems at that stage.

use std::time::Duration;

use store::monitoring::Count;
use support::format::number;

use crate::format::{count, duration_in, group_size, rate, short_number, sum};
use crate::layout::Layout;
use crate::page::lanes::ttl_by_name;
use crate::page::problems::{DUE_QUEUES, Part, Problem, Severity};
use crate::text::flow;

/// `Card` is the content of one part of the diagram.
#[derive(Debug)]
pub(super) struct Card {
    pub(super) name: &'static str,
    pub(super) href: String,
    /// `None` means that the figure is unknown; the first note gives the reason.
    pub(super) figure: Option<Figure>,
    /// Text in the place of an unknown figure.
    pub(super) unknown: &'static str,
    pub(super) notes: Vec<String>,
    pub(super) bars: Vec<Bar>,
    pub(super) marks: Vec<(Severity, String)>,
}

#[derive(Debug)]
pub(super) struct Figure {
    /// Form that fits the card, such as `12.3 M`.
    pub(super) short: String,
    /// For screen readers.
    pub(super) full: String,
}

/// `Bar` is one bar of the small chart in the card of the lanes. It counts the messages of all lanes whose TTL is in
/// one range, such as "up to 10 min".
#[derive(Debug)]
pub(super) struct Bar {
    pub(super) name: &'static str,
    pub(super) messages: u64,
    pub(super) short: String,
}

/// Inputs of the diagram that are not part of the snapshot.
pub(crate) struct FlowFacts {
    /// True if the process can query RabbitMQ.
    pub(crate) has_broker: bool,
    /// True if the orders are in the shop's service, which has its own outbox for their timeouts.
    pub(crate) has_order_service: bool,
    /// Orders closed per second since the last full minute began; `None` means that the database has not responded yet.
    pub(crate) closed_per_second: Option<f64>,
    /// Orders paid per second in the same time.
    pub(crate) paid_per_second: Option<f64>,
}

/// Returns the cards in the order in which an order passes them: outbox, lanes, the workers' memory, and then the three
/// outcomes: closed, paid and parked.
pub(super) fn cards(layout: &Layout, problems: &[Problem], facts: &FlowFacts) -> [Card; 6] {
    let builder = CardBuilder {
        layout,
        texts: flow::Texts::of(layout.language()),
        problems,
        facts,
    };

    [
        builder.outbox(),
        builder.lanes(),
        builder.memory(),
        builder.closed(),
        builder.paid(),
        builder.parked(),
    ]
}

struct CardBuilder<'a> {
    layout: &'a Layout,
    texts: flow::Texts,
    problems: &'a [Problem],
    facts: &'a FlowFacts,
}

impl CardBuilder<'_> {
    fn outbox(&self) -> Card {
        let card = self.card(Part::Outbox, self.texts.outbox(), "/console/processes");
        let Some(database) = self.layout.snapshot.database.value() else {
            return card.without_figure(self.layout.texts.outage_database());
        };

        let timeouts = database.overview.timeouts;
        let events = database.overview.events;
        let rows = sum([timeouts.count, events.count]);
        let mut card = if self.facts.has_order_service {
            card.without_figure(self.texts.in_shop())
                .with_note(self.texts.in_shop_rows(count(rows, self.layout.texts)))
        } else {
            let kinds = [timeouts.count, events.count].map(|kind| count(kind, self.layout.texts));
            card.with_figure(self.capped_figure(rows))
                .with_note(self.texts.outbox_unit().to_owned())
                .with_note(self.texts.outbox_kinds(&kinds[0], &kinds[1]))
        };

        if let Some(oldest) = timeouts.oldest.into_iter().chain(events.oldest).min() {
            let age = Duration::try_from(self.layout.now - oldest).unwrap_or_default();
            card = card.with_note(self.texts.oldest(duration_in(age, self.layout.language())));
        }

        self.note_outage(card, self.layout.snapshot.database.outage.is_some())
    }

    fn lanes(&self) -> Card {
        let texts = self.texts;
        let queues = &self.layout.snapshot.queues;
        let card = self.card(Part::Lanes, texts.lanes(), "/console/lanes");
        if !self.facts.has_broker {
            return card.without_figure(texts.no_broker());
        }
        let Some(states) = queues.value() else {
            return card.without_figure(self.layout.texts.outage_broker());
        };

        let lanes: Vec<(u64, Option<u64>)> = states
            .iter()
            .filter_map(|queue| Some((ttl_by_name(&queue.name)?, queue.messages)))
            .collect();
        if lanes.is_empty() {
            return card.without_figure(texts.no_lanes());
        }
        let Some(total) = lanes.iter().map(|(_, messages)| *messages).sum::<Option<u64>>() else {
            return card.without_figure(texts.no_count());
        };

        let mut card = card
            .with_figure(self.exact_figure(total))
            .with_note(texts.lanes_unit().to_owned());
        card.bars = self.lane_bars(&lanes);
        self.note_outage(card, queues.outage.is_some())
    }

    /// Groups lanes, given as TTL in milliseconds and message count, into one bar per range of TTLs.
    fn lane_bars(&self, lanes: &[(u64, Option<u64>)]) -> Vec<Bar> {
        const MINUTE_MS: u64 = 60_000;
        let ranges = [
            (self.texts.within_minute(), MINUTE_MS),
            (self.texts.within_10_minutes(), 10 * MINUTE_MS),
            (self.texts.within_30_minutes(), 30 * MINUTE_MS),
            (self.texts.within_hour(), 60 * MINUTE_MS),
            (self.texts.within_day(), 24 * 60 * MINUTE_MS),
            (self.texts.longer(), u64::MAX),
        ];

        let mut bars = Vec::new();
        let mut previous_max = 0;
        for (name, ttl_max) in ranges {
            let messages = lanes
                .iter()
                .filter(|(ttl, _)| (previous_max + 1..=ttl_max).contains(ttl))
                .filter_map(|(_, messages)| *messages)
                .sum();
            bars.push(Bar {
                name,
                messages,
                short: self.short(messages),
            });
            previous_max = ttl_max;
        }
        bars
    }

    fn memory(&self) -> Card {
        let card = self.card(Part::Memory, self.texts.memory(), "/console/processes");
        let Some(database) = self.layout.snapshot.database.value() else {
            return card.without_figure(self.layout.texts.outage_database());
        };

        let buffered_per_worker: Vec<i64> = database
            .processes
            .iter()
            .filter(|process| process.serves("worker"))
            .map(|process| process.heartbeat.held_orders)
            .collect();
        let mut card = if buffered_per_worker.is_empty() {
            card.without_figure(self.texts.no_worker())
        } else {
            let buffered = u64::try_from(buffered_per_worker.iter().sum::<i64>()).unwrap_or_default();
            card.with_figure(self.exact_figure(buffered))
                .with_note(self.texts.memory_unit().to_owned())
        };

        if let Some(queues) = self.layout.snapshot.queues.value() {
            let due = queues
                .iter()
                .filter(|queue| queue.name.starts_with(DUE_QUEUES))
                .map(|queue| queue.messages_ready);
            card = card.with_note(self.texts.due(self.short(due.sum())));
        }

        self.note_outage(card, self.layout.snapshot.database.outage.is_some())
    }

    fn closed(&self) -> Card {
        let card = self.card(Part::Closed, self.layout.texts.closed(), "/console/orders?show=closed");
        let Some(per_second) = self.facts.closed_per_second else {
            return card.without_figure(self.layout.texts.outage_database());
        };
        self.with_rate(card, per_second)
    }

    fn paid(&self) -> Card {
        let card = self.card(Part::Paid, self.texts.paid(), "/console/gateways");
        let (Some(database), Some(per_second)) = (self.layout.snapshot.database.value(), self.facts.paid_per_second)
        else {
            return card.without_figure(self.layout.texts.outage_database());
        };

        // Payments recorded by the shop's own SQL are not counted, so a rate of 0 would mislead if there are no others.
        if database.gateways.is_empty() && database.minutes.iter().all(|minute| minute.paid.unwrap_or(0) == 0) {
            return card.without_figure(self.texts.no_gateway());
        }

        self.with_rate(card, per_second)
    }

    fn parked(&self) -> Card {
        let card = self.card(Part::Parked, self.texts.parked(), "/console/parked");
        let Some(database) = self.layout.snapshot.database.value() else {
            return card.without_figure(self.layout.texts.outage_database());
        };

        let messages = sum(database.groups.iter().map(|group| group_size(group.messages)));
        let card = card
            .with_figure(self.capped_figure(messages))
            .with_note(self.texts.parked_unit().to_owned());
        self.note_outage(card, self.layout.snapshot.database.outage.is_some())
    }

    /// Returns a card that has no figure yet.
    fn card(&self, part: Part, name: &'static str, page: &str) -> Card {
        Card {
            name,
            href: self.layout.link(page),
            figure: None,
            unknown: self.texts.unknown(),
            notes: Vec::new(),
            bars: Vec::new(),
            marks: self.marks(part),
        }
    }

    /// Returns the problems of a part, each text once.
    fn marks(&self, part: Part) -> Vec<(Severity, String)> {
        let mut marks: Vec<(Severity, String)> = Vec::new();

        let required_role = match part {
            Part::Outbox => Some(("relay", self.texts.mark_no_relay())),
            Part::Memory => Some(("worker", self.texts.mark_no_worker())),
            _ => None,
        };
        if let Some((role, text)) = required_role
            && self.layout.has_role(role) == Some(false)
        {
            marks.push((Severity::Critical, text.to_owned()));
        }

        for problem in self.problems {
            for mark in problem.marks.iter().filter(|mark| mark.part == part) {
                if !marks.iter().any(|(_, text)| *text == mark.text) {
                    marks.push((problem.severity, mark.text.clone()));
                }
            }
        }

        marks
    }

    /// Adds a note that the figure is old, if the server that it comes from does not respond now.
    fn note_outage(&self, card: Card, has_outage: bool) -> Card {
        if has_outage {
            card.with_note(self.texts.outdated().to_owned())
        } else {
            card
        }
    }

    fn short(&self, value: u64) -> String {
        short_number(value, self.layout.language())
    }

    fn exact_figure(&self, value: u64) -> Figure {
        Figure {
            short: self.short(value),
            full: number(value),
        }
    }

    fn capped_figure(&self, value: Count) -> Figure {
        let more = if value.is_more { "+" } else { "" };
        Figure {
            short: format!("{}{more}", self.short(value.number)),
            full: count(value, self.layout.texts),
        }
    }

    fn with_rate(&self, card: Card, per_second: f64) -> Card {
        let short = rate(per_second, self.layout.language());
        let card = card
            .with_figure(Figure {
                full: short.clone(),
                short,
            })
            .with_note(self.texts.per_second().to_owned());
        self.note_outage(card, self.layout.snapshot.database.outage.is_some())
    }
}

impl Card {
    pub(super) fn severity(&self) -> Option<Severity> {
        self.marks.iter().map(|(severity, _)| *severity).max()
    }

    /// Returns the card's whole content as one string, for screen readers and the tooltip.
    pub(super) fn label(&self) -> String {
        let figure = self.figure.as_ref().map_or(self.unknown, |figure| &figure.full);
        let bars = self
            .bars
            .iter()
            .map(|bar| format!("{}: {}", bar.name, number(bar.messages)));
        let marks = self.marks.iter().map(|(_, text)| text.clone());
        let facts: Vec<String> = self.notes.iter().cloned().chain(bars).chain(marks).collect();

        format!("{}: {figure} {}", self.name, facts.join("; "))
    }

    fn with_figure(self, figure: Figure) -> Self {
        Self {
            figure: Some(figure),
            ..self
        }
    }

    /// Adds the reason why the card has no figure as a note.
    fn without_figure(self, reason: &str) -> Self {
        self.with_note(reason.to_owned())
    }

    fn with_note(mut self, note: String) -> Self {
        self.notes.push(note);
        self
    }
}
