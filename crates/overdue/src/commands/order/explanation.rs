//! The part of `overdue order show` that explains the order, with the same content as its page in the console.

use helpdesk::{Locale, OrderPayment, OrderState, Remark, StoryLine};
use order::Money;
use serde::Serialize;
use time::OffsetDateTime;

/// State of an order as text. It is the field `state` of the JSON output.
#[derive(Serialize)]
pub(super) struct Explanation {
    code: &'static str,
    summary: String,
    /// Warning that the shop could not be read.
    warning: Option<String>,
    /// Zone of the times in the texts.
    time_zone: String,
    payments: Vec<Payment>,
    next: Vec<Advice>,
    story: Vec<Event>,
    #[serde(skip)]
    refunded: Vec<Money>,
}

#[derive(Serialize)]
struct Payment {
    gateway: String,
    trade_no: String,
    transaction_id: Option<String>,
    amount_minor: Option<i64>,
    currency: Option<String>,
    refunded_minor: i64,
    code: &'static str,
    text: String,
}

#[derive(Serialize)]
struct Advice {
    problem: Option<String>,
    advice: String,
    commands: Vec<String>,
}

#[derive(Serialize)]
struct Event {
    #[serde(with = "time::serde::rfc3339")]
    at: OffsetDateTime,
    code: &'static str,
    text: String,
}

impl Explanation {
    pub(super) fn of(state: &OrderState, locale: &Locale) -> Self {
        let warning = state.caveat(locale).zip(state.stale.as_ref());

        Self {
            code: state.situation.code(),
            summary: state.headline(locale),
            warning: warning.map(|(caveat, stale)| format!("{caveat} ({})", stale.error)),
            time_zone: locale.zone_name(),
            payments: state.payments.iter().map(|paid| payment(paid, locale)).collect(),
            next: advice(state, locale),
            story: state.story.iter().map(|line| event(line, locale)).collect(),
            refunded: state.refunded(),
        }
    }

    /// Returns the lines of the text output, each with its label.
    pub(super) fn lines(self, locale: &Locale) -> Vec<(&'static str, String)> {
        let mut lines = vec![("summary", self.summary)];
        lines.extend(self.warning.map(|warning| ("warning", warning)));
        lines.extend(self.payments.into_iter().map(|payment| ("money", payment.text)));
        lines.extend(self.refunded.iter().map(|amount| ("refunded", amount.readable())));

        for step in self.next {
            lines.extend(step.problem.map(|problem| ("problem", problem)));
            lines.push(("next", step.advice));
            lines.extend(step.commands.into_iter().map(|command| ("command", command)));
        }

        for Event { at, text, .. } in self.story {
            lines.push(("history", format!("{}  {text}", locale.format(at, "%Y-%m-%d %H:%M:%S"))));
        }
        lines.push(("zone", format!("the times above are in {}", self.time_zone)));
        lines
    }
}

fn payment(payment: &OrderPayment, locale: &Locale) -> Payment {
    let amount = payment.amount.as_ref();
    let readable = amount.map_or_else(|| "an unknown amount".to_owned(), Money::readable);
    let gateway = locale.gateway(&payment.gateway);

    Payment {
        gateway: payment.gateway.clone(),
        trade_no: payment.trade_no.clone(),
        transaction_id: payment.transaction_id.clone(),
        amount_minor: amount.map(|amount| amount.minor),
        currency: amount.map(|amount| amount.currency.clone()),
        refunded_minor: payment.refunded.as_ref().map_or(0, |amount| amount.minor),
        code: payment.fate.into(),
        text: format!("{readable} at {gateway}: {}", payment.fate.label(locale.language)),
    }
}

fn advice(state: &OrderState, locale: &Locale) -> Vec<Advice> {
    if state.attention.is_empty() {
        return vec![Advice {
            problem: None,
            advice: state.step.text(locale.language).to_owned(),
            commands: Vec::from_iter(state.parked_id.map(|id| format!("overdue parked show {id}"))),
        }];
    }

    let advice = state.attention.iter().map(|item| Advice {
        problem: state.needs_summaries().then(|| item.summary(locale)),
        advice: item.advice(locale),
        commands: item.commands(),
    });
    advice.collect()
}

fn event(line: &StoryLine, locale: &Locale) -> Event {
    let mut text = line.text(locale);
    if let Some(by) = &line.by {
        text += &format!(" ({by})");
    }
    if let Some(Remark::Note(remark) | Remark::Stored(remark)) = &line.remark {
        text += &format!(": {remark}");
    }

    Event {
        at: line.at,
        code: line.event.into(),
        text,
    }
}
