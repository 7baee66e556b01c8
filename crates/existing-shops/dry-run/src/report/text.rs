//! The report of `overdue watch` as text: one section per question, followed by the blockers for the switch.
//! The switch (`overdue go-live`) ends the dry run, so that Overdue closes orders in place of the shop's own job.

use std::time::Duration;

use order::Deadline;
use support::finding::Evidence;
use support::format::{duration, number};
use support::plural::{counted, plural};
use terminal::evidence_text;
use terminal::output::{escape, plain_table};
use time::OffsetDateTime;

use crate::comparison::{Comparison, Delays, MissedByShop, OrderGroup, WatchedOrder};
use crate::{PendingOrders, Report, StockSample};

/// Returns the lines of a report.
pub fn lines(report: &Report) -> Vec<String> {
    let Report {
        period,
        since,
        comparison,
        ..
    } = report;

    let mut lines = vec![match period.ended_at {
        None => format!("The dry run began at {}.", time(period.begun_at)),
        Some(ended_at) => format!(
            "The dry run lasted from {} to {}.",
            time(period.begun_at),
            time(ended_at)
        ),
    }];
    if let Some(since) = since {
        lines.push(format!("Orders from before {} are left out.", time(*since)));
    }
    if period.number > 1 {
        lines.push(format!(
            "`overdue watch --number {}` reports the dry run before this one.",
            period.number - 1
        ));
    }

    lines.push(section("Does it find all orders?", &coverage(report)));
    lines.push(section("What would it close, and when?", &closes(comparison)));
    lines.push(section("Where do the two differ?", &differences(comparison)));
    lines.push(section(
        "Did your shop miss payments?",
        &missed_payments(&comparison.missed_by_shop),
    ));
    if let Some(sample) = &report.stock {
        lines.push(section("Would the stock be right?", &[stock(sample)]));
    }

    if period.ended_at.is_some() {
        let answer = format!(
            "{} closed immediately; {} waited for your decision",
            orders(period.closed_at_once.unwrap_or_default()),
            counted(number(period.held.unwrap_or_default()), "older one")
        );
        lines.push(section("What happened at the switch?", &[answer]));
    } else {
        lines.push(section("What would stop it?", &blockers(report)));
        lines.extend(decision(report));
    }

    lines
}

/// Returns the end of a report: the consequences of going live, and the evidence.
pub fn decision(report: &Report) -> Vec<String> {
    let mut lines = vec![
        section("What would happen at a switch now?", &switch_effects(report)),
        section("Which payments would it refund?", &refunds(&report.comparison)),
    ];

    lines.extend(evidence_text::lines(&Evidence {
        verified: report.verified.clone(),
        not_verified: report.not_verified.clone(),
        failed: Vec::new(),
    }));

    let heading = match (report.blockers.is_empty(), report.missing_payments.is_empty()) {
        (true, true) => "nothing blocks going live",
        (true, false) => "going live needs a confirmation, because paid orders have no payment at their gateway",
        (false, _) => "Failed; these findings block going live:",
    };
    lines.push(format!("\n{heading}"));
    lines.extend(evidence_text::items(&report.blockers));

    lines
}

fn section(question: &str, answers: &[String]) -> String {
    let lines: Vec<_> = answers
        .iter()
        .flat_map(|answer| answer.lines())
        .map(str::trim_end)
        .collect();

    format!("\n{question}\n  {}", lines.join("\n  "))
}

/// Returns the answers to "Does it find all orders?": Overdue's count of pending orders beside the shop's own.
fn coverage(report: &Report) -> Vec<String> {
    let Report { comparison, period, .. } = report;
    let mut answers = Vec::new();

    match &report.pending {
        Some(pending) => {
            let in_shop = match pending.in_shop {
                Some(count) => format!("{} in the table", number(count)),
                None => "but your service cannot list all".to_owned(),
            };
            answers.push(format!(
                "{} seen, {in_shop}",
                counted(number(pending.seen), "pending order")
            ));
            answers.push(format!(
                "{} of them {} had a timeout scheduled",
                number(pending.with_timeout),
                plural(pending.with_timeout, "has", "have")
            ));
        }
        None if period.ended_at.is_none() => answers.push("the pending orders cannot be listed".to_owned()),
        None => {}
    }

    answers.push(format!("{} seen in all", orders(comparison.seen)));
    answers.extend(group(&comparison.without_timeout, "came due without a message"));
    answers
}

/// Returns how many orders Overdue would have closed and how late, beside the same figures for the shop's own job.
fn closes(comparison: &Comparison) -> Vec<String> {
    let Comparison {
        would_close,
        close_delays,
        also_closed,
        job_delays,
        closed_first,
        ..
    } = comparison;

    let delays = close_delays.map(|Delays { p50_s, p99_s, .. }| {
        format!(", p50 {} and p99 {} after the deadline", seconds(p50_s), seconds(p99_s))
    });
    let mut answers = vec![format!("{}{}", orders(would_close.count), delays.unwrap_or_default())];

    let delays = job_delays.map(|Delays { p50_s, max_s, .. }| {
        format!(", {} (p50) to {} after the deadline", seconds(p50_s), seconds(max_s))
    });
    answers.push(format!(
        "your own job closed {} of them{}",
        number(also_closed.count),
        delays.unwrap_or_default()
    ));

    if closed_first.count > 0 {
        answers.push(format!(
            "your own job closed {} more before Overdue had decided",
            number(closed_first.count)
        ));
    }

    answers
}

/// Returns the effect of a switch on the payments so far. The decision table refunds none of them.
fn refunds(comparison: &Comparison) -> Vec<String> {
    let mut answers = vec!["none that were made before the switch, because you may have compensated them".to_owned()];

    let Comparison {
        closed_although_paid,
        paid_after_close,
        cancelled_with_payment,
        paid_around_close,
        ..
    } = comparison;
    let count =
        closed_although_paid.count + paid_after_close.count + cancelled_with_payment.count + paid_around_close.count;
    if count > 0 {
        answers.push(format!(
            "decide yourself about {} with a payment that your shop has ended",
            orders(count)
        ));
    }

    answers.push("from then on, late and double payments (docs/reference/payments.md)".to_owned());
    answers
}

/// Returns the groups of orders that Overdue and the shop's own job would have treated differently.
fn differences(comparison: &Comparison) -> Vec<String> {
    let groups = [
        (&comparison.never_closed, "that your job never closed"),
        (
            &comparison.closed_although_paid,
            "that your job closed although the customer had paid",
        ),
        (
            &comparison.paid_after_close,
            plural(
                comparison.paid_after_close.count,
                "that was paid after your job had closed it",
                "that were paid after your job had closed them",
            ),
        ),
        (
            &comparison.cancelled_with_payment,
            "with a payment that had ended by the deadline, usually cancelled by the customer",
        ),
        (
            &comparison.paid_around_close,
            plural(
                comparison.paid_around_close.count,
                "that was closed and paid in an unknown sequence",
                "that were closed and paid in an unknown sequence",
            ),
        ),
        (
            &comparison.paid_afterwards,
            plural(
                comparison.paid_afterwards.count,
                "that Overdue would have closed and that was paid afterwards",
                "that Overdue would have closed and that were paid afterwards",
            ),
        ),
        (
            &comparison.missed_payments,
            plural(
                comparison.missed_payments.count,
                "that is paid at the gateway and still pending in your shop",
                "that are paid at the gateway and still pending in your shop",
            ),
        ),
    ];

    groups
        .into_iter()
        .map(|(orders, description)| group(orders, description).unwrap_or_else(|| format!("0 {description}")))
        .collect()
}

/// Returns the number and sum of the payments that the shop has missed, and how long their customers waited.
fn missed_payments(missed: &MissedByShop) -> Vec<String> {
    let sums: Vec<String> = missed.amounts().map(|sum| sum.in_main_unit(number)).collect();
    let sums = escape(&sums.join(" + "));
    let mut answers = vec![match missed.payments {
        0 => "none was observed".to_owned(),
        1 => format!("1 payment of {sums}"),
        count => format!("{}, {sums} in total", counted(number(count), "payment")),
    }];

    for (outcome, description) in [
        (missed.recorded, "that your shop recorded later"),
        (missed.ended, "whose order ended unpaid"),
        (missed.waiting, "whose order was still pending when last read"),
    ] {
        if let Some(Delays { p50_s, max_s, .. }) = outcome.waits {
            answers.push(format!(
                "{} {description}; customers waited at least {} (p50) to {}",
                number(outcome.payments),
                seconds(p50_s),
                seconds(max_s)
            ));
        }
    }

    answers.push("not counted: orders that stopped waiting before the next early query or their deadline".to_owned());
    answers
}

fn stock(sample: &StockSample) -> String {
    match sample {
        StockSample::Changes(changes) if changes.is_empty() => "the sampled orders have no items".to_owned(),
        StockSample::Changes(changes) => {
            let rows = changes
                .iter()
                .map(|entry| [&entry.order, &entry.row, &entry.column, &entry.change]);
            format!(
                "closes would make these changes:\n{}",
                plain_table(&["order", "row", "column", "change"], rows)
            )
        }
        StockSample::NoOrders => "no sampled order would close; only pending orders are sampled".to_owned(),
        StockSample::InService => "your service changes the stock: test it with `overdue shop verify`".to_owned(),
        StockSample::InHook => "your hook changes the stock: test it with `overdue shop test-hook`".to_owned(),
        StockSample::Failed => "no close could be tried; the findings below give the reason".to_owned(),
    }
}

/// Returns what a switch now would do with the overdue orders. Orders on hold stay pending until an operator releases
/// them.
fn switch_effects(report: &Report) -> Vec<String> {
    let Some(PendingOrders {
        close_at_once,
        closing_ids,
        not_closing,
        held,
        ..
    }) = &report.pending
    else {
        return vec!["unknown, because the pending orders cannot be listed".to_owned()];
    };

    let mut answers = vec![format!(
        "{} that came due in the last hour would close immediately",
        orders(*close_at_once)
    )];
    if !closing_ids.is_empty() {
        let more = if (closing_ids.len() as u64) < *close_at_once {
            ", …"
        } else {
            ""
        };
        answers.push(format!("  {}{more}", escape(&closing_ids.join(", "))));
    }
    if *not_closing > 0 {
        answers.push(format!(
            "{} more would not: paid at the gateway, or in need of an operator",
            number(*not_closing)
        ));
    }
    answers.push(format!(
        "{} would wait for your decision",
        counted(number(*held), "older one")
    ));

    answers.push(
        "stop your own job; avoid raising its timeout, which shops show to customers and send to gateways".to_owned(),
    );
    if let Some(advice) = &report.own_timeout {
        answers.push(format!("to turn off your own timeout: {}", escape(advice)));
    }

    answers
}

/// Returns the answers to "What would stop it?": the orders that Overdue could not have settled, and how many trades of
/// paid orders each gateway has.
fn blockers(report: &Report) -> Vec<String> {
    let comparison = &report.comparison;
    let groups = [
        (&comparison.would_park, "would be parked, or need attention"),
        (&comparison.unanswered, "got no usable response from the gateway"),
        (
            &comparison.undecided,
            plural(comparison.undecided.count, "has no decision", "have no decision"),
        ),
    ];
    let mut answers: Vec<String> = groups
        .into_iter()
        .filter_map(|(orders, description)| group(orders, description))
        .collect();

    for trades in &comparison.gateways {
        answers.push(format!(
            "{} has the trades of {} of {} that {} paid",
            escape(&trades.gateway),
            number(trades.known),
            orders(trades.paid_orders),
            plural(trades.paid_orders, "is", "are")
        ));
    }

    if report.blockers.is_empty() {
        answers.push("no missing privilege, slow statement, parked order or unreachable gateway was found".to_owned());
    } else {
        answers.push("see the findings below".to_owned());
    }

    answers
}

/// Returns the number of orders in the group and their description, followed by a table of the orders. Returns `None`
/// for an empty group.
fn group(group: &OrderGroup, description: &str) -> Option<String> {
    if group.count == 0 {
        return None;
    }

    let mut text = format!("{} {description}", number(group.count));
    if !group.orders.is_empty() {
        let rows = group.orders.iter().map(order_row);
        text += &format!("\n{}", plain_table(&["order", "deadline", "in your shop", ""], rows));
    }

    let unlisted = group.count - i64::try_from(group.orders.len()).unwrap_or(i64::MAX);
    if unlisted > 0 {
        text += &format!("\n and {} more, which --limit lists", number(unlisted));
    }

    Some(text)
}

fn order_row(order: &WatchedOrder) -> [String; 4] {
    let deadline = order.payment_deadline.map(time).unwrap_or_default();
    let status = order.status.as_deref().unwrap_or("unread");
    let ended_at = order.ended_at.map(time).unwrap_or_default();

    [
        order.id.clone(),
        deadline,
        format!("{status} {ended_at}"),
        details(order),
    ]
}

/// Returns the payment of an order, and its problem.
fn details(order: &WatchedOrder) -> String {
    let paid_at = order.paid_at.map(|at| format!("paid {}", time(at)));
    let late = order
        .paid_late_by()
        .map(|late| format!("{} after the deadline", duration(late)));
    let amount = order.amount().map(|amount| amount.in_main_unit(number));
    let trade = order
        .gateway
        .as_ref()
        .zip(order.trade_no.as_ref())
        .map(|(gateway, no)| format!("{gateway} trade {no}"));
    let transaction = order.transaction_id.as_ref().map(|id| format!("transaction {id}"));

    let details = [paid_at, late, amount, trade, transaction, order.problem.clone()];
    details.into_iter().flatten().collect::<Vec<_>>().join(", ")
}

fn orders(count: impl Into<i128>) -> String {
    counted(number(count.into()), "order")
}

fn seconds(seconds: f64) -> String {
    duration(Duration::try_from_secs_f64(seconds).unwrap_or_default())
}

fn time(at: OffsetDateTime) -> String {
    Deadline::at(at.truncate_to_second()).to_string()
}
