//! Limits on the size of a file.

/// Maximum size of a file or download. A million rows take about 300 MB without compression.
pub const FILE_BYTES_MAX: u64 = 1 << 30;

/// Maximum size of everything that is unpacked from one file.
pub const UNPACKED_BYTES_MAX: u64 = 2 << 30;

/// Maximum number of entries in all archives of one file.
pub(super) const ENTRIES_MAX: usize = 10_000;

/// Maximum length of a line.
pub(super) const LINE_BYTES_MAX: usize = 64 << 10;
