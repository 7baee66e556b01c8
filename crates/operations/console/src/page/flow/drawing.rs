//! Layout of the flow diagram: positions of the cards of `card.rs` and of the arrows, in SVG units. At the usual page
//! width a unit is about a pixel. The first three cards are *stages* (outbox, lanes, memory), and the last three are
//! *outcomes* (closed, paid, parked).

use super::card::{Bar, Card};
use super::line_breaks::{lines, width_of};
use crate::page::problems::Severity;

/// `Drawing` is one arrangement of all cards.
pub(super) struct Drawing {
    /// Class by which the style sheet shows the drawing on wide or on narrow screens.
    pub(super) class: &'static str,
    pub(super) width: i32,
    pub(super) height: i32,
    /// Paths of the arrows.
    pub(super) arrows: Vec<String>,
    pub(super) cards: Vec<PlacedCard>,
}

pub(super) struct PlacedCard {
    pub(super) href: String,
    /// All facts of the card, for screen readers and as a tooltip.
    pub(super) label: String,
    pub(super) class: &'static str,
    pub(super) x: i32,
    pub(super) y: i32,
    pub(super) width: i32,
    pub(super) height: i32,
    /// Coordinates of texts, bars and signs are relative to the card's corner.
    pub(super) texts: Vec<Text>,
    pub(super) bars: Vec<PlacedBar>,
    pub(super) signs: Vec<Sign>,
}

pub(super) struct Text {
    pub(super) class: &'static str,
    pub(super) x: i32,
    /// Baseline.
    pub(super) y: i32,
    pub(super) text: String,
}

pub(super) struct PlacedBar {
    pub(super) x: i32,
    pub(super) y: i32,
    /// Width of the full track.
    pub(super) track: i32,
    pub(super) width: i32,
    pub(super) height: i32,
}

/// `Sign` is the symbol in front of a mark, so that colour alone carries no meaning.
pub(super) struct Sign {
    pub(super) class: &'static str,
    pub(super) x: i32,
    pub(super) y: i32,
}

/// Position of a card's figure.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Style {
    /// Below the name.
    Tall,
    /// On the line of the name, at the right.
    Flat,
}

/// Space around the drawing, for strokes.
const MARGIN: i32 = 2;
const PADDING: i32 = 14;
const LINE_HEIGHT: i32 = 18;
const BAR_HEIGHT: i32 = 9;
/// Width of the sign in front of a mark, with its gap.
const SIGN_WIDTH: i32 = 21;
/// Height of the top of a sign above the baseline of its mark.
const SIGN_ASCENT: i32 = 12;
/// Width of the label in front of a bar.
const BAR_LABEL_WIDTH: i32 = 90;
/// Font size of notes; `console.css` sets the same.
const NOTE_SIZE: i32 = 13;
/// Marks have the same font size, but are bold and so as wide as larger letters.
const MARK_SIZE: i32 = 15;
/// Baseline of a card's name.
const NAME_BASELINE: i32 = 28;
/// Distance from that baseline to the baseline of a figure below the name.
const FIGURE_LINE_HEIGHT: i32 = 32;
/// Extra space above the bars and above each mark.
const SECTION_GAP: i32 = 4;
/// Distances from a card to the tail and to the head of an arrow.
const TAIL_GAP: i32 = 3;
const HEAD_GAP: i32 = 4;

/// Draws the stages in a row from left to right, and the outcomes in a column at the right. Arrows are
/// SVG paths: `M` moves to a point, `H` and `V` draw a horizontal and a vertical line.
pub(super) fn wide(cards: &[Card; 6]) -> Drawing {
    const STAGE_WIDTH: i32 = 214;
    const LANES_WIDTH: i32 = 280;
    const OUTCOME_WIDTH: i32 = 262;
    const STAGE_GAP: i32 = 30;
    const OUTCOME_GAP: i32 = 12;
    // Distances from the last stage to the outcomes, and to the point where their arrows fork.
    const BRANCH_GAP: i32 = 44;
    const FORK_OFFSET: i32 = 18;

    let [outbox, lanes, memory, closed, paid, parked] = cards;
    let mut stages = [
        lay_out(outbox, STAGE_WIDTH, Style::Tall),
        lay_out(lanes, LANES_WIDTH, Style::Tall),
        lay_out(memory, STAGE_WIDTH, Style::Tall),
    ];
    let mut outcomes = [closed, paid, parked].map(|card| lay_out(card, OUTCOME_WIDTH, Style::Flat));

    // `middle` is the y of the arrows' main line. The stages and the second outcome are centred on it, so that the
    // arrow between them is straight. `above` and `below` are the heights of the outcomes on each side of it.
    let above = outcomes[0].height + OUTCOME_GAP + outcomes[1].height / 2;
    let below = outcomes[1].height - outcomes[1].height / 2 + OUTCOME_GAP + outcomes[2].height;
    let tallest = stages.iter().map(|card| card.height).max().unwrap_or(0);
    let middle = MARGIN + above.max(tallest / 2);
    let height = middle + below.max((tallest + 1) / 2) + MARGIN;

    let mut arrows = Vec::new();
    let mut x = MARGIN;
    for (position, card) in stages.iter_mut().enumerate() {
        if position > 0 {
            let tail = x + TAIL_GAP;
            let head = x + STAGE_GAP - HEAD_GAP;
            arrows.push(format!("M{tail} {middle}H{head}{ARROW_RIGHT}"));
            x += STAGE_GAP;
        }
        card.x = x;
        card.y = middle - card.height / 2;
        x += card.width;
    }

    let tail = x + TAIL_GAP;
    let fork = x + FORK_OFFSET;
    let mut y = middle - above;
    for card in &mut outcomes {
        card.x = x + BRANCH_GAP;
        card.y = y;

        let target = y + card.height / 2;
        let head = card.x - HEAD_GAP;
        arrows.push(format!("M{tail} {middle}H{fork}V{target}H{head}{ARROW_RIGHT}"));
        y += card.height + OUTCOME_GAP;
    }

    let width = x + BRANCH_GAP + outcomes[0].width + MARGIN;
    Drawing {
        class: "wide",
        width,
        height,
        arrows,
        cards: stages.into_iter().chain(outcomes).collect(),
    }
}

/// Draws the cards below each other, for phones.
pub(super) fn narrow(cards: &[Card; 6]) -> Drawing {
    const WIDTH: i32 = 360;
    const STAGE_GAP: i32 = 24;
    const OUTCOME_GAP: i32 = 14;
    const INDENT: i32 = 34;
    const BRANCH_X: i32 = 16;

    let (stages, outcomes) = cards.split_at(3);
    let mut arrows = Vec::new();
    let mut drawn = Vec::new();
    let mut y = MARGIN;

    for (position, card) in stages.iter().enumerate() {
        if position > 0 {
            let tail = y + TAIL_GAP;
            let head = y + STAGE_GAP - HEAD_GAP;
            arrows.push(format!("M{} {tail}V{head}{ARROW_DOWN}", WIDTH / 2));
            y += STAGE_GAP;
        }
        let card = PlacedCard {
            x: MARGIN,
            y,
            ..lay_out(card, WIDTH - 2 * MARGIN, Style::Flat)
        };
        y += card.height;
        drawn.push(card);
    }

    // The outcomes are indented, and their arrows branch from one vertical line at the left.
    let tail = y + TAIL_GAP;
    for card in outcomes {
        y += OUTCOME_GAP;
        let card = PlacedCard {
            x: MARGIN + INDENT,
            y,
            ..lay_out(card, WIDTH - 2 * MARGIN - INDENT, Style::Flat)
        };

        let target = y + card.height / 2;
        let head = card.x - HEAD_GAP;
        arrows.push(format!("M{BRANCH_X} {tail}V{target}H{head}{ARROW_RIGHT}"));
        y += card.height;
        drawn.push(card);
    }

    Drawing {
        class: "narrow",
        width: WIDTH,
        height: y + MARGIN,
        arrows,
        cards: drawn,
    }
}

/// Arrowheads, relative to the end of a line.
const ARROW_RIGHT: &str = "m-7-5 7 5-7 5";
const ARROW_DOWN: &str = "m-5-7 5 7 5-7";

/// Lays out the content of a card and so finds its height. Its corner stays at the origin.
fn lay_out(card: &Card, width: i32, style: Style) -> PlacedCard {
    let mut content = Content {
        width,
        y: NAME_BASELINE,
        texts: Vec::new(),
        bars: Vec::new(),
        signs: Vec::new(),
    };

    content.texts.push(Text {
        class: "name",
        x: PADDING,
        y: content.y,
        text: card.name.to_owned(),
    });
    content.figure(card, style);
    for note in &card.notes {
        content.lines("note", PADDING, note, NOTE_SIZE);
    }

    let messages_max = card.bars.iter().map(|bar| bar.messages).max().unwrap_or(0);
    if !card.bars.is_empty() {
        content.y += SECTION_GAP;
    }
    for bar in &card.bars {
        content.bar(bar, messages_max);
    }

    for (severity, mark) in &card.marks {
        content.y += SECTION_GAP;
        let (sign, text) = if *severity == Severity::Critical {
            ("bad", "mark bad")
        } else {
            ("warn", "mark warn")
        };
        content.signs.push(Sign {
            class: sign,
            x: PADDING,
            y: content.y + LINE_HEIGHT - SIGN_ASCENT,
        });
        content.lines(text, PADDING + SIGN_WIDTH, mark, MARK_SIZE);
    }

    let class = match card.severity() {
        Some(severity) => severity.class(),
        None if card.figure.is_none() => "unknown",
        None => "fine",
    };
    PlacedCard {
        href: card.href.clone(),
        label: card.label(),
        class,
        x: 0,
        y: 0,
        width,
        height: content.y + PADDING,
        texts: content.texts,
        bars: content.bars,
        signs: content.signs,
    }
}

/// `Content` collects what a card shows, from the top down.
struct Content {
    width: i32,
    /// Baseline of the last line.
    y: i32,
    texts: Vec<Text>,
    bars: Vec<PlacedBar>,
    signs: Vec<Sign>,
}

impl Content {
    fn figure(&mut self, card: &Card, style: Style) {
        let (text, class) = match (&card.figure, style) {
            (Some(figure), Style::Tall) => (figure.short.clone(), "figure"),
            (Some(figure), Style::Flat) => (figure.short.clone(), "figure end"),
            (None, Style::Tall) => (card.unknown.to_owned(), "figure missing"),
            (None, Style::Flat) => (card.unknown.to_owned(), "figure missing end"),
        };

        let (x, y) = match style {
            Style::Tall => (PADDING, self.y + FIGURE_LINE_HEIGHT),
            Style::Flat => (self.width - PADDING, self.y + 1),
        };
        self.y = y;
        self.texts.push(Text { class, x, y, text });
    }

    fn lines(&mut self, class: &'static str, x: i32, text: &str, font_size: i32) {
        for line in lines(text, font_size, self.width - x - PADDING) {
            self.y += LINE_HEIGHT;
            self.texts.push(Text {
                class,
                x,
                y: self.y,
                text: line,
            });
        }
    }

    /// Adds a line with label, bar and number. A bar of `messages_max` fills the track.
    fn bar(&mut self, bar: &Bar, messages_max: u64) {
        const NUMBER_GAP: i32 = 6;
        const VISIBLE_WIDTH_MIN: i32 = 2;

        self.y += LINE_HEIGHT;
        self.texts.push(Text {
            class: "note",
            x: PADDING,
            y: self.y,
            text: bar.name.to_owned(),
        });
        self.texts.push(Text {
            class: "count end",
            x: self.width - PADDING,
            y: self.y,
            text: bar.short.clone(),
        });

        // The track leaves room for the widest number. `width_of` returns hundredths of the font size.
        let number_width = width_of("9,999,999") * NOTE_SIZE / 100;
        let x = PADDING + BAR_LABEL_WIDTH;
        let track = self.width - x - PADDING - number_width - NUMBER_GAP;

        let fraction = bar.messages as f64 / messages_max.max(1) as f64;
        let width = if bar.messages == 0 {
            0
        } else {
            ((f64::from(track) * fraction).round() as i32).max(VISIBLE_WIDTH_MIN)
        };

        self.bars.push(PlacedBar {
            x,
            y: self.y - BAR_HEIGHT,
            track,
            width,
            height: BAR_HEIGHT,
        });
    }
}
