//! Detects unclosed quotes in a CSV file. The `csv` crate does not: after a stray quote it reads everything up to the
//! next quote as one field, over any number of lines.

use std::io::{self, Read};

/// Reader that passes a CSV file on, and fails if a quote is not closed at the end of its field.
pub(super) struct QuoteChecker<R> {
    input: R,
    delimiter: u8,
    position: Position,
    /// Number of the current line.
    line: u64,
    /// Number of the line in which the last quoted field began.
    opening_quote_line: u64,
}

/// Position of the reader within a field.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Position {
    FieldStart,
    /// Within a field that does not begin with a quote.
    Unquoted,
    Quoted,
    /// After a quote within a quoted field: the field ends, perhaps after blanks, or a second quote escapes it.
    QuoteAfterQuoted,
}

impl<R> QuoteChecker<R> {
    pub(super) fn new(input: R, delimiter: u8, first_line: u64) -> Self {
        Self {
            input,
            delimiter,
            position: Position::FieldStart,
            line: first_line,
            opening_quote_line: first_line,
        }
    }

    fn error(&self) -> io::Error {
        let text = format!(
            "the quote that is opened in line {} is not closed at the end of its field",
            self.opening_quote_line
        );
        io::Error::new(io::ErrorKind::InvalidData, text)
    }

    fn check(&mut self, byte: u8) -> io::Result<()> {
        let ends_field = byte == self.delimiter || matches!(byte, b'\n' | b'\r');
        self.position = match (self.position, byte) {
            // Inside quotes, only another quote matters. Two in a row are an escaped quote.
            (Position::Quoted, b'"') => Position::QuoteAfterQuoted,
            (Position::Quoted, _) | (Position::QuoteAfterQuoted, b'"') => Position::Quoted,
            (Position::QuoteAfterQuoted, b' ') => Position::QuoteAfterQuoted,
            (_, _) if ends_field => Position::FieldStart,
            // Text after a closing quote means that the opening quote was a stray one.
            (Position::QuoteAfterQuoted, _) => return Err(self.error()),
            (Position::FieldStart, b'"') => {
                self.opening_quote_line = self.line;
                Position::Quoted
            }
            (Position::FieldStart | Position::Unquoted, _) => Position::Unquoted,
        };

        if byte == b'\n' {
            self.line += 1;
        }
        Ok(())
    }
}

impl<R: Read> Read for QuoteChecker<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.input.read(buffer)?;
        if count == 0 && !buffer.is_empty() && self.position == Position::Quoted {
            return Err(self.error());
        }

        buffer[..count].iter().try_for_each(|byte| self.check(*byte))?;
        Ok(count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<String, String> {
        io::read_to_string(QuoteChecker::new(text.as_bytes(), b',', 1)).map_err(|error| error.to_string())
    }

    #[test]
    fn valid_quoting_passes_through_unchanged() {
        for text in ["a,\"b \"\"c\"\"\nd\" ,e\n", "5\" pipe,\"\",x", "\"a\"\r\n\"b\"", ""] {
            assert_eq!(read(text).as_deref(), Ok(text));
        }
    }

    #[test]
    fn an_unclosed_quote_is_reported_with_its_line() {
        for text in ["a\n1,\"5 inch\n2,tea\n", "a\n1,\"5 inch\n2,tea\n3,\"7 inch\n"] {
            assert!(read(text).unwrap_err().contains("opened in line 2"), "{text}");
        }
    }
}
