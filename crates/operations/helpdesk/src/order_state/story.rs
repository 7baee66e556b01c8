//! The business events of an order, without its messages and queries.

use order::Money;
use time::OffsetDateTime;

use super::current_order::CurrentOrder;
use super::facts::{EntryRow, LogRow, OrderFacts, money};

/// Actor of every change through the crate `shop`, whether an operator or a program has requested it.
pub const ON_REQUEST: &str = "order-service";

/// Kind of a business event.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::IntoStaticStr, strum::VariantArray)]
#[strum(serialize_all = "snake_case")]
pub enum Event {
    /// The order was created.
    Created,
    /// The customer began to pay.
    PaymentBegun,
    /// A gateway received money.
    Paid,
    /// The order was marked as paid.
    Recorded,
    /// Overdue found the payment by a query, and marked the order as paid.
    Recovered,
    /// Overdue read that the shop had marked the order as paid.
    SeenPaid,
    /// Overdue closed the order.
    Closed,
    /// The order was cancelled.
    Cancelled,
    /// Overdue read that the shop had ended the order.
    SeenEnded,
    /// Overdue read a status of the shop's own.
    SeenUnclassified,
    /// The order became pending again.
    Reopened,
    /// An operator, a program or a database user moved the deadline.
    DeadlineMoved,
    /// The deadline of a remote order changed with its row or with the settings.
    DeadlineFollowed,
    /// The end of a pause moved the deadline.
    TimeReturned,
    /// The order was made due at once.
    CloseRequested,
    /// An entry for an operator was opened.
    ReviewOpened,
    /// The payment of an entry was accepted.
    Accepted,
    /// An operator decided to refund the payment, or to retry its refund.
    RefundApproved,
    /// An entry ended without a refund by Overdue.
    Resolved,
    /// A refund was created.
    RefundStarted,
    /// The gateway completed a refund.
    Refunded,
}

/// Explanation that comes with an event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Remark {
    /// Note that an operator typed into the console.
    Note(String),
    /// English text of the stored row, which includes the note of a command or an API call.
    Stored(String),
}

/// Business event of an order.
#[derive(Debug, Clone)]
pub struct StoryLine {
    /// Time of the event.
    pub at: OffsetDateTime,
    /// Kind of the event.
    pub event: Event,
    /// Operator who caused the event. For a deadline, it may be a program or a database user.
    pub by: Option<String>,
    /// Explanation of a decision.
    pub remark: Option<Remark>,
    pub(super) gateway: String,
    pub(super) amount: Option<Money>,
}

/// Returns the events of an order, the oldest first.
pub(super) fn story(facts: &OrderFacts, order: &CurrentOrder) -> Vec<StoryLine> {
    let mut lines = Vec::from_iter(order.created_at.map(|at| StoryLine::new(at, Event::Created)));

    for trade in &facts.trades {
        let begun = order
            .start_of(trade, facts)
            .map(|at| StoryLine::new(at, Event::PaymentBegun));
        lines.extend(begun.map(|line| line.with_money(&trade.gateway, None)));
    }

    for payment in &facts.payments {
        // Gateways truncate their times to seconds, so a payment may seem older than its own start.
        let at = payment.paid_at.unwrap_or(payment.known_at).min(payment.known_at);
        let same_second = lines
            .iter()
            .map(|line| line.at)
            .filter(|other| *other - at < time::Duration::SECOND);
        let at = same_second.fold(at, Ord::max);

        let amount = money(payment.amount_minor, payment.currency.as_deref());
        lines.push(StoryLine::new(at, Event::Paid).with_money(&payment.gateway, amount));
    }

    let logged = facts.log.iter().map(|row| log_line(row, facts));
    lines.extend(logged.filter(|line| line.event != Event::Created || order.created_at.is_none()));
    lines.extend(unlogged_payment(facts));
    lines.extend(facts.entries.iter().flat_map(|entry| entry_lines(entry, facts)));

    // The sort is stable, so events of the same time keep their sequence.
    lines.sort_by_key(|line| line.at);
    lines
}

impl StoryLine {
    pub(super) fn new(at: OffsetDateTime, event: Event) -> Self {
        Self {
            at,
            event,
            by: None,
            remark: None,
            gateway: String::new(),
            amount: None,
        }
    }

    fn with_money(self, gateway: &str, amount: Option<Money>) -> Self {
        Self {
            gateway: gateway.to_owned(),
            amount,
            ..self
        }
    }
}

fn log_line(row: &LogRow, facts: &OrderFacts) -> StoryLine {
    let is_remote = facts.context.is_remote;
    let is_recovered = facts.payments.iter().any(|payment| payment.is_recovered);

    let event = match (row.from_status.as_deref(), row.to_status.as_str()) {
        (_, "paid") if is_recovered => Event::Recovered,
        (_, "paid") if is_remote && row.actor == "shop" => Event::SeenPaid,
        (_, "paid") => Event::Recorded,
        (_, "closed" | "cancelled") if is_remote && row.actor == "shop" => Event::SeenEnded,
        (_, "closed") => Event::Closed,
        (_, "cancelled") => Event::Cancelled,
        (_, "unclassified") => Event::SeenUnclassified,
        (None, _) => Event::Created,
        _ if row.actor == "resume" => Event::TimeReturned,
        _ if row.is_close_request => Event::CloseRequested,
        (Some("pending"), _) if is_remote && row.actor != ON_REQUEST => Event::DeadlineFollowed,
        (Some("pending"), _) => Event::DeadlineMoved,
        _ => Event::Reopened,
    };

    // The line of an accepted entry has the note already.
    let stored = row.stored_text.clone().filter(|_| event != Event::Recorded);
    let actor = (event == Event::DeadlineMoved && row.actor != ON_REQUEST).then(|| row.actor.clone());
    StoryLine {
        by: row.operator.clone().or(actor),
        remark: row.note.clone().map(Remark::Note).or(stored.map(Remark::Stored)),
        ..StoryLine::new(row.at, event)
    }
}

/// Returns the line for an order that the shop's own SQL has paid, or that was paid before Overdue copied it.
fn unlogged_payment(facts: &OrderFacts) -> Option<StoryLine> {
    let at = facts.stored.as_ref()?.paid_at?;
    let event = if facts.context.is_remote {
        Event::SeenPaid
    } else {
        Event::Recorded
    };

    facts
        .log
        .iter()
        .all(|row| row.to_status != "paid")
        .then(|| StoryLine::new(at, event))
}

fn entry_lines(entry: &EntryRow, facts: &OrderFacts) -> Vec<StoryLine> {
    let amount = money(entry.amount_minor, entry.currency.as_deref());
    let line = |at, event| StoryLine::new(at, event).with_money(&entry.gateway, amount.clone());

    let start = if entry.is_refund {
        Event::RefundStarted
    } else {
        Event::ReviewOpened
    };
    let mut lines = vec![line(entry.created_at, start)];

    if let (Some(at), event) = decision(entry, facts) {
        let remark = match entry.operator {
            Some(_) => entry.note.clone().map(Remark::Note),
            None => entry.stored_text.clone().map(Remark::Stored),
        };
        lines.push(StoryLine {
            by: entry.operator.clone(),
            remark,
            ..line(at, event)
        });
    }

    if entry.is_refund && entry.resolution.is_none() {
        lines.extend(entry.ended_at.map(|at| line(at, Event::Refunded)));
    }
    lines
}

/// Returns the last decision about a row. Without a time, there was none.
fn decision(entry: &EntryRow, facts: &OrderFacts) -> (Option<OffsetDateTime>, Event) {
    match entry.resolution.as_deref() {
        Some("accepted") => (entry.ended_at, Event::Accepted),
        Some("resolved") => (entry.ended_at, Event::Resolved),
        Some("returned") => {
            // The refund is stored a moment before its entry ends.
            let is_its_refund = |other: &&EntryRow| other.is_refund && other.transaction_id == entry.transaction_id;
            let refund = facts.entries.iter().find(is_its_refund);
            (refund.map(|refund| refund.created_at), Event::RefundApproved)
        }
        _ if entry.is_refund => (entry.resumed_at, Event::RefundApproved),
        _ => (entry.resumed_at, Event::Accepted),
    }
}
