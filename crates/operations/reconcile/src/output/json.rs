//! Writes a report as one JSON object, whose items are streamed. `docs/reference/reconciliation.md` describes the
//! fields.

use std::io::{self, Write};

use serde_json::{Value, json};
use support::bilingual::Bilingual;
use terminal::export::JsonArray;
use terminal::output::timestamp;
use time::{OffsetDateTime, UtcOffset};

use super::fields::{code, refund_no, transaction_id};
use crate::{Candidate, Gap, Item, ItemOrder, ItemTotal, Report, Tally, Total};

/// Writes the report as one object. `uses_records` tells whether Overdue's own records were compared too.
pub fn write(mut output: impl Write, report: &mut Report, uses_records: bool) -> io::Result<()> {
    let summary = [
        ("verdict", json!(code(report.verdict()))),
        ("uses_records", json!(uses_records)),
        ("periods", periods(report)),
        ("totals", report.totals.iter().map(total).collect()),
        ("item_totals", report.items.totals().iter().map(item_total).collect()),
        ("resolved", json!(report.resolved)),
        ("gaps", report.gaps.iter().map(gap).collect()),
    ];

    writeln!(output, "{{")?;
    for (name, value) in summary {
        writeln!(output, "\"{name}\": {value},")?;
    }

    write!(output, "\"items\": ")?;
    let mut array = JsonArray::new(&mut output);
    for next in report.items.sorted() {
        array.write(&item(&next?))?;
    }
    array.finish()?;

    writeln!(output, "}}")
}

fn periods(report: &Report) -> Value {
    report
        .periods
        .iter()
        .flat_map(|(gateway, periods)| periods.iter().map(move |period| (gateway, period)))
        .map(|(gateway, period)| json!({ "gateway": gateway, "since": utc(period.since), "until": utc(period.until) }))
        .collect()
}

fn total(((gateway, currency), total): (&(String, String), &Total)) -> Value {
    let tally = |tally: Tally| json!({ "count": tally.count, "amount_minor": tally.amount_minor });

    json!({
        "gateway": gateway,
        "currency": currency,
        "payments": tally(total.payments),
        "matched": tally(total.matched),
        "refunds": tally(total.refunds),
    })
}

fn item_total((total, tally): (&ItemTotal, &Tally)) -> Value {
    json!({
        "kind": code(total.kind),
        "is_verified": total.is_verified,
        "gateway": total.gateway,
        "currency": total.currency,
        "count": tally.count,
        "open_minor": tally.amount_minor,
    })
}

fn gap(gap: &Gap) -> Value {
    json!({
        "kind": code(gap.kind),
        "gateway": gap.gateway,
        "since": gap.period.map(|period| utc(period.since)),
        "until": gap.period.map(|period| utc(period.until)),
        "reason": gap.reason.english(),
    })
}

fn item(item: &Item) -> Value {
    json!({
        "kind": code(item.kind),
        "evidence": code(item.certainty),
        "at": utc(item.at),
        "gateway": item.gateway,
        "account": item.account,
        "trade_no": item.trade_no,
        "transaction_id": transaction_id(item),
        "refund_no": refund_no(item),
        "currency": item.amount.currency,
        "amount_minor": item.amount.minor,
        "refunded_minor": item.refunded_minor,
        "open_minor": item.open_minor,
        "orders": item.orders.iter().map(order).collect::<Value>(),
        "candidates": item.candidates.iter().map(candidate).collect::<Value>(),
        "handling": item.handling.map(code),
        "remark": item.remark.as_ref().map(Bilingual::english),
    })
}

fn order(order: &ItemOrder) -> Value {
    json!({
        "id": order.id,
        "state": code(order.state),
        "amount_minor": order.amount.minor,
        "currency": order.amount.currency,
    })
}

fn candidate(candidate: &Candidate) -> Value {
    let mut fields = order(&candidate.order);
    fields["reason"] = code(candidate.reason).into();
    fields
}

fn utc(time: OffsetDateTime) -> String {
    timestamp(time.checked_to_offset(UtcOffset::UTC).unwrap_or(time))
}
