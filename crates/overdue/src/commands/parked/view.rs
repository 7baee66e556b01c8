//! Output of the `overdue parked` commands. Strings from a message are escaped, because any publisher may have
//! written them, and control characters would reach the terminal.

use helpdesk::{Language, ParkedAdvice};
use serde_json::{Value, json};
use settings::failure::Failure;
use store::parked::{ParkedGroup, ParkedRow};
use terminal::output::{escape, print, print_json, print_list, table};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

/// Prints the number of parked messages for each reason.
pub(super) fn groups(groups: &[ParkedGroup], advice: &ParkedAdvice, json: bool) -> Result<(), Failure> {
    let header = ["reason", "messages", "first", "last", "advice"];
    let table = table(&header, groups.iter().map(|group| group_cells(group, advice)));
    let values: Vec<Value> = groups.iter().map(|group| group_as_json(group, advice)).collect();

    Ok(print_list(&values, json, "nothing is parked", table)?)
}

fn group_cells(group: &ParkedGroup, advice: &ParkedAdvice) -> [String; 5] {
    [
        group.reason.clone(),
        group.messages.to_string(),
        format_time(group.first_at),
        format_time(group.last_at),
        advice.for_code(&group.reason, Language::English).unwrap_or_default(),
    ]
}

fn group_as_json(group: &ParkedGroup, advice: &ParkedAdvice) -> Value {
    json!({
        "reason": group.reason,
        "messages": group.messages,
        "first_at": format_time(group.first_at),
        "last_at": format_time(group.last_at),
        "detail": group.detail,
        "advice": advice.for_code(&group.reason, Language::English),
    })
}

/// Prints a list of messages.
pub(super) fn list(rows: &[ParkedRow], advice: &ParkedAdvice, json: bool, if_empty: &str) -> Result<(), Failure> {
    let header = ["message", "parked", "times", "reason", "orders", "attempts", "detail"];
    let table = table(&header, rows.iter().map(row_cells));
    let values: Vec<Value> = rows.iter().map(|row| row_as_json(row, advice)).collect();

    Ok(print_list(&values, json, if_empty, table)?)
}

fn row_cells(row: &ParkedRow) -> [String; 7] {
    [
        row.id.to_string(),
        format_time(row.record.at),
        row.times.to_string(),
        row.record.reason.clone(),
        orders(row),
        row.record.attempts.to_string(),
        row.record.detail.clone().unwrap_or_default(),
    ]
}

/// Prints a message with all its data.
pub(super) fn show(row: &ParkedRow, advice: &ParkedAdvice, json: bool) -> Result<(), Failure> {
    if json {
        return Ok(print_json(&row_as_json(row, advice))?);
    }

    let ParkedRow {
        id,
        record,
        times,
        last_at,
        state,
        note,
        ..
    } = row;

    print(format_args!("message      {id}"));
    print(format_args!("state        {state}"));
    print(format_args!("reason       {}", escape(&record.reason)));
    if let Some(detail) = &record.detail {
        print(format_args!("detail       {}", escape(detail)));
    }
    if let Some(advice) = advice.for_code(&record.reason, Language::English) {
        print(format_args!("advice       {advice}"));
    }
    if let Some(note) = note {
        print(format_args!("note         {}", escape(note)));
    }

    print(format_args!("parked       {}", format_time(record.at)));
    if *times > 1 {
        print(format_args!(
            "delivered    {times} times, last at {}",
            format_time(*last_at)
        ));
    }

    print(format_args!("routing key  {}", escape(&record.routing_key)));
    print(format_args!("orders       {}", orders(row)));
    print(format_args!("attempts     {}", record.attempts));
    for line in &record.history {
        print(format_args!("attempt      {}", escape(line)));
    }

    for (name, value) in &record.properties {
        print(format_args!("property     {name}: {}", escape_value(value)));
    }
    for (name, value) in &record.headers {
        print(format_args!("header       {}: {}", escape(name), escape_value(value)));
    }

    match std::str::from_utf8(&record.body) {
        Ok(text) if !text.chars().any(char::is_control) => print(format_args!("body         {}", escape(text))),
        _ => print(format_args!("body         {} (escaped)", record.body.escape_ascii())),
    }
    Ok(())
}

fn format_time(at: OffsetDateTime) -> String {
    at.truncate_to_second()
        .format(&Rfc3339)
        .unwrap_or_else(|_| "-".to_owned())
}

fn escape_value(value: &Value) -> String {
    escape(&value.as_str().map_or_else(|| value.to_string(), str::to_owned))
}

/// Returns the first orders of a message, and the number of the others.
fn orders(row: &ParkedRow) -> String {
    const SHOWN_MAX: usize = 3;
    let orders = &row.record.orders;
    let shown = orders
        .iter()
        .take(SHOWN_MAX)
        .map(String::as_str)
        .collect::<Vec<_>>()
        .join(" ");

    let more = orders.len().saturating_sub(SHOWN_MAX);
    if more > 0 {
        format!("{shown} and {more} more")
    } else {
        shown
    }
}

/// Converts a message to JSON.
fn row_as_json(row: &ParkedRow, advice: &ParkedAdvice) -> Value {
    let ParkedRow {
        id,
        record,
        times,
        last_at,
        state,
        note,
        changed_at,
        changed_by,
    } = row;

    json!({
        "id": id.to_string(),
        "state": state,
        "note": note,
        "changed_at": changed_at.map(format_time),
        "changed_by": changed_by,
        "reason": record.reason,
        "detail": record.detail,
        "advice": advice.for_code(&record.reason, Language::English),
        "parked_at": format_time(record.at),
        "last_at": format_time(*last_at),
        "times": times,
        "routing_key": record.routing_key,
        "orders": record.orders,
        "attempts": record.attempts,
        "history": record.history,
        "properties": record.properties,
        "headers": record.headers,
        "body": String::from_utf8_lossy(&record.body),
    })
}
