//! Limits on the size of a file.

/// Maximum size of a file or download. A million rows take about 300 MB without compression.
pub const FILE_BYTES_MAX: u64 = 1 << 30;

/// Maximum size of everything that is unpacked from one file.
pub const UNPACKED_BYTES_MAX: u64 = 2 << 30;

/// Maximum number of entries in all archives of one file.
pub(super) const ENTRIES_MAX: usize = 10_000;

/// Maximum length of a line.
pub(super) const LINE_BYTES_MAX: usize = 64 << 10;

/// Maximum length of a row with line breaks.
pub(super) const ROW_BYTES_MAX: usize = 2 * LINE_BYTES_MAX;

/// Maximum size of a workbook's table of texts, which is held in memory. It has about 200 bytes per row.
pub(super) const WORKBOOK_TEXTS_BYTES_MAX: u64 = 192 << 20;

/// Maximum size of each other part of a workbook that is held in memory, such as its styles.
pub(super) const WORKBOOK_PART_BYTES_MAX: u64 = 4 << 20;
