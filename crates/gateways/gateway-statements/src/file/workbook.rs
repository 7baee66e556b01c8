//! Turns the sheets of an XLSX workbook into CSV, one row at a time, so that they are read like any other text.

use std::cell::Cell;
use std::collections::HashSet;
use std::io::{self, BufRead, BufReader, Read, Seek};

use calamine::{DataRef, ExcelDateTime, ExcelDateTimeType, Reader, Xlsx, XlsxCellReader, XlsxError};
use zip::ZipArchive;

use super::error::FileError;
use super::limits::{LINE_BYTES_MAX, WORKBOOK_PART_BYTES_MAX, WORKBOOK_TEXTS_BYTES_MAX};
use super::metered::Metered;

/// Number of rows that a sheet can have.
const ROWS_MAX: u32 = 1 << 20;

/// Lowest number with more digits than a numeric cell keeps.
const ROUNDED_MIN: f64 = 1e15;

/// Receiver of the name and text of a sheet.
type SheetSink<'a> = &'a mut dyn FnMut(&str, &mut dyn Read) -> Result<(), FileError>;

/// Returns true if an archive is an XLSX workbook.
pub(super) fn is_workbook(archive: &ZipArchive<impl Read + Seek>) -> bool {
    ["[Content_Types].xml", "xl/workbook.xml"]
        .iter()
        .all(|name| archive.index_for_name(name).is_some())
}

/// Passes each sheet that has a value to `sink`.
pub(super) fn read(
    mut archive: ZipArchive<impl Read + Seek>,
    bytes_left: &Cell<u64>,
    sink: SheetSink<'_>,
) -> Result<(), FileError> {
    for index in 0..archive.len() {
        let reader = archive.by_index(index).map_err(|_| FileError::Damaged)?;
        let name = String::from_utf8_lossy(reader.name_raw()).to_lowercase();
        check_part(&name, Metered { reader, bytes_left })?;
    }

    let mut workbook = Xlsx::new(archive.into_inner()).map_err(|_| FileError::Damaged)?;
    let is_1904 = workbook.has_1904_epoch();

    for name in workbook.sheet_names() {
        let cells = match workbook.worksheet_cells_reader(&name) {
            Err(XlsxError::NotAWorksheet(_)) => continue,
            cells => cells.map_err(|_| FileError::Damaged)?,
        };
        let mut sheet = Sheet {
            cells,
            next: None,
            is_1904,
            time_columns: HashSet::new(),
            rows: 0,
            width: 0,
            line: io::Cursor::default(),
        };

        sheet.advance()?;
        if sheet.next.is_some() {
            sink(&name, &mut sheet)?;
        }
    }
    Ok(())
}

/// Unpacks a part to verify its checksum and its real size, because the library trusts both and buffers whole texts.
fn check_part(name: &str, part: impl Read) -> Result<(), FileError> {
    let is_named = |ends: &[&str]| ends.iter().any(|end| name.ends_with(end));
    let bytes_max = if is_named(&["sharedstrings.xml"]) {
        WORKBOOK_TEXTS_BYTES_MAX
    } else if is_named(&["styles.xml", "workbook.xml", ".rels"]) || name.contains("theme") {
        WORKBOOK_PART_BYTES_MAX
    } else {
        u64::MAX
    };

    let mut part = BufReader::new(part);
    let mut bytes = 0;
    loop {
        let length = part.by_ref().take(WORKBOOK_PART_BYTES_MAX).skip_until(b'<')? as u64;
        bytes += length;

        if length == WORKBOOK_PART_BYTES_MAX || bytes > bytes_max {
            return Err(FileError::LargeWorkbook);
        }
        if length == 0 {
            return Ok(());
        }
    }
}

/// Text of a sheet. Each row is one line with its number, and is at least as wide as those above.
struct Sheet<'a, R: Read + Seek> {
    cells: XlsxCellReader<'a, R>,
    /// Row, column and text of the next cell that has a value.
    next: Option<(u32, u32, String)>,
    is_1904: bool,
    /// Columns below the name of a time, in which a number is a date while the sheet has shown no other form of one.
    time_columns: HashSet<u32>,
    rows: u32,
    width: u32,
    line: io::Cursor<Vec<u8>>,
}

impl<R: Read + Seek> Read for Sheet<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.line.fill_buf()?.is_empty() && self.next.is_some() {
            self.line = io::Cursor::new(self.row().map_err(io::Error::other)?.into_bytes());
        }

        self.line.read(buffer)
    }
}

impl<R: Read + Seek> Sheet<'_, R> {
    fn row(&mut self) -> Result<String, FileError> {
        let mut line = String::new();
        let mut commas = 0;

        while let Some((_, column, text)) = self.next.take_if(|(row, ..)| *row == self.rows) {
            if line.len() + text.len() + (column - commas) as usize > LINE_BYTES_MAX {
                return Err(FileError::LongLine(u64::from(self.rows) + 1));
            }
            line.extend((commas..column).map(|_| ','));
            line += &quoted(text);
            commas = column;

            self.advance()?;
            if (self.next.as_ref()).is_some_and(|next| (next.0, next.1) <= (self.rows, column)) {
                return Err(FileError::Damaged);
            }
        }

        self.rows += 1;
        if !line.is_empty() {
            self.width = self.width.max(commas);
            line.extend((commas..self.width).map(|_| ','));
        }
        Ok(line + "\n")
    }

    fn advance(&mut self) -> Result<(), FileError> {
        while let Some(cell) = self.cells.next_cell().map_err(|_| FileError::Damaged)? {
            let (row, column) = cell.get_position();
            if row >= ROWS_MAX {
                return Err(FileError::Damaged);
            }

            let text = self.text(cell.get_value(), column);
            if !text.is_empty() {
                self.next = Some((row, column, text));
                break;
            }
        }
        Ok(())
    }

    fn text(&mut self, cell: &DataRef<'_>, column: u32) -> String {
        match cell {
            DataRef::SharedString(text) => self.string(text, column),
            DataRef::String(text) | DataRef::DateTimeIso(text) | DataRef::DurationIso(text) => {
                self.string(text, column)
            }
            DataRef::Float(days) if self.time_columns.contains(&column) && (3e4..8e4).contains(days) => {
                time(&ExcelDateTime::new(*days, ExcelDateTimeType::DateTime, self.is_1904))
            }
            DataRef::Float(number) if number.abs() >= ROUNDED_MIN => format!("{number:E}").replace('E', "E+"),
            // A computed sum may be off in its last binary digits.
            DataRef::Float(number) => ((number * 1e6).round() / 1e6).to_string(),
            DataRef::Int(number) => number.to_string(),
            DataRef::DateTime(value) => {
                self.time_columns.clear();
                time(value)
            }
            DataRef::Bool(value) => value.to_string(),
            // The control character makes the value invalid as a number of a trade.
            DataRef::Error(_) => "#\u{7f}".to_owned(),
            DataRef::Empty => String::new(),
        }
    }

    fn string(&mut self, text: &str, column: u32) -> String {
        if ["时间", "(UTC)"].iter().any(|end| text.trim_end().ends_with(end)) {
            self.time_columns.insert(column);
        } else if !self.time_columns.is_empty() {
            self.time_columns.remove(&column);
        }

        // The mark shows that a short number has kept its leading zeros. A long one may have been rounded earlier.
        let is_short_number = (1..=15).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_digit());
        if is_short_number {
            format!("'{text}")
        } else {
            text.to_owned()
        }
    }
}

fn time(value: &ExcelDateTime) -> String {
    let (year, month, day, hour, minute, second, _) = value.to_ymd_hms_milli();

    format!("{year}-{month}-{day} {hour}:{minute}:{second}")
}

/// Quotes a value for CSV, and replaces its line feeds by another control character.
fn quoted(text: String) -> String {
    if !text.contains([',', '"', '\n', '\r']) {
        return text;
    }

    format!("\"{}\"", text.replace('"', "\"\"").replace('\n', "\r"))
}
