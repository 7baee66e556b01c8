//! Output of commands. Start with [`output`], which prints lines, tables and errors, and escapes untrusted text.
//! [`export`] and [`csv_writer`] stream long lists, and [`evidence_text`] is the ending that all checks share.

pub mod csv_writer;
pub mod evidence_text;
pub mod export;
pub mod output;
