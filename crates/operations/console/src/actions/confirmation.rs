//! Page on which an operator confirms an action that cannot be undone. It changes nothing, but its form is posted,
//! which keeps the note out of URLs and access logs.

use anyhow::{Context, Result, ensure};
use askama::Template;
use axum::response::Response;
use helpdesk::{Action, ActionError, AttentionAction, AttentionItem, SearchText};
use order::{Money, OrderId, minor_digits};
use support::format::number;

use super::action_request::ActionRequest;
use super::decision::{current_offer, required_note};
use super::errors::{failed, invalid_form};
use super::subject::result_page;
use super::unknown_payments::{find_order, totals_of_day};
use crate::format::money;
use crate::layout::{Layout, render};

#[derive(Template)]
#[template(path = "confirm.html")]
struct ConfirmPage<'a> {
    layout: Layout,
    request: &'a ActionRequest,
    details: Details,
    back: &'a str,
}

/// Parts of the page that depend on the action.
#[derive(Default)]
struct Details {
    /// Present state of the subject.
    summary: String,
    /// Labels and values that the operator reads.
    facts: Vec<(&'static str, String)>,
    /// Effect of the action.
    consequence: String,
    /// Names and values of hidden fields.
    fields: Vec<(&'static str, String)>,
}

/// Asks for confirmation, or explains why the action is not possible.
pub(crate) async fn confirm(request: ActionRequest) -> Response {
    let back = &result_page(request.action, &request.form);

    // This page cannot be opened with GET, so the frame's links lead to the page with the form.
    let layout = Layout::new(&request.console, request.page.clone().with_page(back)).await;
    let title = request.action.label(layout.language()).to_owned();
    let layout = layout.with_title(title).without_refresh();

    let details = match request.action {
        Action::OrderClose => closing(&request, &layout).await,
        Action::TimerFire | Action::TimerCancel => Ok(timer(&request, &layout)),
        _ => problem(&request, &layout).await,
    };
    match details {
        Ok(details) => render(&ConfirmPage {
            layout,
            request: &request,
            details,
            back,
        }),
        Err(error) => failed(&request.console, request.page, &error, back).await,
    }
}

async fn closing(request: &ActionRequest, layout: &Layout) -> Result<Details> {
    let context = &request.console.context;
    let id = OrderId::new(request.field("order")).map_err(invalid_form)?;
    let state = context.helpdesk.order_state(&id).await?;
    ensure!(state.controls.can_close, ActionError::EntryChanged);

    let mut facts = vec![(layout.texts.order(), context.helpdesk.label(id.as_str()).await)];
    let amount = state.order.amount.as_ref();
    facts.extend(amount.map(|amount| (layout.texts.amount(), amount.in_main_unit(number))));

    let mut effects = vec![layout.attention_texts().close_effect().to_owned()];
    let joint = context.deadlines.close_warning(&id).await?;
    effects.extend(joint.map(|warning| warning.text(&layout.locale)));

    Ok(Details {
        summary: state.headline(&layout.locale),
        facts,
        consequence: layout.language().join_sentences(&effects),
        fields: vec![("order", id.to_string())],
    })
}

fn timer(request: &ActionRequest, layout: &Layout) -> Details {
    let texts = layout.attention_texts();
    let id = request.field("timer");

    Details {
        summary: texts.timer(id),
        consequence: texts.timer_effect(request.action),
        fields: vec![("timer", id.to_owned())],
        ..Details::default()
    }
}

async fn problem(request: &ActionRequest, layout: &Layout) -> Result<Details> {
    required_note(request)?;
    let (item, offer) = current_offer(request).await?;

    let mut details = match offer {
        AttentionAction::Assign => assignment(request, layout, &item).await?,
        AttentionAction::Dismiss => dismissal(request, layout, &item).await?,
        _ => decision(request, layout, &item, offer)?,
    };
    details.summary = item.summary(&layout.locale);
    details.consequence = item.consequence(offer, &layout.locale);
    details.fields.extend(layout.attention_fields(&item));
    Ok(details)
}

async fn assignment(request: &ActionRequest, layout: &Layout, item: &AttentionItem) -> Result<Details> {
    let helpdesk = &request.console.context.helpdesk;
    let text = SearchText::parse(request.field("order"))
        .ok()
        .context(ActionError::OrderRequired)?;
    let found = helpdesk.search(&text).await?;

    let id = &found.target(&text).context(ActionError::OrderRequired)?.order.id;
    let order = find_order(request, id).await?;

    let mut facts = payment_facts(layout, item, item.amount());
    facts.push((layout.texts.order(), helpdesk.label(&order.id).await));
    facts.push((
        layout.attention_texts().order_amount(),
        order.amount.in_main_unit(number),
    ));
    for other in found.hits.iter().filter(|hit| hit.order.id != order.id) {
        facts.push((
            layout.attention_texts().other_match(),
            helpdesk.label(&other.order.id).await,
        ));
    }

    let fields = vec![("order", order.id)];
    Ok(Details {
        facts,
        fields,
        ..Details::default()
    })
}

async fn dismissal(request: &ActionRequest, layout: &Layout, item: &AttentionItem) -> Result<Details> {
    let day = item.unknown_payment().context(ActionError::InvalidForm)?.day;
    let totals = totals_of_day(request, day).await?;
    let count: i64 = totals.iter().map(|total| total.count).sum();

    let texts = layout.attention_texts();
    let mut facts = vec![(texts.day(), day.to_string()), (texts.payment_count(), number(count))];
    for total in &totals {
        let sum = money(total.amount_minor, &total.currency);
        facts.push((
            layout.texts.amount(),
            format!("{sum} · {}", layout.locale().gateway(&total.gateway)),
        ));
    }

    let fields = vec![("count", count.to_string())];
    Ok(Details {
        facts,
        fields,
        ..Details::default()
    })
}

fn decision(request: &ActionRequest, layout: &Layout, item: &AttentionItem, offer: AttentionAction) -> Result<Details> {
    let mut details = Details::default();
    let mut amount = item.amount();

    if let Some(rest) = item.rest().filter(|_| offer == AttentionAction::Accept) {
        let minor = parse_minor(request.form.get("rest"), &rest.currency)
            .filter(|minor| (1..=rest.minor).contains(minor))
            .context(ActionError::InvalidAmount)?;

        details.fields.push(("rest_minor", minor.to_string()));
        amount = Some(Money { minor, ..rest });
    }

    details
        .facts
        .extend(item.order_label().map(|label| (layout.texts.order(), label.to_owned())));
    details.facts.extend(payment_facts(layout, item, amount));
    Ok(details)
}

fn payment_facts(layout: &Layout, item: &AttentionItem, amount: Option<Money>) -> Vec<(&'static str, String)> {
    let texts = layout.texts;
    let mut facts = vec![(texts.amount(), layout.amount(amount))];
    facts.extend(
        item.trade()
            .map(|(gateway, _)| (texts.gateway(), layout.locale().gateway(gateway).to_owned())),
    );
    facts.extend(item.transaction_id().map(|id| (texts.transaction(), id.to_owned())));
    facts
}

/// Converts an amount in the main unit, such as `14.99`. A comma is rejected, because its meaning varies by country.
fn parse_minor(text: &str, currency: &str) -> Option<i64> {
    let digits = minor_digits(currency) as usize;
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));

    let minor = format!("{whole}{fraction:0<digits$}");
    let is_valid = !whole.is_empty() && fraction.len() <= digits && minor.bytes().all(|byte| byte.is_ascii_digit());
    minor.parse().ok().filter(|_| is_valid)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn amounts_are_entered_in_the_main_unit() {
        for (text, currency, minor) in [
            ("14.9", "CNY", 1490),
            ("15", "CNY", 1500),
            ("15", "JPY", 15),
            ("0.005", "KWD", 5),
        ] {
            assert_eq!(parse_minor(text, currency), Some(minor), "{text} {currency}");
        }
        for text in [
            "",
            ".",
            "1.999",
            "1,50",
            "-1",
            "+1",
            "1e2",
            "1.2.",
            "99999999999999999999",
        ] {
            assert_eq!(parse_minor(text, "CNY"), None, "{text}");
        }
    }
}
