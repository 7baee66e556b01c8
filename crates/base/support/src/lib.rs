//! Small utilities that all layers share, without a runtime or a driver. Checks report a [`finding`], retries take
//! their delays from [`retry`] and pause at an open [`circuit`], [`text`] decodes configuration files, and
//! [`reloadable`] follows rotated secrets.

pub mod bilingual;
pub mod circuit;
pub mod finding;
pub mod format;
pub mod language;
pub mod plural;
pub mod rejection;
pub mod reloadable;
pub mod retry;
pub mod text;

/// `#[boxed]` makes an `async fn` return a boxed future, so that only its own crate compiles it, with that crate's
/// optimisation. Otherwise every crate that awaits it compiles it again, together with all that it awaits.
///
/// Use it for large functions that other crates call. The future captures only the arguments and fields that the body
/// uses; the others are dropped by the call. `#[boxed(?Send)]` is for a future that stays on its thread.
pub use async_recursion::async_recursion as boxed;
