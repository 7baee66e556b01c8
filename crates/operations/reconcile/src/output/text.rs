//! Writes a report for reading, with a limited number of rows per kind.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::ops::Add;

use support::bilingual::Bilingual;
use support::language::Language;
use support::{both, localized};
use terminal::output::{escape, table};

use super::fields::{money, refund_no, transaction_id};
use super::summary::{self, Sum, time_text};
use super::wording;
use crate::{CandidateReason, Item, ItemKind, ItemOrder, Items, Report, Tally};

const ROWS_PER_KIND_MAX: usize = 10;

/// Writes the report. `sources` is its first line.
pub fn write(mut output: impl Write, report: &mut Report, sources: &str, language: Language) -> io::Result<()> {
    let mut paragraphs = vec![summary::coverage(report, language), totals(report, language)];
    if !report.periods.is_empty() {
        paragraphs.push(summary::headline(report, language));
    }
    for (kind, items) in first_items(&mut report.items)? {
        paragraphs.push(section(report, kind, &items, language));
    }
    paragraphs.push(summary::gaps(report, language));

    writeln!(output, "{sources}")?;
    for lines in paragraphs.iter().filter(|lines| !lines.is_empty()) {
        writeln!(output, "{}\n", lines.join("\n"))?;
    }
    writeln!(output, "{}", summary::verdict(report, language))
}

fn totals(report: &Report, language: Language) -> Vec<String> {
    if report.totals.is_empty() {
        return Vec::new();
    }

    let header = match language {
        Language::English => ["gateway", "payments", "with an order", "refunds"],
        Language::Chinese => ["支付网关", "付款", "匹配到订单", "退款"],
    };
    let rows = report.totals.iter().map(|((gateway, currency), total)| {
        let cell = |tally: Tally| format!("{} ({})", tally.count, money(tally.amount_minor, currency).readable());
        [
            gateway.clone(),
            cell(total.payments),
            cell(total.matched),
            cell(total.refunds),
        ]
    });
    vec![table(&header, rows).trim_fmt()]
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

fn section(report: &Report, kind: ItemKind, items: &[Item], language: Language) -> Vec<String> {
    let Sum { count, amounts } = Sum::of(report, language, |total| total.kind == kind);
    let verified = Sum::of(report, language, |total| total.kind == kind && total.is_verified);

    let title = wording::title(kind) + both!(": ", "：") + wording::items(kind, count);
    let mut lines = vec![title.get(language).to_owned() + &localized!(language, ", {amounts}", "，{amounts}")];
    for item in items {
        lines.push(format!("- {}", escape(&item_line(report, item, language))));
        lines.extend(
            details(item)
                .iter()
                .map(|line| format!("    {}", escape(line.get(language)))),
        );
    }

    if let omitted @ 1.. = count - items.len() as u64 {
        lines.push(localized!(
            language,
            "- and {omitted} more; --csv lists all rows",
            "- 另有 {omitted} 条；用 --csv 可列出全部",
        ));
    }

    lines.push(format!(
        "-> {}",
        wording::advice(kind, verified.count > 0).get(language)
    ));
    lines
}

fn item_line(report: &Report, item: &Item, language: Language) -> String {
    // The merchant portal shows times in the zone of the statements.
    let period = report.periods.get(&item.gateway).and_then(|periods| periods.first());
    let at = period.and_then(|period| item.at.checked_to_offset(period.since.offset()));

    let mut parts = vec![time_text(at.unwrap_or(item.at)), item.amount.readable()];
    parts.extend(
        item.orders
            .iter()
            .map(|order| order_text(order).get(language).to_owned()),
    );
    parts.join("  ")
}

fn details(item: &Item) -> Vec<Bilingual> {
    let [refunded, open] =
        [item.refunded_minor, item.open_minor].map(|minor| money(minor, &item.amount.currency).readable());

    let mut lines = vec![numbers(item)];
    if item.refunded_minor != 0 {
        lines.push(both!("{refunded} is already refunded", "已退款 {refunded}"));
    }
    if item.open_minor != item.amount.minor {
        lines.push(both!("{open} counts towards the sum", "计入合计的金额为 {open}"));
    }

    let evidence = [wording::evidence(item.certainty)];
    lines.extend(Bilingual::clauses(evidence.into_iter().chain(item.remark.clone())));
    lines.extend(item.handling.map(wording::handling));

    for candidate in &item.candidates {
        let reason = match candidate.reason {
            CandidateReason::Named => both!(" is named by the payment", "在付款信息中被提及"),
            CandidateReason::AmountAndTime => both!(" fits by amount and time", "的金额和时间相符"),
        };
        lines.push(both!("hint: ", "提示：") + order_text(&candidate.order) + reason);
    }

    lines
}

fn numbers(item: &Item) -> Bilingual {
    let (account, trade_no) = (item.account.as_ref().unwrap_or(&item.gateway), &item.trade_no);
    let transaction = transaction_id(item).map(|id| both!(", transaction {id}", "，支付单号 {id}"));
    let refund = refund_no(item).map(|number| both!(", refund {number}", "，退款单号 {number}"));

    let trade = both!("{account} trade {trade_no}", "{account} 交易号 {trade_no}");
    transaction.into_iter().chain(refund).fold(trade, Add::add)
}

fn order_text(order: &ItemOrder) -> Bilingual {
    let (id, amount) = (&order.id, order.amount.readable());

    both!("order {id} (", "订单 {id}（") + wording::state(order.state) + both!(", {amount})", "，{amount}）")
}

#[cfg(test)]
mod tests {
    use gateway_statements::Period;
    use time::{OffsetDateTime, UtcOffset};

    use super::*;
    use crate::{Candidate, Certainty, OrderState, Subject};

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
        write(&mut output, &mut report, "", Language::English).unwrap();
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
