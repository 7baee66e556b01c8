//! Splits text into columns. The gateways write free text without CSV quoting while spreadsheets add it, so each line
//! is split in several ways (`split`), and the shapes of its values decide which way is right (`layout`).

mod header;
mod layout;
mod lines;
mod record;
mod split;
pub(super) mod value;

pub(super) use header::Header;
pub(super) use layout::Layout;
pub(super) use lines::{Line, Lines};
pub(super) use record::{Field, Record};
pub(super) use split::Splitter;
