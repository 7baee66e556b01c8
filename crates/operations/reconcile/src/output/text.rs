//! Writes a report for reading, with a limited number of rows per kind.

use std::collections::BTreeMap;
use std::io::{self, Write};

use support::plural::counted;
use terminal::output::{escape, table};

use super::fields::{code, money, refund_no, transaction_id};
use super::summary::{self, Sum, time_text};
use crate::{CandidateReason, Certainty, Handling, Item, ItemKind, ItemOrder, Items, Report, Tally};

const ROWS_PER_KIND_MAX: usize = 10;

/// Writes the report. `sources` is its first line.
pub fn write(mut output: impl Write, report: &mut Report, sources: &str) -> io::Result<()> {
    let mut paragraphs = vec![summary::coverage(report), totals(report)];
    if !report.periods.is_empty() {
        paragraphs.push(summary::headline(report));
    }
    for (kind, items) in first_items(&mut report.items)? {
        paragraphs.push(section(report, kind, &items));
    }
    paragraphs.push(summary::gaps(report));

    writeln!(output, "{sources}")?;
    for lines in paragraphs.iter().filter(|lines| !lines.is_empty()) {
        writeln!(output, "{}\n", lines.join("\n"))?;
    }
    writeln!(output, "{}", summary::verdict(report))
}

fn totals(report: &Report) -> Vec<String> {
    if report.totals.is_empty() {
        return Vec::new();
    }

    let rows = report.totals.iter().map(|((gateway, currency), total)| {
        let cell = |tally: Tally| format!("{} ({})", tally.count, money(tally.amount_minor, currency).readable());
        [
            gateway.clone(),
            cell(total.payments),
            cell(total.matched),
            cell(total.refunds),
        ]
    });
    vec![table(&["gateway", "payments", "with an order", "refunds"], rows).trim_fmt()]
}

/// Returns the items to print. Those with candidates come first, so that the payments of other shops do not hide them.
fn first_items(items: &mut Items) -> io::Result<BTreeMap<ItemKind, Vec<Item>>> {
    let mut by_kind = BTreeMap::<_, Vec<Item>>::new();

    for item in items.sorted() {
        let item = item?;
        let first = by_kind.entry(item.kind).or_default();

        let position = first.partition_point(|other| item.candidates.is_empty() || !other.candidates.is_empty());
        first.insert(position, item);
        first.truncate(ROWS_PER_KIND_MAX);
    }

    Ok(by_kind)
}

fn section(report: &Report, kind: ItemKind, items: &[Item]) -> Vec<String> {
    let (title, noun, mut advice) = wording(kind);
    let sum = Sum::of(report, |total| total.kind == kind);
    if Sum::of(report, |total| total.kind == kind && total.is_verified).count == 0 {
        advice = "look these up at the gateway and in the shop; this report alone is no reason to act";
    }

    let mut lines = vec![format!("{title}: {}, {}", counted(sum.count, noun), sum.amounts)];
    for item in items {
        lines.push(format!("- {}", escape(&item_line(report, item))));
        lines.extend(details(item).iter().map(|line| format!("    {}", escape(line))));
    }

    let omitted = sum.count - items.len() as u64;
    if omitted > 0 {
        lines.push(format!("- and {omitted} more; --csv lists all rows"));
    }

    lines.push(format!("-> {advice}"));
    lines
}

/// Returns the title of a kind, the noun for its items, and the advice.
fn wording(kind: ItemKind) -> (&'static str, &'static str, &'static str) {
    match kind {
        ItemKind::PaidButCancelled => (
            "Paid, but the order is cancelled",
            "payment",
            "check that the customer has no refund yet, then deliver the order or refund the payment",
        ),
        ItemKind::PaidButUnpaid => (
            "Paid, but the order is not marked as paid",
            "payment",
            "check that the customer has no refund yet, then mark the order as paid or refund the payment",
        ),
        ItemKind::PaidTwice => (
            "Paid twice",
            "extra payment",
            "check all payments of the order in the merchant portal, then refund the extra one",
        ),
        ItemKind::WrongAmount => (
            "Paid with another amount than the order's",
            "payment",
            "check for a changed price or a discount, then refund or collect the difference",
        ),
        ItemKind::PaymentMissing => (
            "Marked as paid, but no payment was found",
            "order",
            "check whether the customer paid on another day, to another account or in another way",
        ),
        ItemKind::RefundMissing => (
            "Refunded by Overdue, but no refund was found",
            "refund",
            "look up the refund number in the merchant portal before you refund again",
        ),
        ItemKind::UnknownPayment => (
            "Unknown trade number",
            "payment",
            "expected if other shops or tills use the account; otherwise find the order with the merchant portal",
        ),
    }
}

fn item_line(report: &Report, item: &Item) -> String {
    // The merchant portal shows times in the zone of the statements.
    let period = report.periods.get(&item.gateway).and_then(|periods| periods.first());
    let at = period.and_then(|period| item.at.checked_to_offset(period.since.offset()));

    let mut parts = vec![time_text(at.unwrap_or(item.at)), item.amount.readable()];
    parts.extend(item.orders.iter().map(order_text));
    parts.join("  ")
}

fn details(item: &Item) -> Vec<String> {
    let amount = |minor| money(minor, &item.amount.currency).readable();

    let account = item.account.as_ref().unwrap_or(&item.gateway);
    let mut numbers = vec![format!("{account} trade {}", item.trade_no)];
    numbers.extend(transaction_id(item).map(|id| format!("transaction {id}")));
    numbers.extend(refund_no(item).map(|number| format!("refund {number}")));

    let mut lines = vec![numbers.join(", ")];
    if item.refunded_minor != 0 {
        lines.push(format!("{} is already refunded", amount(item.refunded_minor)));
    }
    if item.open_minor != item.amount.minor {
        lines.push(format!("{} counts towards the sum", amount(item.open_minor)));
    }
    lines.push(evidence(item));
    lines.extend(item.handling.map(|handling| handling_text(handling).to_owned()));

    for candidate in &item.candidates {
        let reason = match candidate.reason {
            CandidateReason::Named => "is named by the payment",
            CandidateReason::AmountAndTime => "fits by amount and time",
        };
        lines.push(format!("hint: {} {reason}", order_text(&candidate.order)));
    }

    lines
}

fn order_text(order: &ItemOrder) -> String {
    format!(
        "order {} ({}, {})",
        order.id,
        code(order.state),
        order.amount.readable()
    )
}

fn evidence(item: &Item) -> String {
    let evidence = match item.certainty {
        Certainty::Confirmed => "confirmed by a query",
        Certainty::Statement => "by the statement only, later events not verified",
        Certainty::NotVerified => "not verified",
    };

    match &item.remark {
        Some(remark) => format!("{evidence}; {remark}"),
        None => evidence.to_owned(),
    }
}

fn handling_text(handling: Handling) -> &'static str {
    match handling {
        Handling::InProgress => "Overdue is handling it, so do not refund it yourself",
        Handling::Refunded => "Overdue has refunded it",
        Handling::Open => "an entry waits for an operator; see `overdue refunds list`",
        Handling::Resolved | Handling::Applied | Handling::Explained => "an operator has resolved it",
    }
}

#[cfg(test)]
mod tests {
    use gateway_statements::Period;
    use time::{OffsetDateTime, UtcOffset};

    use super::*;
    use crate::{Candidate, OrderState, Subject};

    fn item(kind: ItemKind, certainty: Certainty, currency: &str) -> Item {
        Item {
            kind,
            subject: Subject::Order("1".to_owned()),
            certainty,
            remark: None,
            gateway: "stripe".to_owned(),
            account: None,
            trade_no: "T".to_owned(),
            at: OffsetDateTime::UNIX_EPOCH,
            amount: money(500, currency),
            refunded_minor: 200,
            open_minor: 300,
            orders: Vec::new(),
            candidates: Vec::new(),
            handling: None,
        }
    }

    fn text(items: &[Item]) -> String {
        let mut report = Report::default();
        let day = Period::day(OffsetDateTime::UNIX_EPOCH.date(), UtcOffset::UTC);
        report.periods.insert("stripe".to_owned(), vec![day]);
        for item in items {
            report.items.push(item).unwrap();
        }

        let mut output = Vec::new();
        write(&mut output, &mut report, "").unwrap();
        String::from_utf8(output).unwrap()
    }

    #[test]
    fn the_headline_keeps_currencies_and_unverified_amounts_apart() {
        let items = [
            item(ItemKind::PaidButUnpaid, Certainty::NotVerified, "EUR"),
            item(ItemKind::PaidButUnpaid, Certainty::Confirmed, "EUR"),
            item(ItemKind::PaidButCancelled, Certainty::Statement, "EUR"),
            item(ItemKind::PaidButCancelled, Certainty::Confirmed, "JPY"),
            item(ItemKind::PaidTwice, Certainty::Confirmed, "EUR"),
        ];

        let all = text(&items);
        assert!(all.contains("paid 6.00 EUR and 300 JPY for"), "{all}");
        assert!(all.contains("another 3.00 EUR is not verified"), "{all}");
        assert!(all.contains("Refunds after these statements are not verified"), "{all}");
        assert!(all.ends_with("4 differences found.\n"), "{all}");
        assert!(text(&items[..1]).ends_with("1 row could not be verified.\n"));
    }

    #[test]
    fn a_long_list_is_cut_and_keeps_its_escaped_hints() {
        let mut items = vec![item(ItemKind::UnknownPayment, Certainty::Statement, "EUR"); ROWS_PER_KIND_MAX + 2];
        items.last_mut().unwrap().candidates.push(Candidate {
            order: ItemOrder {
                id: "a\x1b[2J\n".to_owned(),
                state: OrderState::Cancelled,
                amount: money(500, "EUR"),
            },
            reason: CandidateReason::Named,
        });

        let text = text(&items);
        assert!(text.contains(r"hint: order a\u{1b}[2J\u{a} (cancelled"), "{text}");
        assert!(text.contains("No payment matches any order"), "{text}");
        assert!(text.contains("and 2 more; --csv"), "{text}");
    }
}
