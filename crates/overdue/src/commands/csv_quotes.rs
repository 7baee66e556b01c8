//! Check that the quotes of a CSV file are closed. The library `csv` does not check this: after a stray quote it reads
//! everything up to the next quote as one field, over any number of lines.

use std::io::{self, Read};

/// Reader that passes a CSV file on, and fails if a quote is not closed at the end of its field.
pub(super) struct QuoteChecker<R> {
    input: R,
    delimiter: u8,
    position: Position,
    /// Number of the current line.
    line: u64,
    /// Number of the line in which the last quoted field began.
    opened_in: u64,
}

/// Position of the reader within a field.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Position {
    FieldStart,
    /// Within a field that does not begin with a quote.
    Bare,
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
            opened_in: first_line,
        }
    }

    fn error(&self) -> io::Error {
        let text = format!(
            "the quote that is opened in line {} is not closed at the end of its field",
            self.opened_in
        );
        io::Error::new(io::ErrorKind::InvalidData, text)
    }

    fn check(&mut self, byte: u8) -> io::Result<()> {
        let ends_field = byte == self.delimiter || matches!(byte, b'\n' | b'\r');
        self.position = match (self.position, byte) {
            (Position::Quoted, b'"') => Position::QuoteAfterQuoted,
            (Position::Quoted, _) | (Position::QuoteAfterQuoted, b'"') => Position::Quoted,
            (Position::QuoteAfterQuoted, b' ') => Position::QuoteAfterQuoted,
            (_, _) if ends_field => Position::FieldStart,
            (Position::QuoteAfterQuoted, _) => return Err(self.error()),
            (Position::FieldStart, b'"') => {
                self.opened_in = self.line;
                Position::Quoted
            }
            (Position::FieldStart | Position::Bare, _) => Position::Bare,
        };
        self.line += u64::from(byte == b'\n');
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

    #[test]
    fn an_unclosed_quote_is_reported_with_its_line() {
        let read = |text: &str| {
            io::read_to_string(QuoteChecker::new(text.as_bytes(), b',', 1)).map_err(|error| error.to_string())
        };
        for text in ["a,\"b \"\"c\"\"\nd\" ,e\n", "5\" pipe,\"\",x", "\"a\"\r\n\"b\"", ""] {
            assert_eq!(read(text).as_deref(), Ok(text));
        }
        for text in ["a\n1,\"5 inch\n2,tea\n", "a\n1,\"5 inch\n2,tea\n3,\"7 inch\n"] {
            assert!(read(text).unwrap_err().contains("opened in line 2"), "{text}");
        }
    }
}
