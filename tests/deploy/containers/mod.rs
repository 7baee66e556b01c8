//! The shop examples of docs/guides/containers.md. Compose and Helm render them, and the program runs with the
//! arguments, variables and files of each container.

mod chart;
pub(crate) mod compose;
pub(crate) mod helm;
mod shop;
