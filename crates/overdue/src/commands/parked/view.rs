//! Output of parked messages. Texts from outside are escaped.

use comfy_table::{Table, presets};
use order::ParkReason;
use serde_json::{Value, json};
use store::{ParkedGroup, ParkedRow};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use crate::failure::Failure;
use crate::output::{escape, print, print_json};

/// Prints the number of parked messages for each reason.
pub(super) fn groups(groups: &[ParkedGroup], json: bool) -> Result<(), Failure> {
    if json {
        let values: Vec<Value> = groups
            .iter()
            .map(|group| {
                json!({
                    "reason": group.reason, "messages": group.messages, "first_at": format_time(group.first_at),
                    "last_at": format_time(group.last_at), "detail": group.detail, "advice": advice(&group.reason),
                })
            })
            .collect();
        print_json(&values)?;
    } else if groups.is_empty() {
        print("nothing is parked");
    } else {
        let mut table = Table::new();
        table.load_preset(presets::UTF8_HORIZONTAL_ONLY);
        table.set_header(["reason", "messages", "first", "last", "advice"]);
        for ParkedGroup { reason, messages, first_at, last_at, .. } in groups {
            let row = [
                escape(reason),
                messages.to_string(),
                format_time(*first_at),
                format_time(*last_at),
                advice(reason).unwrap_or_default().to_owned(),
            ];
            table.add_row(row);
        }
        print(table);
    }
    Ok(())
}

/// Prints a message with all its data.
pub(super) fn show(row: &ParkedRow, json: bool) -> Result<(), Failure> {
    if json {
        print_json(&row_as_json(row))?;
        return Ok(());
    }
    let ParkedRow { id, record: parking, times, last_at, state, note, .. } = row;
    print(format_args!("message      {id}"));
    print(format_args!("state        {state}"));
    print(format_args!("reason       {}", escape(&parking.reason)));
    if let Some(detail) = &parking.detail {
        print(format_args!("detail       {}", escape(detail)));
    }
    if let Some(advice) = advice(&parking.reason) {
        print(format_args!("advice       {advice}"));
    }
    if let Some(note) = note {
        print(format_args!("note         {}", escape(note)));
    }
    print(format_args!("parked       {}", format_time(parking.at)));
    if *times > 1 {
        print(format_args!("delivered    {times} times, last at {}", format_time(*last_at)));
    }
    print(format_args!("routing key  {}", escape(&parking.routing_key)));
    print(format_args!("orders       {}", orders(row)));
    print(format_args!("attempts     {}", parking.attempts));
    for line in &parking.history {
        print(format_args!("attempt      {}", escape(line)));
    }
    for (name, value) in &parking.properties {
        print(format_args!("property     {name}: {}", escape_value(value)));
    }
    for (name, value) in &parking.headers {
        print(format_args!("header       {}: {}", escape(name), escape_value(value)));
    }
    match std::str::from_utf8(&parking.body) {
        Ok(text) if !text.chars().any(char::is_control) => print(format_args!("body         {}", escape(text))),
        _ => print(format_args!("body         {} (escaped)", parking.body.escape_ascii())),
    }
    Ok(())
}

/// Returns the advice for a reason, or `None` if this version does not support the reason.
fn advice(reason: &str) -> Option<&'static str> {
    reason.parse::<ParkReason>().ok().map(ParkReason::advice)
}

fn format_time(at: OffsetDateTime) -> String {
    at.replace_nanosecond(0).unwrap_or(at).format(&Rfc3339).unwrap_or_else(|_| "-".to_owned())
}

fn escape_value(value: &Value) -> String {
    escape(&value.as_str().map_or_else(|| value.to_string(), str::to_owned))
}

/// Returns the first orders of a message, and the number of the others.
fn orders(row: &ParkedRow) -> String {
    const SHOWN_MAX: usize = 3;
    let orders = &row.record.orders;
    let shown = orders.iter().take(SHOWN_MAX).map(String::as_str).collect::<Vec<_>>().join(" ");
    let more = orders.len().saturating_sub(SHOWN_MAX);
    if more > 0 { format!("{shown} and {more} more") } else { shown }
}

/// Formats messages as a table.
pub(super) fn table(rows: &[ParkedRow]) -> Table {
    let mut table = Table::new();
    table.load_preset(presets::UTF8_HORIZONTAL_ONLY);
    table.set_header(["message", "parked", "times", "reason", "orders", "attempts", "detail"]);
    for row in rows {
        let parking = &row.record;
        let cells = [
            row.id.to_string(),
            format_time(parking.at),
            row.times.to_string(),
            escape(&parking.reason),
            orders(row),
            parking.attempts.to_string(),
            escape(parking.detail.as_deref().unwrap_or_default()),
        ];
        table.add_row(cells);
    }
    table
}

/// Converts a message to JSON.
pub(super) fn row_as_json(row: &ParkedRow) -> Value {
    let ParkedRow { id, record: parking, times, last_at, state, note, changed_at, changed_by } = row;
    json!({
        "id": id.to_string(),
        "state": state,
        "note": note,
        "changed_at": changed_at.map(format_time),
        "changed_by": changed_by,
        "reason": parking.reason,
        "detail": parking.detail,
        "advice": advice(&parking.reason),
        "parked_at": format_time(parking.at),
        "last_at": format_time(*last_at),
        "times": times,
        "routing_key": parking.routing_key,
        "orders": parking.orders,
        "attempts": parking.attempts,
        "history": parking.history,
        "properties": parking.properties,
        "headers": parking.headers,
        "body": String::from_utf8_lossy(&parking.body),
    })
}
