//! Removal of the largest headers from properties that do not fit into a frame.

use super::reader::{DEPTH_MAX, FLAG_HEADERS, Reader, add_text, length};
use crate::message::headers::LEFT_OUT_HEADER;

/// Encoded properties in three parts: the bytes before the table of headers, its entries, and the bytes after it.
struct Headers<'a> {
    before: &'a [u8],
    /// Name, type and value of each header.
    entries: Vec<&'a [u8]>,
    after: &'a [u8],
}

/// Returns the properties with as many headers as fit into `bytes_max`, and with `LEFT_OUT_HEADER`. The smallest
/// headers are kept first, so that those that the broker adds when it dead-letters a message survive. Returns `None` if
/// there are no headers, or if the properties do not fit even without them.
pub(super) fn without_largest_headers(properties: &[u8], bytes_max: usize) -> Option<Vec<u8>> {
    let Headers { before, entries, after } = Headers::find(properties)?;

    let mut marker = Vec::new();
    add_text(&mut marker, LEFT_OUT_HEADER, "too large");
    // The length of the table takes 4 bytes.
    let mut available = bytes_max.checked_sub(before.len() + 4 + marker.len() + after.len())?;

    // Choose the headers by size, but write them in their original order.
    let mut by_size: Vec<usize> = (0..entries.len()).collect();
    by_size.sort_by_key(|&index| entries[index].len());
    let mut is_kept = vec![false; entries.len()];
    for index in by_size {
        let Some(rest) = available.checked_sub(entries[index].len()) else {
            break;
        };
        available = rest;
        is_kept[index] = true;
    }

    let mut table = Vec::new();
    for (entry, is_kept) in entries.iter().zip(is_kept) {
        if is_kept {
            table.extend_from_slice(entry);
        }
    }
    table.extend(marker);

    Some([before, &length(&table), &table, after].concat())
}

impl<'a> Headers<'a> {
    /// Finds the headers in `properties`: two bytes of flags, and then the value of each property whose flag is set.
    /// Only the content type and the content encoding can precede the headers.
    fn find(properties: &'a [u8]) -> Option<Self> {
        let mut rest = Reader(properties);
        let flags = rest.u16()?;
        if flags & FLAG_HEADERS == 0 {
            return None;
        }

        // Bits 15 and 14 are the flags of the content type and the content encoding.
        for bit in [15, 14] {
            if flags & (1 << bit) != 0 {
                rest.short_string()?;
            }
        }
        let before = &properties[..properties.len() - rest.remaining().len()];

        let mut table = Reader(rest.long_string()?);
        let mut entries = Vec::new();
        while !table.is_empty() {
            let entry_start = table.remaining();
            table.utf8_string()?;
            table.skip_value(DEPTH_MAX)?;
            entries.push(&entry_start[..entry_start.len() - table.remaining().len()]);
        }

        Some(Self {
            before,
            entries,
            after: rest.remaining(),
        })
    }
}
