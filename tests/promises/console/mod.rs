//! The console, over HTTP and in a browser.

mod actions;
mod below_a_path;
mod extra;
mod pages;
mod processes;
pub(crate) mod stage;
