//! Reader and writer of AMQP's binary field tables.

/// Maximum nesting of tables and lists in headers.
pub(super) const DEPTH_MAX: u32 = 32;

/// Flag of the property `headers`.
pub(super) const FLAG_HEADERS: u16 = 1 << 13;

/// A cursor over the bytes that have not been read yet. Its methods return `None` for truncated or invalid input.
pub(super) struct Reader<'a>(pub(super) &'a [u8]);

impl<'a> Reader<'a> {
    pub(super) fn remaining(&self) -> &'a [u8] {
        self.0
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn take(&mut self, count: usize) -> Option<&'a [u8]> {
        let (taken, rest) = self.0.split_at_checked(count)?;
        self.0 = rest;
        Some(taken)
    }

    pub(super) fn skip(&mut self, count: usize) -> Option<()> {
        self.take(count)?;
        Some(())
    }

    pub(super) fn u8(&mut self) -> Option<u8> {
        self.take(1).map(|bytes| bytes[0])
    }

    pub(super) fn u16(&mut self) -> Option<u16> {
        self.take(2).map(|bytes| u16::from_be_bytes([bytes[0], bytes[1]]))
    }

    pub(super) fn u32(&mut self) -> Option<u32> {
        self.take(4)?.try_into().ok().map(u32::from_be_bytes)
    }

    /// Reads a short string, whose length takes one byte.
    pub(super) fn short_string(&mut self) -> Option<&'a [u8]> {
        let length = self.u8()?;
        self.take(length.into())
    }

    /// Reads a short string that must be UTF-8.
    pub(super) fn utf8_string(&mut self) -> Option<&'a str> {
        std::str::from_utf8(self.short_string()?).ok()
    }

    /// Reads a long string, whose length takes four bytes.
    pub(super) fn long_string(&mut self) -> Option<&'a [u8]> {
        let length = self.u32()?;
        self.take(usize::try_from(length).ok()?)
    }

    /// Reads a table, and returns its string with this name.
    pub(super) fn text_in_table(&mut self, name: &str) -> Option<&'a str> {
        let mut entries = Reader(self.long_string()?);
        while entries.utf8_string()? != name {
            entries.skip_value(DEPTH_MAX)?;
        }

        match entries.u8()? {
            b'S' => std::str::from_utf8(entries.long_string()?).ok(),
            _ => None,
        }
    }

    /// Skips a table, and checks that it is valid and has at most `depth` levels of tables and lists inside it.
    pub(super) fn skip_table(&mut self, depth: u32) -> Option<()> {
        let mut entries = Reader(self.long_string()?);
        while !entries.is_empty() {
            entries.utf8_string()?;
            entries.skip_value(depth)?;
        }

        Some(())
    }

    /// Skips a value: a letter for its type, and then its bytes. All types that RabbitMQ uses are supported
    /// (<https://www.rabbitmq.com/amqp-0-9-1-errata#section_3>).
    pub(super) fn skip_value(&mut self, depth: u32) -> Option<()> {
        match self.u8()? {
            // Void.
            b'V' => Some(()),
            // Booleans, numbers and timestamps have a fixed size.
            b't' | b'b' | b'B' => self.skip(1),
            b's' | b'u' | b'U' => self.skip(2),
            b'I' | b'i' | b'f' => self.skip(4),
            b'D' => self.skip(5),
            b'l' | b'L' | b'd' | b'T' => self.skip(8),
            // Long string or byte array.
            b'S' | b'x' => self.long_string().map(|_| ()),
            b'F' => self.skip_table(depth.checked_sub(1)?),
            b'A' => self.skip_array(depth.checked_sub(1)?),
            _ => None,
        }
    }

    fn skip_array(&mut self, depth: u32) -> Option<()> {
        let mut values = Reader(self.long_string()?);
        while !values.is_empty() {
            values.skip_value(depth)?;
        }

        Some(())
    }
}

/// Returns the length of a long string or a table as AMQP encodes it.
pub(super) fn length(bytes: &[u8]) -> [u8; 4] {
    u32::try_from(bytes.len()).unwrap_or(0).to_be_bytes()
}

/// Appends an entry to a table: bytes as a long string.
pub(super) fn add_bytes(table: &mut Vec<u8>, name: &str, bytes: &[u8]) {
    table.push(u8::try_from(name.len()).unwrap_or(0));
    table.extend_from_slice(name.as_bytes());
    table.push(b'S');
    table.extend_from_slice(&length(bytes));
    table.extend_from_slice(bytes);
}

/// Appends an entry to a table: a string.
pub(super) fn add_text(table: &mut Vec<u8>, name: &str, text: &str) {
    add_bytes(table, name, text.as_bytes());
}
