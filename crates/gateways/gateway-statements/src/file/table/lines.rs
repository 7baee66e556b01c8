//! Decodes a stream line by line.

use std::io::{self, BufRead, BufReader, Read};

use encoding_rs_io::{DecodeReaderBytes, DecodeReaderBytesBuilder};

use super::header::Header;
use crate::file::error::FileError;
use crate::file::limits::LINE_BYTES_MAX;

/// Rows of a worksheet, all of which a spreadsheet may save. The limit rejects a compressed flood of line ends early.
const BLANK_LINES_MAX: u32 = 1 << 20;

/// Lines of a file, in UTF-8.
pub(crate) struct Lines<'a> {
    reader: BufReader<DecodeReaderBytes<&'a mut dyn Read, Vec<u8>>>,
    line_end: u8,
    number: u64,
    buffer: Vec<u8>,
    blanks: String,
}

/// Line that has a value.
pub(crate) struct Line<'a> {
    /// Number, from 1.
    pub(crate) number: u64,
    pub(crate) text: &'a str,
    /// Delimiters and quotes of the lines without a value before this one, which matter inside a row with line breaks.
    pub(crate) blanks: &'a str,
}

impl<'a> Lines<'a> {
    pub(crate) fn new(header: &Header, input: &'a mut dyn Read) -> Self {
        let decoded = DecodeReaderBytesBuilder::new()
            .encoding(Some(header.encoding))
            .build(input);

        Self {
            reader: BufReader::new(decoded),
            line_end: header.line_end,
            number: 0,
            buffer: Vec::new(),
            blanks: String::new(),
        }
    }

    /// Returns the next line that has a value.
    pub(crate) fn read(&mut self) -> Result<Option<Line<'_>>, FileError> {
        self.blanks.clear();

        for _ in 0..BLANK_LINES_MAX {
            self.number += 1;
            self.buffer.clear();

            let mut limited = self.reader.by_ref().take(LINE_BYTES_MAX as u64 + 1);
            match limited.read_until(self.line_end, &mut self.buffer)? {
                0 => return Ok(None),
                bytes if bytes > LINE_BYTES_MAX => return Err(FileError::LongLine(self.number)),
                _ => {}
            }

            if self.buffer.iter().any(|byte| !b",;|\t\" \r\n".contains(byte)) {
                let text = str::from_utf8(&self.buffer).map_err(io::Error::other)?;
                return Ok(Some(Line {
                    number: self.number,
                    text: text.trim_end_matches(['\r', '\n']),
                    blanks: &self.blanks,
                }));
            }
            if self.blanks.len() < LINE_BYTES_MAX {
                self.blanks.extend(
                    self.buffer
                        .iter()
                        .filter(|byte| **byte != b'\n')
                        .copied()
                        .map(char::from),
                );
            }
        }

        Err(FileError::Columns(self.number))
    }
}
