//! The output formats of commands whose lists can be too long for memory. CSV is in `csv_writer`.

use std::io::{self, Write};

use serde::Serialize;

/// Flags that select the format of a list.
#[derive(Debug, clap::Args)]
pub struct FormatArgs {
    /// Output as JSON
    #[arg(long, conflicts_with = "csv")]
    json: bool,
    /// Output as CSV for spreadsheets. Text that resembles a number or a formula gets a leading apostrophe
    #[arg(long)]
    csv: bool,
}

impl FormatArgs {
    /// Returns the format that the flags select.
    pub fn selected(&self) -> Format {
        match (self.json, self.csv) {
            (true, _) => Format::Json,
            (_, true) => Format::Csv,
            _ => Format::Text,
        }
    }
}

/// Output format of a list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    /// A table for people.
    Text,
    /// One JSON document.
    Json,
    /// Rows for a spreadsheet.
    Csv,
}

/// Writer of a JSON array with one element per line.
pub struct JsonArray<W> {
    output: W,
    is_empty: bool,
}

impl<W: Write> JsonArray<W> {
    /// Starts an array.
    pub fn new(output: W) -> Self {
        Self { output, is_empty: true }
    }

    /// Adds an element.
    pub fn write(&mut self, element: &impl Serialize) -> io::Result<()> {
        self.output.write_all(if self.is_empty { b"[\n  " } else { b",\n  " })?;
        self.is_empty = false;

        Ok(serde_json::to_writer(&mut self.output, element)?)
    }

    /// Ends the array, and flushes the output.
    pub fn finish(mut self) -> io::Result<()> {
        self.output.write_all(if self.is_empty { b"[]\n" } else { b"\n]\n" })?;
        self.output.flush()
    }
}
