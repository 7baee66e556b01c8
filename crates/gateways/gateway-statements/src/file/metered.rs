//! Enforces the limit on unpacked bytes.

use std::cell::Cell;
use std::io::{self, ErrorKind, Read};

use super::error::FileError;

/// Output of a decompressor, which is counted because an archive can understate its size.
pub(super) struct Metered<'a, R> {
    pub(super) reader: R,
    pub(super) bytes_left: &'a Cell<u64>,
}

impl<R: Read> Read for Metered<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.reader.read(buffer).map_err(|error| match error.kind() {
            ErrorKind::InvalidData | ErrorKind::InvalidInput | ErrorKind::UnexpectedEof => {
                io::Error::other(FileError::Damaged)
            }
            _ => error,
        })?;

        let left = self.bytes_left.get().checked_sub(length as u64);
        self.bytes_left
            .set(left.ok_or_else(|| io::Error::other(FileError::TooLarge))?);

        Ok(length)
    }
}
