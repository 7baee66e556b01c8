//! Picture of the way that orders take through Overdue. The server draws it as SVG, so it needs no script.
//!
//! `card.rs` collects the content of each part, `drawing.rs` gives it a place, `flow.html` writes the SVG.

mod card;
mod drawing;
mod line_breaks;

use askama::Template;

pub(crate) use self::card::FlowFacts;
use self::drawing::Drawing;
use crate::layout::Layout;
use crate::page::problems::Problem;
use crate::text::flow;

/// `FlowPicture` has two drawings of the same cards, of which the style sheet shows the one that fits the screen.
#[derive(Template)]
#[template(path = "flow.html")]
pub(crate) struct FlowPicture {
    title: &'static str,
    drawings: [Drawing; 2],
}

impl FlowPicture {
    pub(crate) fn new(l: &Layout, problems: &[Problem], facts: &FlowFacts) -> Self {
        let cards = card::cards(l, problems, facts);
        let drawings = [drawing::wide(&cards), drawing::narrow(&cards)];
        Self {
            title: flow::texts(l.language()).title,
            drawings,
        }
    }
}

#[cfg(test)]
mod tests;
