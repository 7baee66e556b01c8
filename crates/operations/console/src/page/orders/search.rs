//! Results of the search. A single certain hit redirects to its order, unless only an internal ID matches. Without any
//! hit, the page lists the orders whose ID starts with the text.

use anyhow::Result;
use askama::Template;
use axum::response::{IntoResponse as _, Redirect, Response};
use helpdesk::{
    BadSearchText, Locale, MatchedField, OrphanPayment, OrphanState, SearchHit, SearchResult, SearchText, ShopAccess,
    describe_orphan,
};
use order::{Deadline, Money};
use shop::OrderLine;
use store::orders::order_list::ListedOrder;

use super::line_notes::{LineNotes, apply_pauses};
use crate::console::Console;
use crate::format::{encode, order_path};
use crate::layout::{Layout, render};
use crate::page::ROWS;
use crate::text::search::Texts;

#[derive(Template)]
#[template(path = "search.html")]
struct SearchPage {
    layout: Layout,
    locale: Locale,
    texts: Texts,
    /// Reason why the text was not searched.
    rejection: Option<&'static str>,
    /// Sentence for a search without an exact match.
    absence: Option<String>,
    /// True if the only match is by an ID, which the shop's customers do not see.
    is_only_id: bool,
    error: Option<anyhow::Error>,
    result: SearchResult,
    lines: Vec<ListedOrder>,
    notes: LineNotes,
}

pub(super) async fn page(console: &Console, layout: Layout, text: Result<SearchText, BadSearchText>) -> Response {
    let mut page = SearchPage::new(layout);
    match text {
        Ok(text) => page.error = page.search(console, &text).await.err(),
        Err(problem) => page.rejection = Some(problem.sentence(page.locale.language)),
    }

    if let Some(hit) = page.result.certain_hit().filter(|_| !page.is_only_id) {
        return Redirect::to(&page.layout.request.link(&order_path(&hit.order.id))).into_response();
    }

    if page.result.is_shop_available() {
        let ids: Vec<&str> = page.lines.iter().map(|order| order.id.as_str()).collect();
        page.notes.numbers = console.context.helpdesk.numbers(&ids).await;
    }
    render(&page)
}

impl SearchPage {
    fn new(layout: Layout) -> Self {
        let texts = Texts::of(layout.language());

        Self {
            locale: layout.locale(),
            layout: layout.with_title(texts.title().to_owned()).without_refresh(),
            texts,
            rejection: None,
            absence: None,
            is_only_id: false,
            error: None,
            result: SearchResult::default(),
            lines: Vec::new(),
            notes: LineNotes::default(),
        }
    }

    async fn search(&mut self, console: &Console, text: &SearchText) -> Result<()> {
        let language = self.locale.language;
        self.result = console.context.helpdesk.search(text).await?;

        let has_numbers =
            matches!(&console.context.helpdesk.shop, ShopAccess::Tables(shop) if shop.profile().has_numbers);
        if let [SearchHit { fields, .. }] = &self.result.hits[..] {
            self.is_only_id =
                has_numbers && fields.contains(&MatchedField::Id) && !fields.contains(&MatchedField::Number);
        }

        for hit in &self.result.hits {
            self.lines.push(hit.order.clone());
            self.notes.matches.insert(hit.order.id.clone(), hit.matched(language));
        }

        if self.result.is_empty() {
            self.absence = Some(self.result.absence(text, language));
            self.lines = starting_with(console, text.as_str()).await?;
        }

        self.notes.paused = apply_pauses(&console.context.client, &mut self.lines).await?;
        Ok(())
    }

    fn describe(&self, payment: &OrphanPayment) -> String {
        self.layout.plain(describe_orphan(payment, &self.locale))
    }

    fn attention_link(&self) -> Option<String> {
        let mut payments = self.result.orphans.iter();
        let open = payments.find(|payment| payment.state == OrphanState::NeedsOperator)?;
        Some(
            self.layout
                .link(&format!("/console/attention?number={}", encode(&open.reference))),
        )
    }
}

async fn starting_with(console: &Console, prefix: &str) -> Result<Vec<ListedOrder>> {
    let mut connection = console.context.pool.get().await?;
    let mut lines = shop::orders_like(&mut connection, prefix, ROWS).await?;

    let statuses = lines
        .iter_mut()
        .map(|line| (line.id.as_str(), &mut line.status))
        .collect();
    console.mark_unclassified(statuses).await?;

    Ok(lines.into_iter().map(listed_order).collect())
}

fn listed_order(line: OrderLine) -> ListedOrder {
    let has_deadline = !Deadline::at(line.payment_deadline).is_never();

    ListedOrder {
        id: line.id,
        status: Some(line.status),
        deadline: has_deadline.then_some(line.payment_deadline),
        amount: Some(Money {
            minor: line.amount_minor,
            currency: line.currency,
        })
        .filter(Money::is_known),
    }
}
