//! Small utilities that all layers share, without a runtime or a driver. Checks report a [`finding`], retries take
//! their delays from [`retry`] and pause at an open [`circuit`], [`text`] decodes configuration files, and
//! [`reloadable`] follows rotated secrets.

pub mod circuit;
pub mod finding;
pub mod plural;
pub mod rejection;
pub mod reloadable;
pub mod retry;
pub mod text;
