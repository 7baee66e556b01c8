//! Diagram of how orders flow through Overdue. The server draws it as SVG, so it needs no script.
//!
//! `card.rs` collects the content of each card, `drawing.rs` positions the cards, and `flow.html` writes the SVG.

mod card;
mod drawing;
mod line_breaks;

use askama::Template;

pub(crate) use self::card::FlowFacts;
use self::drawing::Drawing;
use crate::layout::Layout;
use crate::page::problems::Problem;
use crate::text::flow;

/// `FlowDiagram` has two drawings of the same cards. The style sheet shows the one that fits the screen.
#[derive(Template)]
#[template(path = "flow.html")]
pub(crate) struct FlowDiagram {
    title: &'static str,
    drawings: [Drawing; 2],
}

impl FlowDiagram {
    pub(crate) fn new(layout: &Layout, problems: &[Problem], facts: &FlowFacts) -> Self {
        let cards = card::cards(layout, problems, facts);
        let drawings = [drawing::wide(&cards), drawing::narrow(&cards)];

        Self {
            title: flow::Texts::of(layout.language()).title(),
            drawings,
        }
    }
}

#[cfg(test)]
mod tests;
