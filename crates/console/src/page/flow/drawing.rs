//! Layout of the picture on the first page: positions of the cards of `card.rs` and of the arrows, in SVG units. At the
//! usual width of the page a unit is about a pixel. The ends are the last three cards: closed, paid and parked.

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
    /// Texts, bars and signs have places relative to the card's corner.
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

/// Place of a card's figure.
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
/// Width of the label in front of a bar.
const BAR_LABEL_WIDTH: i32 = 90;
/// Font size of notes; `console.css` sets the same.
const NOTE_SIZE: i32 = 13;
/// Marks have the same font size, but are bold and so as wide as larger letters.
const MARK_SIZE: i32 = 15;

/// Draws outbox, lanes and memory in a row from left to right, and the three ends in a column at the right. Arrows are
/// SVG paths: `M` moves to a point, `H` and `V` draw a horizontal and a vertical line.
pub(super) fn wide(cards: &[Card; 6]) -> Drawing {
    let [outbox, lanes, memory, ends @ ..] = cards;
    let mut columns =
        [(outbox, 214), (lanes, 280), (memory, 214)].map(|(card, width)| placed(card, width, Style::Tall));
    let mut ends: Vec<PlacedCard> = ends.iter().map(|card| placed(card, 262, Style::Flat)).collect();
    let (column_gap, branch_gap, end_gap) = (30, 44, 12);
    // `middle` is the y of the arrows' main line. The first three cards and the second end are centred on it, so that
    // the arrow to this end is straight. `above` and `below` are the heights of the column of ends on each side of it.
    let above = ends[0].height + end_gap + ends[1].height / 2;
    let below = ends[1].height - ends[1].height / 2 + end_gap + ends[2].height;
    let tallest = columns.iter().map(|card| card.height).max().unwrap_or(0);
    let middle = MARGIN + above.max(tallest / 2);
    let height = middle + below.max((tallest + 1) / 2) + MARGIN;
    let (mut x, mut arrows) = (MARGIN, Vec::new());
    for (position, card) in columns.iter_mut().enumerate() {
        if position > 0 {
            arrows.push(format!("M{} {middle}H{}{ARROW_RIGHT}", x + 3, x + column_gap - 4));
            x += column_gap;
        }
        (card.x, card.y) = (x, middle - card.height / 2);
        x += card.width;
    }
    let mut y = middle - above;
    for card in &mut ends {
        (card.x, card.y) = (x + branch_gap, y);
        let target = y + card.height / 2;
        arrows.push(format!(
            "M{} {middle}H{}V{target}H{}{ARROW_RIGHT}",
            x + 3,
            x + 18,
            card.x - 4
        ));
        y += card.height + end_gap;
    }
    let width = x + branch_gap + ends[0].width + MARGIN;
    Drawing {
        class: "wide",
        width,
        height,
        arrows,
        cards: columns.into_iter().chain(ends).collect(),
    }
}

/// Draws the cards below each other, for phones.
pub(super) fn narrow(cards: &[Card; 6]) -> Drawing {
    let (width, gap, indent) = (360, 24, 34);
    let [way @ .., _, _, _] = cards;
    let (mut y, mut arrows, mut drawn) = (MARGIN, Vec::new(), Vec::new());
    for (position, card) in way.iter().enumerate() {
        if position > 0 {
            arrows.push(format!("M{} {}V{}{ARROW_DOWN}", width / 2, y + 3, y + gap - 4));
            y += gap;
        }
        let card = PlacedCard {
            x: MARGIN,
            y,
            ..placed(card, width - 2 * MARGIN, Style::Flat)
        };
        y += card.height;
        drawn.push(card);
    }
    // The ends are indented, and their arrows branch from one vertical line at the left, which begins at this y.
    let branch = y + 3;
    for card in &cards[way.len()..] {
        y += 14;
        let card = PlacedCard {
            x: MARGIN + indent,
            y,
            ..placed(card, width - 2 * MARGIN - indent, Style::Flat)
        };
        arrows.push(format!(
            "M16 {branch}V{}H{}{ARROW_RIGHT}",
            y + card.height / 2,
            card.x - 4
        ));
        y += card.height;
        drawn.push(card);
    }
    Drawing {
        class: "narrow",
        width,
        height: y + MARGIN,
        arrows,
        cards: drawn,
    }
}

/// Arrowheads, relative to the end of a line.
const ARROW_RIGHT: &str = "m-7-5 7 5-7 5";
const ARROW_DOWN: &str = "m-5-7 5 7 5-7";

/// Lays out the content of a card and so finds its height. Its corner stays at the origin.
fn placed(card: &Card, width: i32, style: Style) -> PlacedCard {
    let mut content = Content {
        width,
        y: 28,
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
    let most = card.bars.iter().map(|bar| bar.messages).max().unwrap_or(0);
    content.y += if card.bars.is_empty() { 0 } else { 4 };
    for bar in &card.bars {
        content.bar(bar, most);
    }
    for (severity, mark) in &card.marks {
        content.y += 4;
        let (sign, text) = if *severity == Severity::Critical {
            ("bad", "mark bad")
        } else {
            ("warn", "mark warn")
        };
        content.signs.push(Sign {
            class: sign,
            x: PADDING,
            y: content.y + LINE_HEIGHT - 12,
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
            Style::Tall => (PADDING, self.y + 32),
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

    /// Adds a line with label, bar and number. `most` is the largest number of the card's bars, which fills the track.
    fn bar(&mut self, bar: &Bar, most: u64) {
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
        let x = PADDING + BAR_LABEL_WIDTH;
        // The track leaves room for the widest number, `9,999,999`. `width_of` returns hundredths of the font size.
        let track = self.width - x - PADDING - width_of("9,999,999") * NOTE_SIZE / 100 - 6;
        let share = bar.messages as f64 / most.max(1) as f64;
        let width = if bar.messages == 0 {
            0
        } else {
            ((f64::from(track) * share).round() as i32).max(2)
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
