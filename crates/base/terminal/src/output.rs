//! Output to standard output and standard error. Write errors are ignored, because a reader may close the pipe early
//! (`| head`).

use std::fmt::Display;
use std::io::{IsTerminal, Write, stderr, stdout};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc;
use std::time::Duration;

use comfy_table::{Table, presets};
use serde::Serialize;
use serde_json::json;
pub use support::text::escape;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

/// True if each line on standard error is a JSON object, like those of the log.
static JSON_LINES: AtomicBool = AtomicBool::new(false);

/// Makes each line on standard error a JSON object from now on.
pub fn print_json_lines() {
    JSON_LINES.store(true, Ordering::Relaxed);
}

/// Prints a line to standard output.
pub fn print(line: impl Display) {
    let _ = writeln!(stdout(), "{line}");
}

/// Prints JSON to standard output, with line breaks.
pub fn print_json(value: &impl Serialize) -> Result<(), anyhow::Error> {
    print(serde_json::to_string_pretty(value)?);
    Ok(())
}

/// Prints a list to standard output as JSON or as its table, or `if_empty` in place of an empty table.
pub fn print_list(list: &[impl Serialize], json: bool, if_empty: &str, table: Table) -> anyhow::Result<()> {
    if json {
        print_json(&list)?;
    } else if list.is_empty() {
        print(if_empty);
    } else {
        print(table);
    }
    Ok(())
}

/// Returns a table with a line between its rows. Cells are escaped here, so callers pass untrusted strings as they are.
/// An empty `header` is omitted.
pub fn table(header: &[&str], rows: impl IntoIterator<Item: IntoIterator<Item: AsRef<str>>>) -> Table {
    let mut table = Table::new();
    table.load_style(presets::UTF8_HORIZONTAL_ONLY);
    if !header.is_empty() {
        table.set_header(header);
    }

    for row in rows {
        table.add_row(row.into_iter().map(|cell| escape(cell.as_ref())));
    }
    table
}

/// Like [`table`], but without lines.
pub fn plain_table(header: &[&str], rows: impl IntoIterator<Item: IntoIterator<Item: AsRef<str>>>) -> Table {
    let mut table = table(header, rows);
    table.load_style(presets::NOTHING);
    table
}

/// Returns a time in RFC 3339 form.
pub fn timestamp(time: OffsetDateTime) -> String {
    time.format(&Rfc3339).unwrap_or_default()
}

/// Prints a line to standard error.
pub fn print_to_stderr(line: impl Display) {
    if JSON_LINES.load(Ordering::Relaxed) {
        print_json_line("INFO", &line.to_string());
    } else {
        let _ = writeln!(stderr(), "{line}");
    }
}

/// Prints the error with which the program ends to standard error.
pub fn print_error(error: &str) {
    if JSON_LINES.load(Ordering::Relaxed) {
        print_json_line("ERROR", error);
    } else {
        let _ = writeln!(stderr(), "error: {error}");
    }
}

/// Prints a line in the format of the JSON log.
fn print_json_line(level: &str, message: &str) {
    let timestamp = timestamp(OffsetDateTime::now_utc());
    let line = json!({ "timestamp": timestamp, "level": level, "fields": { "message": message }, "target": "overdue" });
    let _ = writeln!(stderr(), "{line}");
}

/// Runs `work` on a separate thread, and returns when it is done or after `limit`. Use it for output that may block
/// on a full pipe.
pub fn run_within(limit: Duration, work: impl FnOnce() + Send + 'static) {
    let (sender, receiver) = mpsc::channel();
    std::thread::spawn(move || {
        work();
        let _ = sender.send(());
    });

    let _ = receiver.recv_timeout(limit);
}

/// Replaces the text of the line on standard error that shows progress. Only terminals have that line. An empty text
/// erases it, so that other output can be printed.
pub fn show_status(text: impl Display) {
    if stderr().is_terminal() {
        // The carriage return goes to the start of the line; the escape sequence erases the rest of a longer text.
        let _ = write!(stderr(), "\r{text}\x1b[K");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tables_escape_each_cell_once() {
        let header = ["order", "reason", "path"];
        let rows = [["a\x1b[2J", "two\nlines\u{202e}", r"订单\1"]];

        for table in [table(&header, rows), plain_table(&header, rows)] {
            let cells: Vec<String> = table.row(0).unwrap().cell_iter().map(|cell| cell.content()).collect();

            assert_eq!(cells, [r"a\u{1b}[2J", r"two\u{a}lines\u{202e}", r"订单\1"]);
        }
    }
}
