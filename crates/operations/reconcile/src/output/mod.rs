//! A report as [`text`], [`json`] or [`csv`]. [`summary`] has the sentences that go with each of them.

pub mod csv;
mod fields;
pub mod json;
pub mod summary;
pub mod text;
mod wording;
