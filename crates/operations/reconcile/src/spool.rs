//! A list that moves its values to an unnamed temporary file when it grows, and keeps only their offsets in memory.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::marker::PhantomData;

use serde::Serialize;
use serde::de::DeserializeOwned;

/// Size at which the buffer is written. The statements of most shops need no file.
const BUFFER_BYTES_MAX: usize = 4 << 20;

/// Index of a value in a spool.
pub(crate) type Position = u32;

/// Append-only list with random access.
#[derive(Debug)]
pub(crate) struct Spool<T> {
    /// Offset of the end of each value, in the file followed by the buffer.
    ends: Vec<u64>,
    file: Option<File>,
    file_bytes: u64,
    buffer: Vec<u8>,
    values: PhantomData<T>,
}

impl<T> Default for Spool<T> {
    fn default() -> Self {
        Self {
            ends: Vec::new(),
            file: None,
            file_bytes: 0,
            buffer: Vec::new(),
            values: PhantomData,
        }
    }
}

impl<T: Serialize + DeserializeOwned> Spool<T> {
    /// Appends a value.
    pub(crate) fn push(&mut self, value: &T) -> io::Result<Position> {
        let position = Position::try_from(self.ends.len()).map_err(io::Error::other)?;

        postcard::to_extend(value, &mut self.buffer).map_err(io::Error::other)?;
        self.ends.push(self.file_bytes + self.buffer.len() as u64);

        if self.buffer.len() >= BUFFER_BYTES_MAX {
            self.flush()?;
        }
        Ok(position)
    }

    /// Returns the value at a position that [`Self::push`] has returned.
    pub(crate) fn get(&mut self, position: Position) -> io::Result<T> {
        let index = position as usize;
        let start = index.checked_sub(1).map_or(0, |previous| self.ends[previous]);

        let value = match &mut self.file {
            Some(file) if start < self.file_bytes => {
                let mut bytes = vec![0; (self.ends[index] - start) as usize];
                file.seek(SeekFrom::Start(start))?;
                file.read_exact(&mut bytes)?;
                postcard::from_bytes(&bytes)
            }
            _ => postcard::from_bytes(&self.buffer[(start - self.file_bytes) as usize..]),
        };

        value.map_err(io::Error::other)
    }

    fn flush(&mut self) -> io::Result<()> {
        let file = match &mut self.file {
            Some(file) => file,
            None => self.file.insert(tempfile::tempfile()?),
        };

        file.seek(SeekFrom::End(0))?;
        file.write_all(&self.buffer)?;

        self.file_bytes += self.buffer.len() as u64;
        self.buffer.clear();
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_read_from_file_and_buffer_between_writes() {
        let value = |index: Position| index.to_string().repeat(BUFFER_BYTES_MAX / 3);
        let mut spool = Spool::default();

        for index in 0..8 {
            assert_eq!(spool.push(&value(index)).unwrap(), index);

            for earlier in (0..=index).rev() {
                assert!(spool.get(earlier).unwrap() == value(earlier), "{earlier} of {index}");
            }
        }
        assert!(spool.buffer.len() < BUFFER_BYTES_MAX);
    }
}
