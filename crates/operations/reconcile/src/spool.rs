//! A list that moves its values to an unnamed temporary file when it grows, and keeps only offsets in memory.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::marker::PhantomData;

use serde::Serialize;
use serde::de::DeserializeOwned;

/// Size at which the buffer is written. The statements of most shops need no file.
const BUFFER_BYTES_MAX: usize = 4 << 20;

/// Number of consecutive values that are read from the file together. Neighbours are usually needed soon.
const BLOCK_VALUES: usize = 16;

/// Number of blocks that stay in memory after they were read.
const CACHED_BLOCKS: usize = 251;

const LENGTH_BYTES: usize = size_of::<u32>();

/// Index of a value in a spool.
pub(crate) type Position = u32;

/// Append-only list with random access.
#[derive(Debug)]
pub(crate) struct Spool<T> {
    len: usize,
    /// Offset of each block, in the file followed by the buffer. In a block, each value follows its length.
    blocks: Vec<u64>,
    file: Option<File>,
    /// Size of the file, which has only complete blocks.
    file_bytes: u64,
    buffer: Vec<u8>,
    /// Number and bytes of a block, by the remainder of that number.
    cache: Vec<(Option<usize>, Vec<u8>)>,
    values: PhantomData<T>,
}

impl<T> Default for Spool<T> {
    fn default() -> Self {
        Self {
            len: 0,
            blocks: Vec::new(),
            file: None,
            file_bytes: 0,
            buffer: Vec::new(),
            cache: vec![(None, Vec::new()); CACHED_BLOCKS],
            values: PhantomData,
        }
    }
}

impl<T: Serialize + DeserializeOwned> Spool<T> {
    /// Appends a value.
    pub(crate) fn push(&mut self, value: &T) -> io::Result<Position> {
        let position = Position::try_from(self.len).map_err(io::Error::other)?;

        if self.len.is_multiple_of(BLOCK_VALUES) {
            if self.buffer.len() >= BUFFER_BYTES_MAX {
                self.flush()?;
            }
            self.blocks.push(self.file_bytes + self.buffer.len() as u64);
        }

        self.buffer.extend([0; LENGTH_BYTES]);
        let start = self.buffer.len();
        postcard::to_extend(value, &mut self.buffer).map_err(io::Error::other)?;

        let length = u32::try_from(self.buffer.len() - start).map_err(io::Error::other)?;
        self.buffer[start - LENGTH_BYTES..start].copy_from_slice(&length.to_ne_bytes());
        self.len += 1;
        Ok(position)
    }

    /// Returns the value at a position that [`Self::push`] has returned.
    pub(crate) fn get(&mut self, position: Position) -> io::Result<T> {
        let mut bytes = self.block(position as usize / BLOCK_VALUES)?;

        for _ in 0..position as usize % BLOCK_VALUES {
            let (length, rest) = bytes.split_first_chunk().ok_or(io::ErrorKind::UnexpectedEof)?;
            bytes = &rest[u32::from_ne_bytes(*length) as usize..];
        }

        postcard::from_bytes(&bytes[LENGTH_BYTES..]).map_err(io::Error::other)
    }

    /// Returns bytes that start with this block.
    fn block(&mut self, number: usize) -> io::Result<&[u8]> {
        let start = self.blocks[number];
        let Some(file) = self.file.as_mut().filter(|_| start < self.file_bytes) else {
            return Ok(&self.buffer[(start - self.file_bytes) as usize..]);
        };

        let slot = &mut self.cache[number % CACHED_BLOCKS];
        if slot.0 != Some(number) {
            let mut bytes = vec![0; (self.blocks[number + 1] - start) as usize];
            file.seek(SeekFrom::Start(start))?;
            file.read_exact(&mut bytes)?;
            *slot = (Some(number), bytes);
        }

        Ok(&slot.1)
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
        let value = |index: Position| format!("{index:05}").repeat(200 + index as usize % 7);
        let count = 3 * (BLOCK_VALUES * CACHED_BLOCKS) as Position;
        let mut spool = Spool::default();

        for index in 0..count {
            assert_eq!(spool.push(&value(index)).unwrap(), index);

            for earlier in [index, index / 2, index / 3, 0] {
                assert!(spool.get(earlier).unwrap() == value(earlier), "{earlier} of {index}");
            }
        }
        assert!(spool.file_bytes > 2 * BUFFER_BYTES_MAX as u64);
        assert!(spool.buffer.len() < BUFFER_BYTES_MAX);
    }
}
